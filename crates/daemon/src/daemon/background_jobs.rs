//! Starts all of a peer's background jobs (reference/observability.md#background-jobs).

use super::{
    DaemonError,
    assembly::{Assembly, WorkerParts},
    content_metrics,
    joining::{self, Bootstrap},
    raft_member, settings, tenant_metrics,
};
use cluster_blockstore::{node_pins::NodePins, upkeep_job};
use cluster_config::Prepared;
use cluster_coordination::{
    BlockRelease, Expiry, HealthWatch, InformersDeps, InformersWorker, IpfsPeering, LostPinDetector,
    Scrubber, TrackerDeps, TrackerWorker, raise_alerts,
};
use cluster_core::ports::{Datastore, ipfs_connector::IpfsId};
use cluster_runtime::{OnEnd, Tasks, WorkerThread, round};
use sd_notify::NotifyState;
use std::{sync::Arc, time::Duration};

/// How often the store is given a chance to compact away deletion markers, which slow down reads.
const TIDY_EVERY: Duration = Duration::from_secs(30);

impl Assembly {
    /// Starts the workers that react to committed pinset changes.
    pub(super) fn start_workers(
        &mut self,
        prepared: &Prepared,
        worker_parts: WorkerParts,
        jobs: &Tasks,
    ) -> Result<Vec<WorkerThread>, DaemonError> {
        let WorkerParts { writer, tracker_feed, arrivals } = worker_parts;
        if let Some(crdt) = prepared.config.consensus.crdt()
            && !prepared.config.cluster.follower_mode
        {
            let repair = &self.peer.go_repair;
            let interval = crdt.rebroadcast_interval;
            jobs.run_until_stop("anti-entropy", OnEnd::Stop, repair.clone().anti_entropy(arrivals, interval));
            jobs.run_until_stop("contested", OnEnd::Stop, repair.clone().watch_contested(interval));
            jobs.run_until_stop("pruning", OnEnd::Stop, self.peer.pruning.clone().run(crdt.prune_interval));
        }
        let parts = TrackerDeps {
            store: self.opened.store.clone(),
            ipfs: self.ipfs.clone(),
            port: self.consensus.tracker.clone(),
            witnesses: Arc::new(self.peer.confirmer.clone()),
            ready: self.peer.sync_status.in_touch(),
            in_flight: self.in_flight.clone(),
            informers: self.informers.clone(),
            scratch: self.opened.path.clone(),
            shares_kubo: prepared.config.cluster.follower_mode && self.node.is_none(),
        };
        let tracker = settings::tracker(&prepared.config);
        let tracker = TrackerWorker::start(tracker, parts, tracker_feed, jobs.stopping())
            .map_err(DaemonError::Runtime)?;
        let store = &self.opened.store;
        let stop = jobs.stopping();
        let consensus = self.consensus.start_worker(
            prepared,
            store,
            &self.swarm,
            self.peer.sync_status.may_listen(),
            stop,
        )?;
        let workers = [("tracker", Some(tracker)), ("consensus", consensus), ("pinset", Some(writer))];
        let workers = workers.into_iter().filter_map(|(name, worker)| Some((name, worker?)));
        let started = workers.map(|(name, worker)| {
            jobs.run_until_stop(name, OnEnd::Stop, worker.ended().cancelled_owned());
            worker
        });
        Ok(started.collect())
    }

