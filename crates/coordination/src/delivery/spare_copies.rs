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

/// A receiver that assembles its copy stores the stream, each of up to three fetches, and the whole as uploads of their own.
const MAX_UPLOADS_OF_ASSEMBLY: usize = 5;

/// What some peers have got of one root.
pub(crate) struct Received {
    pub(crate) root: Cid,
    pub(crate) receivers: Vec<PeerId>,
    /// Whether they were sent only a part, and have assembled the rest.
    pub(crate) is_assembled: bool,
}

impl Received {
    /// Has the receivers give up these blocks now.
    pub(crate) async fn release(&self, roster: &Roster) {
        self.release_on(roster, &self.receivers).await;
    }

    async fn release_on(&self, roster: &Roster, peers: &[PeerId]) {
        let uploads = if self.is_assembled { MAX_UPLOADS_OF_ASSEMBLY } else { 1 };
        let tell =
            async |peer: PeerId| timeout(RELEASE_LIMIT, roster.calls(peer).abandon_upload(self.root)).await;
        for _ in 0..uploads {
            join_all(peers.iter().copied().map(tell)).await;
        }
    }

    /// Releases the blocks in the background, once that is safe. Call this after the delivery has pinned or claimed a root
    /// that was pinned before.
    pub(crate) async fn release_repeated(self, roster: &Arc<Roster>, pinset: &Arc<PinsetReader>) {
        let Self { root, mut receivers, is_assembled } = self;
        let Ok(Some((pin, _))) = pinset.pin_of(PinKey::from_cid(&root)).await else { return };
        receivers.retain(|peer| !roster.is_foreign(peer));
        let is_holder = |peer: &PeerId| pin.is_everywhere() || pin.allocations.contains(peer);
        let (holders, others): (Vec<_>, Vec<_>) = receivers.into_iter().partition(is_holder);
        let copies_on = |receivers: Vec<PeerId>| SpareCopies {
            roster: Arc::downgrade(roster),
            pinset: Arc::downgrade(pinset),
            received: Received { root, receivers, is_assembled },
        };
        // A holder pins a plain pin again, which ends the protection. A change of claims leaves its copy alone.
        if pin.is_claimed && !holders.is_empty() {
            cluster_runtime::spawn(Box::pin(copies_on(holders).release_when_held()));
        }
        if !others.is_empty() {
            cluster_runtime::spawn(Box::pin(copies_on(others).release_when_unneeded()));
        }
    }
}

/// Copies that wait for their release. The references are weak, so that a peer that stops can close its stores.
struct SpareCopies {
    roster: Weak<Roster>,
    pinset: Weak<PinsetReader>,
    received: Received,
}

impl SpareCopies {
    /// A damaged holder is repaired from them. So they stay until each holder has read its copy, or the pin has ended.
    async fn release_when_unneeded(mut self) {
        let began = Instant::now();
        for question in 1..=QUESTIONS {
            sleep(PAUSES.after(question)).await;
            let Some((roster, pinset)) = self.roster.upgrade().zip(self.pinset.upgrade()) else { return };
            let Ok(stored) = pinset.pin_of(PinKey::from_cid(&self.received.root)).await else { continue };
            if let Some((pin, _)) = stored {
                if pin.is_everywhere() {
                    return;
                }
                self.received.receivers.retain(|peer| !pin.allocations.contains(peer));
                let ask = |holder: &PeerId| ask_to_read(&roster, *holder, Root::of(&pin), began);
                let answers = join_all(pin.allocations.iter().map(ask)).await;
                if answers.iter().any(|is_intact| *is_intact != Some(true)) {
                    continue;
                }
            }
            return self.received.release(&roster).await;
        }
    }

    /// Until a holder has the pin's new version, the end of an earlier claim can still make it unpin the blocks.
    async fn release_when_held(mut self) {
        for question in 1..=QUESTIONS {
            sleep(PAUSES.after(question)).await;
            let Some((roster, pinset)) = self.roster.upgrade().zip(self.pinset.upgrade()) else { return };
            let Ok(stored) = pinset.pin_of(PinKey::from_cid(&self.received.root)).await else { continue };
            let Some((_, etag)) = stored else { return self.received.release(&roster).await };
            let query = UploadQuery::Holds { root: self.received.root.to_string(), etag: etag.to_string() };
            let ask = |peer: &PeerId| query.ask::<bool>(&roster, *peer);
            let answers = join_all(self.received.receivers.iter().map(ask)).await;
            let mut holding = Vec::new();
            for (peer, answer) in std::mem::take(&mut self.received.receivers).into_iter().zip(answers) {
                match answer {
                    Ok(true) => holding.push(peer),
                    _ => self.received.receivers.push(peer),
                }
            }
            self.received.release_on(&roster, &holding).await;
            if self.received.receivers.is_empty() {
                return;
            }
        }
    }
}

/// Returns whether `holder` has read its copy since `since`, and found it intact; `None` if it cannot be asked to.
pub(crate) async fn ask_to_read(roster: &Roster, holder: PeerId, root: Root, since: Instant) -> Option<bool> {
    let within = u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX);
    match InventoryQuery::Read(vec![(root, within)]).put::<Vec<bool>>(roster, holder).await {
        Ok(answers) => answers.map(|answers| answers == [true]),
        Err(_) => Some(false),
    }
}
