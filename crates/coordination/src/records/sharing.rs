//! Passes the records that a gateway was sent on to the other peers. A follower cannot write, so it asks a writer.

use std::time::Duration;

use cluster_core::ports::{cluster_api::ApiError, rpc::CallError};
use cluster_names::IpnsRecord;
use cluster_runtime::now;
use data_encoding::BASE64;
use tokio::time::timeout;

use super::Records;
use crate::{question::Question, roster::call_failed};

/// How long a follower waits for one writer.
const PATIENCE: Duration = Duration::from_secs(5);

impl Records {
    /// Passes on those that the others still lack. Returns how many records there are.
    pub(crate) async fn share_given(&self) -> Result<usize, ApiError> {
        // During an upgrade, a silent member of Raft may return with a release that knows no such rows.
        let is_new =
            |member| self.roster.has(&member, cluster_core::capability::Capability::Names) == Some(true);
        let may_share = !self.roster.is_raft || self.roster.members().into_iter().all(is_new);
        let given = if may_share { self.resolver.given() } else { Vec::new() };
        for record in given.iter().filter(|record| record.valid_until() > now()) {
            self.pass_on(record).await?;
        }
        Ok(given.len())
    }

    pub(super) async fn pass_on(&self, record: &IpnsRecord) -> Result<(), ApiError> {
        let (roster, key) = (&self.roster, record.name());
        if !roster.is_follower {
            return self.keep_alive(record).await;
        }
        if self.stored(key).await?.is_none_or(|(shared, _)| record.is_newer_than(&shared)) {
            let question =
                Question::KeepRecord { key: key.to_string(), record: BASE64.encode(record.bytes()) };
            for writer in
                roster.heard().into_iter().filter(|peer| roster.is_writer(peer) && roster.is_rust_peer(peer))
            {
                if let Ok(Ok(())) =
                    timeout(PATIENCE, question.ask(roster.local, &*roster.calls(writer))).await
                {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Answers [`Question::KeepRecord`].
    pub(crate) async fn keep_here(&self, key: &str, record: &str) -> Result<(), CallError> {
        self.roster.check_may_write().map_err(call_failed)?;
        let bytes = BASE64.decode(record.as_bytes()).map_err(call_failed)?;
        let record =
            IpnsRecord::verify(key.parse().map_err(call_failed)?, &bytes, now()).map_err(call_failed)?;
        self.resolver.keep_for_follower(record).await.map_err(call_failed)
    }
}