    /// Starts the background jobs. A follower runs only some of them.
    pub(super) fn start_jobs(&self, prepared: &Prepared, jobs: &Tasks) {
        let config = &prepared.config;
        jobs.run_until_stop("swarm", OnEnd::Stop, self.swarm.ended());
        super::notify_service_manager(NotifyState::Status("the IPFS daemon has not answered yet"));
        jobs.run_until_stop(
            "ipfs watch",
            OnEnd::Stop,
            self.watch.clone().run(self.ipfs.clone(), self.on_ipfs()),
        );
        let store = self.opened.store.clone();
        let tracker = self.consensus.tracker.clone();
        let audit = LostPinDetector::new(store, self.ipfs.clone(), tracker, self.watch.clone());
        jobs.run_until_stop("pin audit", OnEnd::Stop, audit.run());
        jobs.run_until_stop("informers", OnEnd::Stop, self.informers_worker(prepared).run());
        jobs.run_until_stop(
            "monitor",
            OnEnd::Stop,
            raise_alerts(self.board.clone(), config.monitor.check_interval),
        );
        jobs.run_until_stop("tables", OnEnd::Stop, self.peer.tables.clone().keep_up());
        jobs.run_until_stop("contact", OnEnd::Stop, self.peer.sync_status.clone().watch());
        jobs.run_until_stop("secret", OnEnd::Stop, self.peer.secrets.clone().run());
        let removal = super::removal_watch::RemovalWatch {
            is_follower: config.cluster.follower_mode,
            local: prepared.identity.id(),
            peer: self.peer.clone(),
            network: self.swarm.network(),
            keyring: self.peer.sync_status.keyring.clone(),
        };
        jobs.run_until_stop("removal watch", OnEnd::Stop, removal.run());
        let settings =
            super::shared_settings::follow(prepared, self.node.clone(), self.peer.settings.watch());
        jobs.run_until_stop("settings", OnEnd::Stop, settings);
        jobs.run_until_stop("twins", OnEnd::Stop, self.peer.duplicate_ids.clone().run());
        jobs.run_until_stop("measuring", OnEnd::Stop, self.peer.measuring.clone().run());
        if let Some(interval) = config.ipfshttp.verify_interval.filter(|_| self.node.is_none()) {
            let store = self.opened.store.clone();
            let tracker = self.consensus.tracker.clone();
            jobs.run_until_stop(
                "scrub",
                OnEnd::Stop,
                Scrubber { store, ipfs: self.ipfs.clone(), tracker, interval }.run(),
            );
        }
        super::disks::answer_questions(&self.peer.topic_rpc, self.node.clone(), prepared);
        if let Some(node) = self.node.clone() {
            node.note_other_file("the peer's identity", &cluster_config::Identity::path(&prepared.base));
            node.note_other_file("the peer's configuration", &prepared.base);
            node.note_other_file("the store with the pinset", &self.opened.path);
            let pins = NodePins {
                node,
                store: self.opened.store.clone(),
                tracker: self.consensus.tracker.clone(),
                last_copies: self.peer.last_copies.clone(),
                in_touch: self.peer.sync_status.in_touch(),
            };
            jobs.run_until_stop("node pins", OnEnd::Stop, pins.clone().job());
            let watch = self.watch.clone();
            jobs.run_until_stop(
                "node upkeep",
                OnEnd::Stop,
                upkeep_job::run(pins, self.peer.api.statuses.clone(), move || watch.doubt()),
            );
            jobs.run_until_stop("files", OnEnd::Stop, self.peer.files.clone().run());
        } else if let Some(delay) = config.ipfshttp.connect_swarms_delay {
            let swarms = IpfsPeering {
                local: prepared.identity.id(),
                ipfs: self.ipfs.clone(),
                metrics: self.board.clone(),
                rpc: self.swarm.rpc(),
                delay,
                joined: self.joined.clone(),
                interval: config.cluster.peer_watch_interval,
            };
            jobs.run_until_stop("ipfs swarms", OnEnd::Stop, swarms.run());
        }
        if let Some(migration) = self.shown_migration.clone() {
            jobs.run_until_stop("shown blocks", OnEnd::Nothing, migration.run());
        }
        jobs.run_until_stop("names", OnEnd::Stop, self.peer.naming.clone().run());
        jobs.run_until_stop("denylists", OnEnd::Stop, self.denylists.clone().watch());
        if let Some(public) = &self.public {
            public.start_jobs(self.peer.topic_rpc.clone(), jobs);
        }
        self.https.iter().for_each(|https| https.start_jobs(&self.peer, self.public_network(), jobs));
        jobs.run_until_stop("drops", OnEnd::Stop, self.drops.clone().run());
        jobs.run_until_stop("tidying", OnEnd::Stop, tidy(self.opened.store.clone()));
        let release = BlockRelease { store: self.opened.store.clone(), ipfs: self.ipfs.clone() };
        jobs.run_until_stop("block release", OnEnd::Stop, release.run());
        jobs.run_until_stop("recovery", OnEnd::Nothing, self.peer.recovery.clone().run());
        jobs.run_until_stop("backups", OnEnd::Stop, self.peer.backups.clone().run());
        let on_end = if config.cluster.follower_mode { OnEnd::Stop } else { OnEnd::Nothing };
        jobs.run_until_stop("share", on_end, self.peer.share_keeper.clone().run());
        jobs.run_until_stop("shards", OnEnd::Stop, self.peer.sharding.clone().run());
        if config.cluster.follower_mode {
            // The jobs below change the pinset or check that others trust this peer. A follower needs neither.
            return;
        }
        jobs.run_until_stop(
            "trust watch",
            OnEnd::Stop,
            self.peer.trust_watch.clone().run(config.cluster.peer_watch_interval),
        );
        jobs.run_until_stop("spot checks", OnEnd::Stop, self.peer.spot_checker.clone().run());
        let expiry = Expiry {
            store: self.opened.store.clone(),
            consensus: self.consensus.port.clone(),
            network: self.swarm.network(),
            sync_status: self.peer.sync_status.clone(),
            claim_upkeep: self.peer.claim_upkeep.clone(),
            local: prepared.identity.id(),
            interval: config.cluster.state_sync_interval,
        };
        jobs.run_until_stop("expiry", OnEnd::Stop, expiry.run());
        jobs.run_until_stop("claims", OnEnd::Stop, self.peer.claim_upkeep.clone().run());
        if config.cluster.disable_repinning {
            tracing::warn!(
                target: "planner",
                "disable_repinning is set: if a peer is lost, this peer does not have its copies replaced. Set it to \
                 false to have that done after repin_grace_period"
            );
        }
        jobs.run_until_stop("planner", OnEnd::Stop, self.peer.repairs.clone().plan());
        if config.metrics.enable_stats {
            let job = content_metrics::run(
                self.registry.clone(),
                HealthWatch::new(self.peer.repairs.clone()),
                config.monitor.check_interval,
            );
            jobs.run_until_stop("content health", OnEnd::Nothing, job);
            let job = tenant_metrics::run(
                self.registry.clone(),
                self.peer.api.clone(),
                config.monitor.check_interval,
            );
            jobs.run_until_stop("tenant usage", OnEnd::Nothing, job);
        }
    }

