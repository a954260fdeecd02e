//! Confirms this peer's copies to others, and asks others to confirm theirs (reference/copies.md#the-release-rule).

use super::{Peer, PlaceOn, allocated::PinCall};
use crate::Witnesses;
use cluster_core::{
    PeerId, PinKey, TrackerStatus,
    ports::{
        BoxFuture, PeerSet,
        cluster_api::ApiError,
        ipfs_connector::{IpfsPin, IpfsPinStatus},
        rpc::{CallError, Confirmation},
    },
    tracker::{Confirmations, Questions, confirmable},
};
use futures_util::future::join_all;

/// Number of pins in one call. The other peer's IPFS daemon must look them all up within the call's time limit.
pub(super) const PINS_PER_CALL: usize = 512;

/// How an older release answers a method that it lacks.
const NO_SUCH_METHOD: &str = "rpc: can't find method";

impl Peer {
    /// Returns which of `keys` are allocated to this peer and held by its IPFS daemon.
    pub(super) async fn local_confirm(&self, keys: Vec<PinKey>) -> Result<Confirmation, ApiError> {
        let stored = self.read(move |store| {
            let pins = confirmable(&*store.snapshot()?, keys)?;
            if !pins.is_empty() {
                store.sync()?;
            }
            Ok(pins)
        });
        let (stored, ipfs) = (stored.await?, &self.parts().ipfs);
        let (daemon, expected) = (ipfs.id().await?.id, stored.len());
        let pins = ipfs.held(stored).await?;
        if pins.len() < expected {
            self.parts().watch.doubt();
        }
        Ok(Confirmation { daemon, pins })
    }

    /// Puts `questions` to the peers that can be heard and whose word counts, and adds their answers to `confirmations`.
    pub(super) async fn ask_to_confirm(&self, questions: Questions, confirmations: &mut Confirmations) {
        let heard = self.parts().metrics.members();
        let asked =
            questions.into_iter().filter(|(peer, _)| heard.contains(peer) && self.takes_word_of(peer));
        let answers = asked.map(|(peer, keys)| async move {
            let mut answers = Vec::new();
            for keys in Vec::from_iter(keys).chunks(PINS_PER_CALL) {
                match self.confirmation_of(peer, keys.to_vec()).await {
                    Ok(answer) => answers.push((peer, answer)),
                    Err(error) => {
                        tracing::debug!(target: "pintracker", %peer, %error, "a peer cannot confirm its copies");
                        break;
                    }
                }
            }
            answers
        });
        for (peer, answer) in join_all(answers).await.into_iter().flatten() {
            confirmations.add(peer, answer);
        }
    }

    /// Returns whether a confirmation from `peer` counts. Otherwise any follower could make trusted peers drop their copies.
    pub(super) fn takes_word_of(&self, peer: &PeerId) -> bool {
        let takes_any = self.config().follower || self.config().place_on == PlaceOn::Untrusted;
        self.is_admitted(peer) && (takes_any || self.parts().trust.is_trusted(peer))
    }

    pub(super) async fn confirmation_of(
        &self,
        peer: PeerId,
        keys: Vec<PinKey>,
    ) -> Result<Confirmation, CallError> {
        if self.parts().network.runs_this_suite(&peer) != Some(false) {
            match self.calls(peer).confirm(keys.clone()).await {
                Err(CallError::Failed { message }) if message.starts_with(NO_SUCH_METHOD) => {}
                answer => return answer,
            }
        }
        // Go peers and older releases say `pinned` only of pins that are allocated to them, and ask their daemon about a
        // single pin. If the daemon is down, an older release answers from its store, but cannot name the daemon.
        let daemon = self.calls(peer).id().await?.ipfs.map_err(|message| CallError::Failed { message })?.id;
        let statuses = self.call_peer(peer, keys, PinCall::Status).await.into_iter().flatten();
        let pinned = statuses.filter(|local| local.on_peer.status == TrackerStatus::Pinned);
        let pins =
            pinned.map(|local| IpfsPin { cid: local.pin.cid, status: IpfsPinStatus::Recursive }).collect();
        Ok(Confirmation { daemon, pins })
    }
}

impl Witnesses for Peer {
    fn trusted_members(&self) -> Vec<PeerId> {
        let mut members = self.parts().metrics.members();
        members.retain(|peer| self.parts().trust.is_trusted(peer));
        members
    }

    fn ask(&self, mut questions: Questions) -> BoxFuture<'static, Option<Confirmations>> {
        let peer = self.clone();
        Box::pin(async move {
            let daemon = peer.parts().watch.last().as_ref().as_ref()?.id;
            let mut confirmations = Confirmations::beside(daemon);
            questions.remove(&peer.config().id);
            peer.ask_to_confirm(questions, &mut confirmations).await;
            Some(confirmations)
        })
    }
}
