//! Ends the protection of delivered blocks that no new pin will take over, because their root was pinned already. The receivers
//! would wait an hour for one (reference/behaviour.md#if-pinned-content-is-added-again).

use crate::{
    pinset_reader::PinsetReader,
    roster::{
        Roster,
        inventory_query::{InventoryQuery, Root},
        upload_query::UploadQuery,
    },
};
use cluster_core::{Backoff, Cid, PeerId, PinKey};
use futures_util::future::join_all;
use std::{
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// The pauses between the questions to a holder. A reading that takes longer than all of them goes on by itself.
pub(crate) const PAUSES: Backoff =
    Backoff { first: Duration::from_millis(500), max: Duration::from_secs(30) };
pub(crate) const QUESTIONS: u32 = 8;

/// A receiver that takes longer to release an upload keeps its blocks for the usual time.
const RELEASE_LIMIT: Duration = Duration::from_secs(5);

/// What `receivers` have got of a pinned root. The references are weak, so that a peer that stops can close its stores.
pub(crate) struct SpareCopies {
    roster: Weak<Roster>,
    pinset: Weak<PinsetReader>,
    root: Cid,
    receivers: Vec<PeerId>,
}

impl SpareCopies {
    pub(crate) fn new(
        roster: &Arc<Roster>,
        pinset: &Arc<PinsetReader>,
        root: Cid,
        receivers: Vec<PeerId>,
    ) -> Self {
        Self { roster: Arc::downgrade(roster), pinset: Arc::downgrade(pinset), root, receivers }
    }

    /// Releases them in the background, for receivers that are no holders.
    pub(crate) fn release_beside_holders(self) {
        if !self.receivers.is_empty() {
            cluster_runtime::spawn(Box::pin(self.release_when_unneeded()));
        }
    }

    /// Releases them in the background, for holders of a pin that has got another claim. That does not make them pin it again.
    pub(crate) fn release_on_holders(self) {
        if !self.receivers.is_empty() {
            cluster_runtime::spawn(Box::pin(self.release_when_held()));
        }
    }

    /// A damaged holder is repaired from them. So they stay until each holder has read its copy, or the pin has ended.
    async fn release_when_unneeded(mut self) {
        let began = Instant::now();
        for question in 1..=QUESTIONS {
            sleep(PAUSES.after(question)).await;
            let Some((roster, pinset)) = self.roster.upgrade().zip(self.pinset.upgrade()) else { return };
            let Ok(stored) = pinset.pin_of(PinKey::from_cid(&self.root)).await else { continue };
            if let Some((pin, _)) = stored {
                if pin.is_everywhere() {
                    return;
                }
                self.receivers.retain(|peer| !pin.allocations.contains(peer));
                let ask = |holder: &PeerId| ask_to_read(&roster, *holder, Root::of(&pin), began);
                let answers = join_all(pin.allocations.iter().map(ask)).await;
                if answers.iter().any(|is_intact| *is_intact != Some(true)) {
                    continue;
                }
            }
            return release(&roster, self.root, &self.receivers).await;
        }
    }

    /// Until a holder has the pin's new version, the end of an earlier claim can still make it unpin the blocks.
    async fn release_when_held(mut self) {
        for question in 1..=QUESTIONS {
            sleep(PAUSES.after(question)).await;
            let Some((roster, pinset)) = self.roster.upgrade().zip(self.pinset.upgrade()) else { return };
            let Ok(stored) = pinset.pin_of(PinKey::from_cid(&self.root)).await else { continue };
            let Some((_, etag)) = stored else { return release(&roster, self.root, &self.receivers).await };
            let query = UploadQuery::Holds { root: self.root.to_string(), etag: etag.to_string() };
            let ask = |peer: &PeerId| query.ask::<bool>(&roster, *peer);
            let answers = join_all(self.receivers.iter().map(ask)).await;
            let mut holding = Vec::new();
            for (peer, answer) in std::mem::take(&mut self.receivers).into_iter().zip(answers) {
                match answer {
                    Ok(true) => holding.push(peer),
                    _ => self.receivers.push(peer),
                }
            }
            release(&roster, self.root, &holding).await;
            if self.receivers.is_empty() {
                return;
            }
        }
    }
}

/// Has each of `receivers` give up its latest upload of `root`.
pub(crate) async fn release(roster: &Roster, root: Cid, receivers: &[PeerId]) {
    let tell = async |peer: PeerId| timeout(RELEASE_LIMIT, roster.calls(peer).abandon_upload(root)).await;
    join_all(receivers.iter().copied().map(tell)).await;
}

/// Returns whether `holder` has read its copy since `since`, and found it intact; `None` if it cannot be asked to.
pub(crate) async fn ask_to_read(roster: &Roster, holder: PeerId, root: Root, since: Instant) -> Option<bool> {
    let within = u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX);
    match InventoryQuery::Read(vec![(root, within)]).put::<Vec<bool>>(roster, holder).await {
        Ok(answers) => answers.map(|answers| answers == [true]),
        Err(_) => Some(false),
    }
}
