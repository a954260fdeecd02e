//! A worker among peers that answer its calls, but never announce anything.

use super::{LONG, Running, start_in};
use crate::crdt::replica::{Replica, announced, cid};
use cluster_consensus::{
    CrdtInbox,
    crdt::{EngineConfig, Packing},
};
use cluster_core::{
    Cid, PeerId, Pin, PinKey, StatusFilter,
    pinset::read,
    ports::{
        Blocks, BoxFuture, BoxStream, Datastore, HeadsExchange, PeerCalls, Rpc,
        cluster_api::{LocalPinStatus, PeerInfo, RepoGc},
        content::UploadMessage,
        ipfs_connector::RepoStat,
        rpc::{CallError, Confirmation, Holdings},
        swarm::FetchError,
    },
};
use cluster_datastore::MemoryStore;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::sync::watch;

/// Another peer, of which only the CRDT's calls work.
struct Partner(CrdtInbox);

type Reply<'a, T> = BoxFuture<'a, Result<T, CallError>>;
type Items<T> = BoxStream<'static, Result<T, CallError>>;

macro_rules! never_called {
    ($($name:ident($($argument:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $(_: $argument),*) -> $result { unreachable!() })*
    };
}

impl PeerCalls for Partner {
    fn exchange_heads(&self, from: PeerId, payload: Vec<u8>) -> Reply<'_, Vec<u8>> {
        Box::pin(async move { Ok(self.0.exchange_heads(from, payload).await) })
    }

    fn reconcile(&self, from: PeerId, question: Vec<u8>) -> Reply<'_, Vec<u8>> {
        Box::pin(async move { Ok(self.0.reconcile(from, question).await) })
    }

    never_called! {
        id() -> Reply<'_, PeerInfo>;
        add_peer(PeerId) -> Reply<'_, PeerInfo>;
        add_member(PeerId) -> Reply<'_, ()>;
        remove_member(PeerId) -> Reply<'_, ()>;
        peers() -> Items<PeerInfo>;
        status(PinKey) -> Reply<'_, LocalPinStatus>;
        status_all(StatusFilter) -> Items<Vec<LocalPinStatus>>;
        statuses_after(StatusFilter, PinKey) -> Items<Vec<LocalPinStatus>>;
        statuses_of(Vec<PinKey>) -> Items<Vec<LocalPinStatus>>;
        confirm(Vec<PinKey>) -> Reply<'_, Confirmation>;
        holdings() -> Reply<'_, Holdings>;
        recover(PinKey) -> Reply<'_, LocalPinStatus>;
        recover_all() -> Items<Vec<LocalPinStatus>>;
        log(PinKey, Option<Box<Pin>>) -> Reply<'_, ()>;
        ipfs_swarm_peers() -> Reply<'_, Vec<PeerId>>;
        repo_stat() -> Reply<'_, RepoStat>;
        upload(BoxStream<'static, UploadMessage>) -> Reply<'_, ()>;
        collect_garbage() -> Reply<'_, RepoGc>;
    }
}

struct Network {
    partners: HashMap<PeerId, Arc<Partner>>,
    /// A fetch waits until its block is here.
    served: watch::Sender<HashMap<Cid, Vec<u8>>>,
}

impl Blocks for Network {
    fn fetch(&self, cid: Cid, _: Option<PeerId>, _: Duration) -> BoxFuture<'_, Result<Vec<u8>, FetchError>> {
        let mut served = self.served.subscribe();
        Box::pin(
            async move { Ok(served.wait_for(|all| all.contains_key(&cid)).await.unwrap()[&cid].clone()) },
        )
    }

    fn announce(&self, _: Cid) {}

    fn offer(&self, _: &[Cid], _: &[u8]) {}
}

impl Rpc for Network {
    fn peer(&self, peer: PeerId) -> Arc<dyn PeerCalls> {
        self.partners[&peer].clone()
    }
}

fn partner(replica: &Replica) -> Arc<Partner> {
    let (inbox, _) = CrdtInbox::new(replica.store.clone(), Arc::new(|_| true), "test".into());
    Arc::new(Partner(inbox.answering(false, watch::channel(Some(0)).1)))
}

async fn until_pinned(running: &Running, number: u8) {
    let key = PinKey::from_cid(&cid(number));
    let arrives = async {
        while read::pin(&*running.store.snapshot().unwrap(), &key).unwrap().is_none() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let has_arrived = tokio::time::timeout(Duration::from_secs(60), arrives).await.is_ok();
    assert!(has_arrived, "pin {number} did not arrive");
}

#[tokio::test]
async fn a_walk_that_a_reconciliation_has_dropped_begins_again() {
    let [mut writer, mut source] = [(); 2].map(|()| Replica::new(Packing::Immediate));
    let [older, head] = [1, 2].map(|number| {
        let id = announced(&writer.pin(&cid(number), ""));
        (id.cid(), writer.block(&id))
    });
    (10..20).for_each(|number| drop(source.pin(&cid(number), "")));
    let ids = [(); 2].map(|()| PeerId::random());
    let network = Arc::new(Network {
        partners: HashMap::from([(ids[0], partner(&writer)), (ids[1], partner(&source))]),
        served: watch::Sender::new(HashMap::from([head])),
    });
    let config = EngineConfig {
        far_behind: 5,
        rebroadcast_interval: LONG,
        stuck_after: LONG,
        ..EngineConfig::default()
    };
    let running = start_in(network.clone(), Arc::new(MemoryStore::new()), config);

    running.inbox.on_rust_peer(ids[0]);
    until_pinned(&running, 2).await;
    // The source is far ahead, but lacks the writer's blocks.
    running.inbox.on_rust_peer(ids[1]);
    until_pinned(&running, 10).await;
    network.served.send_modify(|served| served.extend([older]));
    until_pinned(&running, 1).await;
    running.stop();
}
