//! The tables about who is trusted, and what follows from them on this peer (reference/trust.md#who-is-trusted).

use super::Tables;
use cluster_core::{
    PeerId,
    ports::cluster_api::ApiError,
    tables::{Collaborative, Drains, Follows, Retired, Rows, Trusted, Voucher, Write},
};
use cluster_runtime::blocking;
use std::sync::atomic::Ordering::Relaxed;

impl Tables {
    /// Returns the write that makes `peer` trusted, in a way that it can prove.
    pub(crate) fn vouch(&self, peer: PeerId) -> Write {
        Write::put::<Trusted>(&peer, &Voucher::new(&peer, &self.key))
    }

    /// Puts the record of trust on disk, if it has changed. A failure does not hold up the tables; the next round tries again.
    pub(crate) async fn save_trust(&self) {
        if self.trust.is_saved() {
            return;
        }
        let trust = self.trust.clone();
        let Ok(saved) = blocking(move || trust.save()).await else { return };
        if !self.state.is_trust_failing.swap(saved.is_err(), Relaxed)
            && let Err(error) = saved
        {
            tracing::warn!(target: "cluster", %error, "cannot write trust.json, which keeps trust from widening if the store is lost");
        }
    }

    /// Gives a new or restored store the rows that only the record has, so that they reach other peers and backups again.
    pub(super) async fn restore_trust_rows(&self, stored: &Rows) {
        let kept = self.trust.rows();
        if !self.roster.is_raft
            && !stored.includes(&kept)
            && self.consensus.change_tables(kept.into()).await.is_err()
        {
            // The next round reads the tables again.
            *self.state.summary.lock() = None;
        }
    }

    /// After `followers close`, the last metrics of the volunteers would earn them allocations.
    pub(super) fn forget_volunteers_if_closed(&self, before: &Rows) {
        if before.has::<Collaborative>(&()) && !self.roster.rows().has::<Collaborative>(&()) {
            let untrusted = self.roster.running().into_iter().filter(|peer| !self.trust.is_trusted(peer));
            untrusted.for_each(|peer| self.metrics.forget(&peer));
        }
    }

    /// Takes over the vouchers among the rows of a peer that is not trusted. One voucher may prove the signer of the next.
    pub(super) async fn take_in_vouchers(&self, theirs: &Rows) -> Result<(), ApiError> {
        let roster = &self.roster;
        let trust = &self.trust;
        loop {
            // A signer that only this peer's own list has forgotten counts: it signed before these rows were lost.
            let proven = theirs.vouchers(
                |signer| trust.is_listed(signer),
                |peer| !trust.is_listed(peer) && !trust.is_retired(peer),
            );
            if roster.rows().includes(&proven) {
                return Ok(());
            }
            self.consensus.change_tables(proven.into()).await?;
            self.reload().await?;
        }
    }

    /// Has all peers forget `peer`.
    pub(crate) async fn retire(&self, peer: PeerId) -> Result<(), ApiError> {
        self.roster.check_may_write()?;
        // Afterwards nobody talks to it. If it knows, it acknowledges no more changes, and tells peers that were away.
        if !self.roster.is_raft && self.roster.is_rust_peer(&peer) {
            self.tell(peer, self.stamp(vec![Write::set::<Retired>(&peer, true)]).await?).await;
        }
        let relying = self.roster.relying_on(&peer);
        let retire = |known: &Rows| {
            let mut writes = vec![Write::set::<Retired>(&peer, true)];
            writes.extend(known.has::<Drains>(&peer).then(|| Write::delete::<Drains>(&peer)));
            writes.extend(known.has::<Follows>(&peer).then(|| Write::delete::<Follows>(&peer)));
            // This peer takes over as their witness. One that is off could not show its secret again.
            writes.extend(relying.iter().filter_map(|other| self.roster.witness(other)));
            Ok(writes)
        };
        self.write(retire).await
    }

    /// Forgets or readmits the peers whose retirement has changed since `before`. The list of forgotten peers is a file of its
    /// own, so an older backup of the store does not bring one back.
    pub(super) async fn follow_retirements(&self, rows: &Rows, before: Option<&Rows>) {
        let retirements = |rows: &Rows| {
            Vec::from_iter(rows.versions::<Retired>().map(|(peer, row, _)| (peer, row.is_some())))
        };
        let before = before.map(retirements);
        for (peer, is_retired) in retirements(rows).into_iter().filter(|(peer, _)| *peer != self.roster.local)
        {
            let is_news = before.as_ref().map_or(is_retired, |before| !before.contains(&(peer, is_retired)));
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

    /// Notes which trusted peers only follow or have joined since a rotation, and signs what this peer has written under an earlier release.
    pub(super) async fn write_what_is_due(&self) {
        let due = |known: &Rows| {
            let trusted =
                self.others().filter(|peer| self.roster.is_trusted(peer) && !self.roster.is_shut_out(peer));
            let roles = Vec::from_iter(
                trusted.filter_map(|peer| Some((peer, self.roster.last_ping(&peer).report?.follower))),
            );
            let changed = roles.iter().filter(|(peer, follows)| known.has::<Follows>(peer) != *follows);
            let newcomers = roles.iter().filter(|(peer, _)| self.roster.needs_witness(peer));
            let witnessed = newcomers.filter_map(|(peer, _)| self.roster.witness(peer));
            let signed = known.versions::<Trusted>().filter_map(|(peer, voucher, author)| {
                (author == self.roster.local && voucher?.is_bare()).then_some(())?;
                let voucher = Voucher::new(&peer, &self.key);
                (!voucher.is_bare()).then(|| Write::put::<Trusted>(&peer, &voucher))
            });
            Vec::from_iter(
                changed
                    .map(|(peer, follows)| Write::set::<Follows>(peer, *follows))
                    .chain(witnessed)
                    .chain(signed),
            )
        };
        if self.roster.check_may_write().is_ok() && !due(&self.roster.rows()).is_empty() {
            // If this fails, the next round tries again.
            _ = self.write(|known| Ok(due(known))).await;
        }
    }
}
