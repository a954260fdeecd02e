//! A copy that is about to become the last counts only once it was read (reference/copies.md#the-last-copy-is-read).

use super::CopyConfirmer;
use crate::{
    pinset_reader::pages::PINS_PER_CALL,
    roster::inventory_query::{InventoryQuery, Root},
};
use cluster_core::{
    PeerId, Pin, PinKey, UnixMillis,
    pinset::{TrackedState, read, tracker_row::INCOMPLETE},
    ports::cluster_api::ApiError,
    tables::Drains,
    tracker::Confirmations,
};
use cluster_runtime::now;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// A `peers rm` that is repeated within this time goes on with the readings of the last one.
const FORGOTTEN_AFTER: Duration = Duration::from_hours(24);

/// The peers about whose departure this one has asked.
#[derive(Default)]
pub(crate) struct Departures(Mutex<BTreeMap<PeerId, Departure>>);

struct Departure {
    /// When its drain was ordered, by the clock of the peer that took the order.
    drain: Option<UnixMillis>,
    first_asked: Instant,
    last_asked: Instant,
}

impl Departures {
    /// Forgets a peer that was removed. It may join again.
    pub(crate) fn end(&self, peer: &PeerId) {
        self.0.lock().remove(peer);
    }

    fn age(&self, peer: PeerId, drain: Option<UnixMillis>) -> Duration {
        let mut all = self.0.lock();
        let asked = Instant::now();
        all.retain(|_, known| known.last_asked.elapsed() < FORGOTTEN_AFTER);
        let known = all.remove(&peer).filter(|known| known.drain == drain);
        let known = known.unwrap_or(Departure { drain, first_asked: asked, last_asked: asked });
        // The time of a drain outlasts a restart, but may be in the future.
        let age = known.first_asked.elapsed().max(drain.map_or(Duration::ZERO, |began| now().since(began)));
        all.insert(peer, Departure { last_asked: asked, ..known });
        age
    }
}

impl CopyConfirmer {
    /// Returns for how long `peer` has been about to go. A reading within that time is not repeated.
    pub(crate) fn departing_for(&self, peer: PeerId) -> Duration {
        self.departures.age(peer, self.roster.rows().written::<Drains>(&peer))
    }

    /// Withdraws the confirmation of each pin that has no other, unless its holder has found the copy intact within the
    /// given time. The holder then reads it, and repairs it from the copy that is to go. Returns how many it has withdrawn.
    pub(crate) async fn withdraw_unread(
        &self,
        pins: Vec<(&Pin, Duration)>,
        confirmations: &mut Confirmations,
    ) -> usize {
        let mut questions = BTreeMap::<PeerId, Vec<(Root, u64)>>::new();
        for (pin, within) in pins {
            if let Some(holder) = confirmations.sole_holder(pin) {
                let within = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
                questions.entry(holder).or_default().push((Root::of(pin), within));
            }
        }
        let asked =
            Vec::from_iter(questions.into_iter().map(|(holder, copies)| self.unread_on(holder, copies)));
        let unread = join_all(asked).await.concat();
        unread.iter().for_each(|key| confirmations.withdraw(key));
        unread.len()
    }

    /// Returns those of the `copies` that `holder` has not found intact within so many milliseconds, and has it read them.
    pub(crate) async fn unread_on(&self, holder: PeerId, copies: Vec<(Root, u64)>) -> Vec<PinKey> {
        let mut unread = Vec::new();
        for copies in copies.chunks(PINS_PER_CALL) {
            let answers = match InventoryQuery::Read(copies.to_vec())
                .put::<Vec<bool>>(&self.roster, holder)
                .await
            {
                Ok(Some(answers)) => answers,
                // It will never answer, as a Go peer does not. Its confirmation is all that there is.
                Ok(None) => continue,
                Err(error) => {
                    tracing::debug!(target: "pintracker", peer = %holder, %error, "a peer cannot read its copies");
                    Vec::new()
                }
            };
            for (place, (root, _)) in copies.iter().enumerate() {
                if answers.get(place) != Some(&true) {
                    unread.push(root.key());
                }
            }
        }
        unread
    }

    /// Applies [`Self::withdraw_unread`] to those of `keys` of which this peer is about to release a surplus copy.
    pub(super) async fn withdraw_before_release(
        &self,
        keys: Vec<PinKey>,
        confirmations: &mut Confirmations,
    ) -> Result<(), ApiError> {
        let tracked =
            self.pinset.read(move |store| Ok(read::tracked_pins(&*store.snapshot()?, keys)?)).await?;
        let local = self.roster.local;
        let departing_for =
            if self.roster.is_departing() { self.departing_for(local) } else { Duration::ZERO };
        let mut pins = Vec::new();
        for read::Tracked { pin, row, .. } in &tracked {
            let has_arrived = row.state == TrackedState::Surplus && !row.error.starts_with(INCOMPLETE);
            if let Some(pin) = pin.as_ref().filter(|_| has_arrived) {
                // After the clock was set back, the age is not known, and no reading would ever be recent enough.
                let surplus_for = if row.since > now() { FORGOTTEN_AFTER } else { now().since(row.since) };
                pins.push((pin, surplus_for.max(departing_for)));
            }
        }
        pins.retain(|(pin, _)| pin.options.replication.needed() == 1);
        self.withdraw_unread(pins, confirmations).await;
        Ok(())
    }
}