    /// Creates a Raft cluster or resumes this peer's membership in one, then monitors the membership.
    pub(super) async fn start_raft(
        &self,
        prepared: &Prepared,
        bootstrap: &Bootstrap,
        jobs: &Tasks,
    ) -> Result<(), DaemonError> {
        let Some(raft) = &self.consensus.raft else { return Ok(()) };
        raft_member::begin(raft, prepared, bootstrap, &*self.swarm.network(), self.earlier_cluster).await?;
        let wait =
            prepared.config.consensus.raft().map_or(Duration::ZERO, |raft| raft.wait_for_leader_timeout);
        jobs.run_until_stop("raft", OnEnd::Stop, raft_member::watch(raft.clone(), wait));
        jobs.run_until_stop(
            "raft twins",
            OnEnd::Nothing,
            raft_member::log_duplicate_ids(raft.clone(), self.swarm.network()),
        );
        jobs.run_until_stop("raft record", OnEnd::Nothing, self.recorder.clone().keep_up(raft.clone()));
        Ok(())
    }

    /// Starts joining the cluster through the `--bootstrap` peers, in the background.
    pub(super) fn start_joining(&self, bootstrap: &Bootstrap, jobs: &Tasks) {
        for address in &bootstrap.addresses {
            let peer = self.peer.clone();
            let informers = self.informers.clone();
            let join = joining::join(
                peer,
                address.clone(),
                informers,
                self.joined.clone(),
                bootstrap.join_file.clone(),
            );
            jobs.run_until_stop("join", OnEnd::Nothing, join);
        }
    }

    fn informers_worker(&self, prepared: &Prepared) -> InformersWorker {
        let parts = InformersDeps {
            board: self.board.clone(),
            broadcast: self.swarm.gossip(),
            ipfs: self.ipfs.clone(),
            watch: self.watch.clone(),
            store: self.opened.store.clone(),
            in_flight: self.in_flight.clone(),
        };
        InformersWorker::new(settings::informers(&prepared.config), parts, self.informers.clone())
    }

    /// Returns the callback to run when the IPFS daemon first responds.
    fn on_ipfs(&self) -> impl FnOnce(&IpfsId) + Send + 'static {
        let swarm = self.swarm.clone();
        let informers = self.informers.clone();
        move |id| {
            swarm.set_ready();
            informers.publish_all_now();
            tracing::info!(target: "cluster", ipfs = %id.id, "** IPFS Cluster is READY **");
            super::notify_service_manager(NotifyState::Status("the IPFS daemon answers"));
        }
    }
}

/// Runs the job that lets the store compact away deletion markers while there are no writes.
async fn tidy(store: Arc<dyn Datastore>) {
    loop {
        tokio::time::sleep(TIDY_EVERY).await;
        let store = store.clone();
        if let Ok(Err(error)) = round(tokio::task::spawn_blocking(move || store.tidy())).await {
            tracing::debug!(target: "service", %error, "cannot compact the datastore; trying again later");
        }
    }
}
