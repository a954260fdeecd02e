//! The facts about who is trusted, and what follows from them on this peer (reference/access.md#who-is-trusted).

use super::{ClusterFacts, EXCHANGE_LIMIT};
use cluster_core::{
    PeerId,
    facts::{Fact, Facts, Write},
    ports::cluster_api::ApiError,
};
use cluster_runtime::{blocking, now};

impl ClusterFacts {
    /// Returns the write that makes `peer` trusted, in a way that it can prove.
    pub(crate) fn vouch(&self, peer: PeerId) -> Write {
        Write::vouch(peer, &self.key).unwrap_or_else(|_| Write::fact(Fact::Trusted(peer), true))
    }

    /// Takes over the vouchers among the facts of a peer that is not trusted. One voucher may prove the signer of the next.
    pub(super) async fn take_in_vouchers(&self, theirs: &Facts) -> Result<(), ApiError> {
        let (roster, trust) = (&self.roster, &self.trust);
        loop {
            // A signer that only this peer's own list has forgotten counts: it signed before these facts were lost.
            let proven = theirs.vouchers(
                |signer| trust.is_listed(signer),
                |peer| !trust.is_listed(peer) && !trust.is_retired(peer),
            );
            if roster.facts().includes(&proven) {
                return Ok(());
            }
            self.consensus.merge_facts(proven).await?;
            self.reload().await?;
        }
    }

    /// Has all peers forget `peer`.
    pub(crate) async fn retire(&self, peer: PeerId) -> Result<(), ApiError> {
        self.roster.check_may_write()?;
        // Afterwards nobody talks to it. If it knows, it acknowledges no more changes, and tells peers that were away.
        if !self.roster.is_raft && self.roster.is_rust_peer(&peer) {
            let (local, calls) = (self.roster.local, self.roster.calls(peer));
            let change = self.roster.facts().change(Fact::Retired(peer), true, local, now());
            _ = tokio::time::timeout(EXCHANGE_LIMIT, calls.exchange_facts(local, change)).await;
        }
        let retire = |known: &Facts| {
            let ended =
                [Fact::Drains(peer), Fact::Follows(peer)].into_iter().filter(|fact| known.holds(*fact));
            let mut writes = Vec::from_iter(ended.map(|fact| Write::fact(fact, false)));
            writes.push(Write::fact(Fact::Retired(peer), true));
            Ok(writes)
        };
        self.write(retire).await
    }

    /// Forgets or readmits the peers whose retirement has changed since `before`. The list of forgotten peers is a file of its
    /// own, so an older backup of the store does not bring one back.
    pub(super) async fn follow_retirements(&self, facts: &Facts, before: Option<&Facts>) {
        for (peer, is_retired) in facts.retirements().filter(|(peer, _)| *peer != self.roster.local) {
            let is_news =
                before.map_or(is_retired, |before| before.retirements().all(|old| old != (peer, is_retired)));
            if is_news && let Err(error) = self.set_forgotten(peer, is_retired).await {
                tracing::warn!(target: "cluster", %peer, "{error}");
            }
        }
    }

    /// Makes this peer refuse `peer` and drop its addresses and metrics, or admit it again.
    pub(crate) async fn set_forgotten(&self, peer: PeerId, is_forgotten: bool) -> Result<(), ApiError> {
        let trust = self.trust.clone();
        let saved = blocking(move || trust.set_forgotten(peer, is_forgotten))
            .await
            .map_err(|_| ApiError::Stopping)?;
        if self.trust.is_forgotten(&peer) {
            self.network.forget(peer);
            self.metrics.forget(&peer);
        } else {
            self.network.allow(peer);
        }
        match saved.map_err(|error| ApiError::Forgotten { cause: error.to_string() })? {
            false => {}
            true if is_forgotten => tracing::info!(
                target: "cluster", %peer, "permanently removed a peer; it is no longer trusted and cannot connect"
            ),
            true => tracing::info!(
                target: "cluster", %peer, "a peer that was removed with `peers rm --forget` was added again, and may connect"
            ),
        }
        Ok(())
    }

    /// Notes which trusted peers only follow, and signs what this peer has written under an earlier release.
    pub(super) async fn write_what_is_due(&self) {
        let due = |known: &Facts| {
            let trusted = self.others().filter(|peer| self.roster.is_trusted(peer));
            let roles = trusted.filter_map(|peer| {
                Some((Fact::Follows(peer), self.roster.last_ping(&peer).report?.follower))
            });
            let changed = roles.filter(|(fact, follows)| known.holds(*fact) != *follows);
            let signed = known
                .unvouched_by(&self.roster.local)
                .into_iter()
                .filter_map(|peer| Write::vouch(peer, &self.key).ok());
            Vec::from_iter(changed.map(|(fact, follows)| Write::fact(fact, follows)).chain(signed))
        };
        if self.roster.check_may_write().is_ok() && !due(&self.roster.facts()).is_empty() {
            // If this fails, the next round tries again.
            _ = self.write(|known| Ok(due(known))).await;
        }
    }
}
