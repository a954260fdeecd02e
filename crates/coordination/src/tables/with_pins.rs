//! Rows that are written together with a pin (reference/tables.md#rows-and-a-pin-in-one-change).

use super::Tables;
use crate::inventory::Inquiry;
use cluster_core::{
    PeerId, access,
    ports::cluster_api::ApiError,
    tables::{Audience, Rows, SealKeys, Seals, Write, comparing::Scope, stored},
};
use cluster_runtime::{random, round};
use std::time::Duration;

/// Blocks bring these rows at once, so a comparison finds only those that a peer has missed.
const COMPARE_EVERY: Duration = Duration::from_secs(3);

impl Tables {
    /// Makes the [rows of an operation](cluster_core::ports::consensus::Operation::rows).
    ///
    /// # Errors
    /// If this peer may not write, or a writer does not know the tables.
    pub async fn rows_for_pin(&self, writes: Vec<Write>) -> Result<Rows, ApiError> {
        self.check_may_write().await?;
        match self.roster.is_raft {
            true => self.pinset.read_barrier().await?,
            false => self.renew_seal().await?,
        }
        self.stamp(writes).await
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

    /// Runs the job that fetches the rows that no block has brought.
    pub(super) async fn compare_with_pins(&self) {
        if self.roster.is_raft || self.roster.is_follower {
            return;
        }
        loop {
            round(async {
                let ours =
                    self.pinset.read(|store| Ok(stored::summary(&*store.snapshot()?, Audience::WithPins)?));
                let Ok(ours) = ours.await else { return };
                self.informers.report(|report| report.with_pins = ours);
                let differs = |peer: &PeerId| {
                    let theirs = self.roster.last_ping(peer).report.map_or(0, |report| report.with_pins);
                    theirs != 0 && theirs != ours && self.roster.is_writer(peer)
                };
                if let Some(peer) = self.others().filter(differs).min_by_key(|_| random()) {
                    self.exchange(peer, Scope::WithPins).await;
                }
            })
            .await;
            tokio::time::sleep(COMPARE_EVERY).await;
        }
    }

    /// Waits for all pins that `peer` has now, so that none of its rows is stored before its pin.
    pub(super) async fn get_pins_of(&self, peer: PeerId) -> Result<(), ApiError> {
        let Some(history) = self.consensus.history() else { return Ok(()) };
        let has_all = Inquiry::Settle.put(&self.roster, peer).await == Ok(Some(true))
            && history.catch_up_with(peer).await == Ok(true);
        let cause = "their pins have not arrived".to_owned();
        has_all.then_some(()).ok_or(ApiError::Impossible { what: "store the rows", cause })
    }
}
