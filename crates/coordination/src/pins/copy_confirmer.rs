//! Asks other peers to confirm their copies (reference/copies.md#the-release-rule).

pub(crate) mod last_copies;

use crate::{
    IpfsWatch, Witnesses,
    pinset_reader::{PinsetReader, pages::PINS_PER_CALL},
    roster::{Roster, peer_query::NO_SUCH_METHOD},
    status::PinCall,
};
use cluster_core::{
    PeerId, PinKey, TrackerStatus,
    ports::{
        BoxFuture,
        ipfs_connector::{IpfsPin, IpfsPinStatus},
        rpc::{CallError, Confirmation},
    },
    tracker::{Confirmations, Questions},
};
use futures_util::future::join_all;
use std::{collections::BTreeSet, sync::Arc};

/// Collects the confirmations without which no copy is given up.
#[derive(Clone)]
pub struct CopyConfirmer {
    pub(crate) roster: Arc<Roster>,
    pub(crate) watch: IpfsWatch,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) departures: Arc<last_copies::Departures>,
}

impl CopyConfirmer {
    /// Puts `questions` to the peers that can be heard and whose word counts, and adds their answers to `confirmations`.
    pub(crate) async fn ask_to_confirm(&self, questions: Questions, confirmations: &mut Confirmations) {
        let running = self.roster.running();
        let asked =
            questions.into_iter().filter(|(peer, _)| running.contains(peer) && self.roster.may_confirm(peer));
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

    pub(crate) async fn confirmation_of(
        &self,
        peer: PeerId,
        keys: Vec<PinKey>,
    ) -> Result<Confirmation, CallError> {
        if !self.roster.is_go_peer(&peer) {
            match self.roster.calls(peer).confirm(keys.clone()).await {
                Err(CallError::Failed { message }) if message.starts_with(NO_SUCH_METHOD) => {}
                answer => return answer,
            }
        }
        // Go peers say `pinned` only of pins that are allocated to them, and ask their daemon about a
        // single pin.
        let daemon =
            self.roster.calls(peer).id().await?.ipfs.map_err(|message| CallError::Failed { message })?.id;
        let statuses = PinCall::Status.ask(&self.roster, peer, keys).await.into_iter().flatten();
        let pinned = statuses.filter(|local| local.on_peer.status == TrackerStatus::Pinned);
        let pins =
            pinned.map(|local| IpfsPin { cid: local.pin.cid, status: IpfsPinStatus::Recursive }).collect();
        Ok(Confirmation { daemon, pins })
    }
}

impl Witnesses for CopyConfirmer {
    fn trusted_members(&self) -> Vec<PeerId> {
        let mut members = self.roster.running();
        members.retain(|peer| self.roster.is_trusted(peer));
        members
    }

    fn ask(&self, mut questions: Questions) -> BoxFuture<'static, Option<Confirmations>> {
        let this = self.clone();
        Box::pin(async move {
            let daemon = this.watch.last().as_ref().as_ref()?.id;
            let mut confirmations = Confirmations::beside(daemon);
            questions.remove(&this.roster.local);
            let keys = BTreeSet::from_iter(questions.values().flatten().cloned());
            this.ask_to_confirm(questions, &mut confirmations).await;
            this.withdraw_before_release(keys.into_iter().collect(), &mut confirmations).await.ok()?;
            Some(confirmations)
        })
    }
}
