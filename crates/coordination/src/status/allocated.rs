//! Asks the peers to which pins are allocated for their statuses. Other members are reported as `remote`, and asked only
//! whether they keep a surplus copy (reference/rest-api.md#endpoints).

use super::{ClusterStatus, PinCall, rows::unpinned};
use crate::{
    roster::inventory_query::{InventoryQuery, Root},
    status::merge::failed,
};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, TrackerStatus,
    pinset::tracker_row::{INCOMPLETE, is_complete_surplus},
    ports::{
        cluster_api::{ApiError, GlobalPinStatus, PinStatusOnPeer},
        rpc::CallError,
    },
};
use cluster_runtime::now;
use futures_util::{TryStreamExt, future::join_all};
use std::{
    collections::{BTreeSet, HashMap, HashSet},
    time::Duration,
};
use tokio::time::timeout;

/// How long to wait for a member to which the pins are not allocated. Its answer only adds a detail.
const SURPLUS_LIMIT: Duration = Duration::from_secs(1);

impl ClusterStatus {
    /// Makes `call` for one CID, which need not be in the pinset.
    pub(super) async fn call_allocated(
        &self,
        key: PinKey,
        call: PinCall,
    ) -> Result<GlobalPinStatus, ApiError> {
        let pins = self.pinset.pin_of(key.clone()).await?.map(|(pin, _)| pin).into_iter().collect();
        match self.call_allocated_for(pins, call).await.pop() {
            Some(status) => Ok(status),
            None => self.unpinned_everywhere(&key).await,
        }
    }

    /// Makes `call` for each of `pins`, and returns their statuses in the same order.
    pub(crate) async fn call_allocated_for(&self, pins: Vec<Pin>, call: PinCall) -> Vec<GlobalPinStatus> {
        let members = self.roster.peers_to_call();
        let mut peers = BTreeSet::from_iter(&members);
        if !self.roster.is_follower {
            // Call all allocated peers, even those that are not members at the moment.
            peers.extend(pins.iter().filter(|pin| !pin.is_everywhere()).flat_map(|pin| &pin.allocations));
        }
        let mut peers: Vec<PeerId> = peers.into_iter().copied().collect();
        peers.sort_by_cached_key(|peer| peer.to_base58());
        let is_allocated = |pin: &Pin, peer: &PeerId| {
            if pin.is_everywhere() { members.contains(peer) } else { pin.allocations.contains(peer) }
        };
        let answers = peers.iter().map(|peer| {
            let keys =
                |wanted| pins.iter().filter(|pin| is_allocated(pin, peer) == wanted).map(Pin::key).collect();
            let others = keys(false);
            let keys = keys(true);
            let is_member = members.contains(peer);
            async move {
                match is_member {
                    true => tokio::join!(call.ask(&self.roster, *peer, keys), self.surplus_on(*peer, others)),
                    false => (call.ask_absent(&self.roster, *peer, keys).await, HashMap::new()),
                }
            }
        });
        let answers = join_all(answers).await;

        let mut statuses: Vec<_> = pins
            .into_iter()
            .map(|pin| {
                let created = pin.created_millis().unwrap_or_else(now);
                GlobalPinStatus { pin, created, peers: Vec::with_capacity(members.len()), shards: None }
            })
            .collect();
        for (peer, (answers, mut surplus)) in peers.iter().zip(answers) {
            let template = self.template(*peer);
            let is_member = members.contains(peer);
            let mut answers = answers.into_iter();
            for status in &mut statuses {
                let answer = if is_allocated(&status.pin, peer) { answers.next() } else { None };
                status.peers.extend(match answer {
                    Some(Ok(local)) => Some(local.on_peer),
                    Some(Err(CallError::Refused { .. })) => None,
                    Some(Err(error)) => Some(failed(&template, &error.to_string())),
                    None => is_member.then(|| {
                        let remote = || PinStatusOnPeer { status: TrackerStatus::Remote, ..template.clone() };
                        surplus.remove(&status.pin.cid).unwrap_or_else(remote)
                    }),
                });
            }
        }
        statuses
    }

    /// Returns the statuses of those of `keys` of which the member `peer` keeps a surplus copy. Its daemon says which are
    /// complete: a pin may have been taken from the peer while that was still fetching it.
    pub(crate) async fn surplus_on(&self, peer: PeerId, keys: Vec<PinKey>) -> HashMap<Cid, PinStatusOnPeer> {
        let mut kept = self.kept_on(peer, keys).await;
        if kept.is_empty() {
            return kept;
        }
        let query = InventoryQuery::Surplus(Some(kept.keys().map(|cid| Root::of(&Pin::new(*cid))).collect()));
        let held = match timeout(SURPLUS_LIMIT, query.put::<Vec<Root>>(&self.roster, peer)).await {
            Ok(Ok(Some(held))) => HashSet::<Cid>::from_iter(held.iter().map(|root| root.cid)),
            // It does not answer this question, or not to this peer.
            Ok(Ok(None) | Err(CallError::Refused { .. })) => return kept,
            _ => HashSet::new(),
        };
        for (cid, status) in &mut kept {
            if !held.contains(cid) && is_complete_surplus(&status.surplus) {
                status.surplus.insert_str(0, INCOMPLETE);
            }
        }
        kept
    }

    /// Returns the statuses of those of `keys` that the member `peer` keeps only for safety. Go peers keep none.
    async fn kept_on(&self, peer: PeerId, keys: Vec<PinKey>) -> HashMap<Cid, PinStatusOnPeer> {
        if keys.is_empty() || !self.roster.is_rust_peer(&peer) {
            return HashMap::new();
        }
        let answer = timeout(SURPLUS_LIMIT, self.roster.calls(peer).statuses_of(keys).try_concat()).await;
        let statuses = answer.into_iter().flatten().flatten();
        let kept = statuses.filter(|local| !local.on_peer.surplus.is_empty());
        kept.map(|local| (local.pin.cid, local.on_peer)).collect()
    }

    /// Builds the status of a CID that is not in the pinset. Other members are reported as unpinned, unless
    /// they keep it for a successor. The local status is looked up, because this peer may still be unpinning the CID.
    async fn unpinned_everywhere(&self, key: &PinKey) -> Result<GlobalPinStatus, ApiError> {
        let local = self.local.status(key).await?;
        let others = self.roster.peers_to_call().into_iter().filter(|peer| *peer != self.roster.local);
        let others = others.map(|peer| async move {
            let kept = self.kept_on(peer, vec![key.clone()]).await.into_values().next();
            kept.unwrap_or_else(|| unpinned(&self.template(peer)))
        });
        let mut peers = join_all(others).await;
        peers.push(local.on_peer);
        peers.sort_by_cached_key(|status| status.peer.to_base58());
        Ok(GlobalPinStatus { pin: local.pin, created: local.created, peers, shards: None })
    }
}
