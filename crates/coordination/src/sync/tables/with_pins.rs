//! Rows that are written together with a pin (internals/tables.md#rows-and-a-pin-in-one-change).

use super::Tables;
use crate::roster::inventory_query::InventoryQuery;
use cluster_core::{
    PeerId, access,
    ports::{ConsistencyApi, cluster_api::ApiError},
    release::Release,
    tables::{Audience, Rows, SealKeys, Seals, Write, comparing::Scope},
};
use cluster_runtime::random;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// How often the pings are searched for a writer that is too old. For each pin, that would cost as much as the pin.
const CHECK_EVERY: Duration = Duration::from_secs(1);

impl Tables {
    /// Checks that this peer may change claims, and sees to it that their rows can travel with their pins.
    pub(crate) async fn prepare_for_claims(&self) -> Result<(), ApiError> {
        if self.state.claims_checked.lock().is_none_or(|at| at.elapsed() >= CHECK_EVERY) {
            self.check_may_write().await?;
            self.roster.require(Release::PREVIOUS).await?;
            *self.state.claims_checked.lock() = Some(Instant::now());
        }
        if self.roster.is_raft { Ok(()) } else { self.renew_seal().await }
    }

    /// Writes rows that are too many to be kept in memory. With the Merkle-CRDT, comparisons spread them.
    pub(crate) async fn write_many(&self, writes: Vec<Write>) -> Result<(), ApiError> {
        self.amend(self.stamp(writes).await?).await
    }

    /// Like [`Tables::write_many`], for rows that have their times.
    pub(crate) async fn amend(&self, rows: Rows) -> Result<(), ApiError> {
        if !rows.is_empty() {
            self.prepare_for_claims().await?;
            self.consensus.change_tables(rows.into()).await?;
        }
        Ok(())
    }

    /// Fetches the rows of the running writers. Whoever acts because a row is missing needs this to succeed.
    pub(crate) async fn sync_rows(&self) -> Result<(), ApiError> {
        self.sync_rows_except(self.roster.local).await
    }

    /// Like [`Tables::sync_rows`], without a peer that may have just died.
    pub(crate) async fn sync_rows_except(&self, lost: PeerId) -> Result<(), ApiError> {
        if self.roster.is_raft {
            self.pinset.read_barrier().await?;
            return self.reload().await;
        }
        let writers = self.others().filter(|peer| *peer != lost && self.roster.is_writer(peer)).collect();
        let has_all = self.exchange_all_with(&writers, Scope::Small).await
            & self.exchange_all_with(&writers, Scope::WithPins).await;
        let cause = "a writer does not answer; try again soon".to_owned();
        has_all.then_some(()).ok_or(ApiError::Impossible { what: "sync the tables", cause })
    }

    /// Fetches what rows it can, before a change that merges with those that arrive later.
    pub(crate) async fn prefetch_rows(&self) {
        if let Err(error) = self.sync_rows().await {
            tracing::debug!(target: "cluster", %error, "going on with the rows that this peer has");
        }
    }

    /// Like [`Tables::prefetch_rows`], in one round trip, for a caller that has done that before. The rows that go with pins do
    /// not wait for the latest trust.
    pub(crate) async fn refresh_rows(&self) {
        if self.roster.is_raft {
            return self.prefetch_rows().await;
        }
        let writers = self.others().filter(|peer| self.roster.is_writer(peer)).collect();
        join_all([Scope::Small, Scope::WithPins].map(|scope| self.exchange_all_with(&writers, scope))).await;
    }

    /// Makes a new key whenever a peer that has the last one may have lost its trust: by a row, or by the configuration.
    async fn renew_seal(&self) -> Result<(), ApiError> {
        let mut sealed_for = self.state.sealed_for.lock().await;
        let open = self.state.summary.lock().map(|summary| summary.open);
        if open.is_none() || *sealed_for != open {
            // Only this peer can make the signature.
            let secret = self.key.sign(format!("ipfs-cluster-rs seal: {}", random()).as_bytes());
            let secret = secret
                .map_err(|error| ApiError::Impossible { what: "make a key", cause: error.to_string() })?;
            let local = self.roster.local;
            let rotated = |known: &Rows| SealKeys::rotated(known.get::<Seals>(&local), access::hash(&secret));
            self.write(|known| Ok(vec![Write::put::<Seals>(&local, &rotated(known))])).await?;
            *sealed_for = open;
        }
        Ok(())
    }

    /// Returns the heads that another peer must have before it stores `rows`, if any of them waits for a pin.
    pub(super) async fn heads_for(&self, rows: &Rows) -> Option<Vec<u8>> {
        let history = self.consensus.history().filter(|_| rows.has_any_for(Audience::WithPins))?;
        history.settled_heads().await.ok()?
    }

    /// Waits for all pins that `peer` has now, so that none of its rows is stored before its pin. It is asked for its `heads`
    /// unless it has sent them.
    pub(super) async fn get_pins_of(&self, peer: PeerId, heads: Option<Vec<u8>>) -> Result<(), ApiError> {
        let Some(history) = self.consensus.history() else { return Ok(()) };
        let has_all = match heads {
            Some(heads) => history.catch_up_to(peer, heads).await == Ok(true),
            None => {
                InventoryQuery::Settle.put(&self.roster, peer).await == Ok(Some(true))
                    && history.catch_up_with(peer).await == Ok(true)
            }
        };
        let cause = "their pins have not arrived".to_owned();
        has_all.then_some(()).ok_or(ApiError::Impossible { what: "store the rows", cause })
    }
}
