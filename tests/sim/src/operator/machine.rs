//! A machine: its disks, and the process of its peer.

use super::{
    assembly,
    model::{Content, Folder, Machine, NodeFolder, Running, Stage, State, World},
};
use anyhow::Result;
use cluster_core::{
    ClusterSecret, Keypair, PeerId,
    pinset::{
        events, format,
        store_origin::{self, StoreOrigin},
    },
    ports::{ClusterApi, Datastore},
    tables::Change,
    trust::Trust,
};
use cluster_datastore::MemoryStore;
use cluster_runtime::simulation::{self, HostClock, spawn_on};
use parking_lot::Mutex;
use std::{fmt, path::Path, sync::Arc, time::Duration};
use tokio::time::timeout;

/// How long the operator waits for a command.
const COMMAND_LIMIT: Duration = Duration::from_secs(100);

impl Folder {
    pub(super) fn copy(&self) -> Self {
        _ = self.store.sync();
        Self {
            store: self.store.power_cut(),
            forgotten: self.forgotten.clone(),
            trust: self.trust.clone(),
            secret: self.secret.clone(),
            keyring: self.keyring.clone(),
            peerstore: self.peerstore.clone(),
        }
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p{}", self.number)
    }
}

pub(super) fn new_store(id: &PeerId) -> Result<MemoryStore> {
    let store = MemoryStore::new();
    format::ensure(&store, Path::new(""))?;
    cluster_consensus::crdt::upgrade(&store)?;
    format::bind_peer(&store, &id.to_bytes())?;
    events::begin_history(&store, 1)?;
    store.sync()?;
    Ok(store)
}

pub(super) fn tables_of(machine: &Machine) -> Result<Change> {
    Ok(Change::of_store(&*machine.store().snapshot()?)?)
}

impl Machine {
    /// Sets a machine up, and starts it.
    pub(super) fn add(
        world: &Arc<World>,
        key: Keypair,
        trust: Trust,
        is_follower: bool,
        joins: Option<PeerId>,
    ) -> Result<Arc<Self>> {
        Self::add_with(world, (key, assembly::cluster_secret()), trust, is_follower, joins)
    }

    /// Like [`Machine::add`], with another secret than the first one of the cluster.
    pub(super) fn add_with(
        world: &Arc<World>,
        (key, secret): (Keypair, ClusterSecret),
        trust: Trust,
        is_follower: bool,
        joins: Option<PeerId>,
    ) -> Result<Arc<Self>> {
        let id = key.public().to_peer_id();
        let number = world.machines.lock().len();
        let (forgotten, peerstore, keyring) = Default::default();
        let folder = Folder { store: new_store(&id)?, forgotten, trust: None, secret, keyring, peerstore };
        // In the other courses, the stores are like those of a release that did not record this.
        if world.setup.drill.or(world.setup.deletion).is_some() {
            store_origin::begin(&folder.store, StoreOrigin::First, cluster_runtime::now())?;
        }
        let base = world.folder.as_ref().map(|folder| folder.join(format!("p{number}")));
        let state = State {
            stage: Stage::Member,
            folder,
            node: base.map(|base| NodeFolder::new(base, world.setup.has_disks)),
            clock: HostClock::default(),
            side: 0,
            joins,
            run: 0,
            upsets: 0,
            host: None,
            running: None,
        };
        let content = Content::new(world.chance(world.setup.nodes));
        world.note(
            "machines",
            format_args!("p{number} is {id}, node: {}, follower: {is_follower}", content.is_node),
        );
        let machine = Arc::new(Self {
            number,
            key,
            id,
            is_follower,
            trust,
            inviter: joins,
            content: Mutex::new(content),
            state: Mutex::new(state),
        });
        world.machines.lock().push(machine.clone());
        world.numbers.lock().entry(id).or_insert(number);
        machine.start(world, None);
        Ok(machine)
    }

    pub(super) fn stage(&self) -> Stage {
        self.state.lock().stage
    }

    pub(super) fn is_member(&self) -> bool {
        matches!(self.stage(), Stage::Member | Stage::Leaving)
    }

    pub(super) fn running(&self) -> Option<Arc<Running>> {
        self.state.lock().running.clone()
    }

    pub(super) fn store(&self) -> MemoryStore {
        self.state.lock().folder.store.clone()
    }

    /// Starts the peer unless it runs. It goes on with `run` if its memory has come back.
    pub(super) fn start(self: &Arc<Self>, world: &Arc<World>, run: Option<u64>) {
        let mut state = self.state.lock();
        if state.host.is_some() {
            return;
        }
        let host = simulation::host(state.clock, 2);
        state.host = Some(host);
        state.run = run.unwrap_or_else(cluster_runtime::random);
        let world = world.clone();
        let machine = self.clone();
        drop(spawn_on(host, async move {
            if let Err(error) = Box::pin(assembly::run(&world, &machine, host)).await {
                world.fail(format!("{machine} does not start: {error:#}"));
            }
        }));
    }

    /// Cuts the power.
    pub(super) fn stop(&self) {
        let mut state = self.state.lock();
        let (Some(host), running) = (state.host.take(), state.running.take()) else { return };
        state.folder.store = state.folder.store.power_cut();
        state.upsets += 1;
        if let Some(node) = &mut state.node {
            node.index = node.index.power_cut();
        }
        drop(state);
        simulation::kill(host);
        drop(running);
    }

    /// Gives the peer a command. Returns `None` if there is no answer.
    pub(super) async fn command<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        command: impl FnOnce(Arc<ClusterApi>) -> F,
    ) -> Option<T> {
        let answer = self.running().map(|running| {
            spawn_on(running.host, timeout(COMMAND_LIMIT, command(running.peer.api.clone())))
        })?;
        answer.await.ok()?.ok()
    }
}
