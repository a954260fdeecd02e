//! Waits until all running members of a cluster report something.

use super::Cluster;
use crate::{peer::TestPeer, waiting::delay_after};
use anyhow::{Result, bail};
use cluster_client::{Cid, Scope, TrackerStatus};
use std::{
    fmt::Debug,
    time::{Duration, Instant},
};

impl<D> Cluster<D> {
    /// Polls every running member with `look` until the results satisfy `holds`, and returns those results.
    ///
    /// # Errors
    /// On timeout. The error includes the results and the logs.
    pub async fn until_views<T: Debug>(
        &self,
        what: &str,
        limit: Duration,
        look: impl AsyncFn(&TestPeer<D>) -> Result<T>,
        holds: impl Fn(&[T]) -> bool,
    ) -> Result<Vec<T>> {
        let began = Instant::now();
        loop {
            let mut views = Vec::new();
            let mut errors = String::new();
            for member in self.running() {
                match look(member).await {
                    Ok(view) => views.push(view),
                    Err(error) => errors += &format!("{}: {error:#}\n", member.name()),
                }
            }
            if errors.is_empty() && holds(&views) {
                return Ok(views);
            }
            if began.elapsed() > limit {
                bail!("timed out waiting for: {what}\n{views:#?}\n{errors}{}", self.logs());
            }
            tokio::time::sleep(delay_after(began.elapsed())).await;
        }
    }

    /// Waits until `look` returns `true` for every running member. `look` also describes the member's state, for the
    /// error message.
    ///
    /// # Errors
    /// On timeout.
    pub async fn converge(
        &self,
        what: &str,
        look: impl AsyncFn(&TestPeer<D>) -> Result<(bool, String)>,
    ) -> Result<()> {
        self.until_views(what, self.template.limit, look, |views| views.iter().all(|view| view.0))
            .await
            .map(drop)
    }

    /// Waits until `look` returns `true` for the number of every running member.
    ///
    /// # Panics
    /// On timeout.
    pub async fn until(&self, what: &str, look: impl AsyncFn(usize) -> bool) {
        let by_number = async |member: &TestPeer<D>| {
            let number = self.members.iter().take_while(|other| !std::ptr::eq(*other, member)).count();
            Ok((look(number).await, member.name().to_owned()))
        };
        self.converge(what, by_number).await.unwrap_or_else(|error| panic!("{error}"));
    }

    /// Waits until every running member sees `count` members.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_all_see(&self, count: usize) -> Result<()> {
        self.converge("members are seen", async |member| {
            let seen = member.client.id().await?.cluster_peers.unwrap_or_default().len();
            Ok((seen == count, format!("sees {seen} members")))
        })
        .await
    }

    /// Waits until every running member can allocate pins to all members. The metrics that this needs may arrive after
    /// the members see each other.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_all_can_allocate(&self) -> Result<()> {
        self.converge("metrics of all members", async |member| {
            let mut seen = Vec::new();
            for name in ["ping", "freespace", "tag:group"] {
                seen.push((name, member.client.metrics(name).await?.len()));
            }
            Ok((seen.iter().all(|(_, count)| *count == self.members.len()), format!("{seen:?}")))
        })
        .await
    }

    /// Waits until every running member reports the statuses `wanted` for `cid`. `wanted[i]` is the status on member
    /// `i`.
    ///
    /// # Errors
    /// On timeout.
    pub async fn until_statuses(&self, cid: &Cid, wanted: &[TrackerStatus]) -> Result<()> {
        self.converge(&format!("statuses of {cid}"), async |member| {
            let seen = self.statuses(member, cid).await?;
            Ok((seen.iter().map(Option::as_ref).eq(wanted.iter().map(Some)), format!("{seen:?}")))
        })
        .await
    }

    /// Asks `member` for the cluster-wide status of `cid`. Returns one entry per member, in the order of `members`.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn statuses(&self, member: &TestPeer<D>, cid: &Cid) -> Result<Vec<Option<TrackerStatus>>> {
        let info = member.client.status(cid, Scope::Cluster).await?;
        let of = |id| info.peers().find(|(peer, _)| peer.as_str() == id).map(|(_, own)| own.status);
        Ok(self.members.iter().map(|member| of(member.peer.id())).collect())
    }
}
