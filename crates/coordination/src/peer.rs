//! The `Peer` type: it makes the types that do the work, and connects them.

mod calls;

use crate::{
    ClaimReconciler, CopyConfirmer, DuplicateIdDetector, GoRepair, HistoryPruner, Informers, Membership,
    PeerConfig, PeerDeps, PinService, Recovery, RepairService, SecretService, Sharding, SizeCollector,
    SyncStatus, Tables, TopicRpc, TrustWatch,
    followers::{Sampler, ShareKeeper, SpotChecker},
    membership::{
        Decommission,
        health::Health,
        inventory::{Inventory, LastCopyFinder},
    },
    operator::{
        audit::AuditService, backup::BackupService, content::ContentService, disks::DiskService,
        endpoints::Endpoints, followers::FollowerService, invitations::InvitationService,
        peer_queries::QueryHandler, policies::PolicyService, restore::RestoreService,
        settings::SettingsService, takedowns::TakedownService, tokens::TokenService,
    },
    ownership::{
        claims::ClaimService,
        mfs::{LocalFiles, MfsService},
        tenants::TenantService,
    },
    pins::{audit_log::AuditLog, requests::PinRequests, service::CompleteCopies},
    pinset_reader::PinsetReader,
    publishing::{names::NameService, records::RecordService},
    roster::Roster,
    sharding::{PinsWithRoots, RestoresWithRoots, WithRoots},
    status::{ClusterStatus, LocalStatus},
    sync,
    upload::UploadService,
};
use cluster_core::{
    ports::{ClusterApi, HeadsExchange, IpfsConnector, cluster_api::OptionalPorts},
    tables::stored,
};
use std::sync::{Arc, Weak};

/// One peer: its services, and the port through which other peers call it. No service knows the `Peer`.
pub struct Peer {
    /// The ports through which clients call the services.
    pub api: Arc<ClusterApi>,
    /// Changes the pinset.
    pub pin_service: Arc<PinService>,
    /// Joins a cluster, and adds and removes peers.
    pub membership: Arc<Membership>,
    /// Asks other peers to confirm their copies.
    pub confirmer: CopyConfirmer,
    /// Repairs the pinsets of Go peers.
    pub go_repair: GoRepair,
    /// Adopts the backups that other writers take.
    pub backups: Arc<BackupService>,
    /// Runs the planner.
    pub repairs: Arc<RepairService>,
    /// Keeps the tables.
    pub tables: Arc<Tables>,
    /// Knows whether this peer may be behind.
    pub sync_status: Arc<SyncStatus>,
    /// Brings a new store in line with the cluster and the IPFS daemon.
    pub recovery: Arc<Recovery>,
    /// Finds the content that no garbage collection may take.
    pub last_copies: Arc<dyn cluster_core::ports::LastCopies>,
    /// Notices two running peers with one identity.
    pub duplicate_ids: Arc<DuplicateIdDetector>,
    /// Finds the sizes of pins.
    pub measuring: Arc<SizeCollector>,
    /// Prunes the history of the pinset.
    pub pruning: Arc<HistoryPruner>,
    /// Carries the questions of other parts of the peer.
    pub topic_rpc: Arc<TopicRpc>,
    /// Keeps pins, claims and usage in step.
    pub claim_upkeep: Arc<ClaimReconciler>,
    /// Keeps the records of sharded roots.
    pub sharding: Arc<Sharding>,
    /// Publishes and follows names.
    pub naming: NameService,
    /// Keeps the file systems.
    pub files: MfsService,
    /// Chooses a follower's share.
    pub share_keeper: Arc<ShareKeeper>,
    /// Checks the followers.
    pub spot_checker: Arc<SpotChecker>,
    /// Follows the rotations of the secret.
    pub secrets: Arc<SecretService>,
    /// Knows the settings for all peers.
    pub settings: Arc<SettingsService>,
    /// Finds out whether the others trust this peer.
    pub trust_watch: Arc<TrustWatch>,
    queries: Arc<QueryHandler>,
    local_status: Arc<LocalStatus>,
    health: Arc<Health>,
    ipfs: Arc<dyn IpfsConnector>,
    informers: Informers,
    heads: Arc<dyn HeadsExchange>,
}

impl std::fmt::Debug for Peer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Peer").field("peername", &self.health.peername).finish_non_exhaustive()
    }
}

impl Peer {
    /// Makes a peer.
    pub fn new(config: PeerConfig, deps: PeerDeps) -> Arc<Self> {
        Arc::new_cyclic(|itself| Self::assemble(config, deps, itself.clone()))
    }

    fn assemble(config: PeerConfig, deps: PeerDeps, itself: Weak<Self>) -> Self {
        let roster = Arc::new(Roster::new(&config, &deps, itself));
        // The first request may come before the job of the tables has run, and its token must work.
        if let Ok(rows) = deps.store.snapshot().and_then(|view| stored::small_tables(&*view)) {
            roster.set_rows(rows);
        }
        let pinset = Arc::new(PinsetReader::new(&deps));
        let local_status = Arc::new(LocalStatus::new(&config, &deps));
        let status = Arc::new(ClusterStatus {
            roster: roster.clone(),
            pinset: pinset.clone(),
            local: local_status.clone(),
            scratch: config.scratch.clone(),
        });
        let confirmer = CopyConfirmer {
            roster: roster.clone(),
            watch: deps.watch.clone(),
            pinset: pinset.clone(),
            departures: Arc::default(),
        };
        let process = cluster_runtime::random();
        // From the first ping on, so that nobody takes this peer for an older release.
        deps.informers.report(|report| {
            report.release = cluster_core::release::Release::CURRENT;
            report.is_behind = true;
            report.follower = config.follower;
            report.has_trust_list = deps.trust.has_list();
            report.process = process;
            report.share = config.storage_limit.map(|_| 0);
        });
        config.storage_limit.inspect(|limit| deps.informers.budget.set(*limit, false));
        let tables = Arc::new(Tables {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: deps.consensus.clone(),
            informers: deps.informers.clone(),
            watch: deps.watch.clone(),
            tracker: deps.tracker.clone(),
            trust: deps.trust.clone(),
            network: deps.network.clone(),
            metrics: deps.metrics.clone(),
            key: deps.key,
            tombstone_age: config.tombstone_age,
            state: Default::default(),
        });
        let pin_service = Arc::new(PinService {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: deps.consensus.clone(),
            metrics: deps.metrics.clone(),
            copies: CompleteCopies::new(roster.clone(), confirmer.clone()),
            hand_overs: Default::default(),
            batches: config.sync.batches,
            typical_size: Default::default(),
            arrivals: Default::default(),
            audit: AuditLog::new(&config.operator.audit_folder),
            reservations: Default::default(),
        });
        let claims = Arc::new(ClaimService {
            roster: roster.clone(),
            pinset: pinset.clone(),
            pin_service: pin_service.clone(),
            tables: tables.clone(),
            status: status.clone(),
            ipfs: deps.ipfs.clone(),
        });
        let sync_status = Arc::new(SyncStatus {
            config: config.sync,
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: deps.consensus.clone(),
            network: deps.network.clone(),
            tables: tables.clone(),
            informers: deps.informers.clone(),
            keyring: config.operator.keyring.clone(),
            state: sync::status::State::new(&config.sync),
        });
        let sharding = Arc::new(Sharding {
            roster: roster.clone(),
            pinset: pinset.clone(),
            claims: claims.clone(),
            tables: tables.clone(),
            status: status.clone(),
            sync_status: sync_status.clone(),
            content: deps.content.clone(),
            ipfs: deps.ipfs.clone(),
            local: Default::default(),
        });
        let decommission = Arc::new(Decommission {
            roster: roster.clone(),
            pinset: pinset.clone(),
            pin_service: pin_service.clone(),
            status: status.clone(),
            sync_status: sync_status.clone(),
            confirmer: confirmer.clone(),
        });
        let inventory = Arc::new(Inventory {
            files: Arc::new(LocalFiles::new(deps.ipfs.clone())),
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: deps.consensus.clone(),
            ipfs: deps.ipfs.clone(),
            content: deps.content.clone(),
            tracker: deps.tracker.clone(),
            reservations: pin_service.reservations.clone(),
            informers: deps.informers.clone(),
            work: Default::default(),
        });
        let last_copies =
            Arc::new(LastCopyFinder { inventory: inventory.clone(), confirmer: confirmer.clone() });
        let recovery = Arc::new(Recovery::new(inventory.clone(), sync_status.clone()));
        let duplicate_ids = Arc::new(DuplicateIdDetector::new(roster.clone(), config.ping_interval, process));
        let pruning = Arc::new(HistoryPruner {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: deps.consensus.clone(),
        });
        let topic_rpc = Arc::new(TopicRpc {
            roster: roster.clone(),
            trust: deps.trust.clone(),
            has_secret: config.operator.keyring.is_some(),
            answerers: Default::default(),
        });
        let claim_upkeep = Arc::new(ClaimReconciler {
            roster: roster.clone(),
            pinset: pinset.clone(),
            claims: claims.clone(),
            tables: tables.clone(),
            sync_status: sync_status.clone(),
            content: deps.content.clone(),
            in_flight: deps.in_flight.clone(),
            work: Default::default(),
        });
        let records = Arc::new(RecordService {
            roster: roster.clone(),
            pinset: pinset.clone(),
            tables: tables.clone(),
            resolver: deps.names.resolver.clone(),
            routing: deps.names.routing,
            announced: Default::default(),
            outbox: Default::default(),
        });
        records.resolver.join(Arc::downgrade(&records) as _);
        let adding = UploadService {
            offers: Arc::default(),
            scratch: config.scratch.clone(),
            sharding: sharding.clone(),
            content: deps.content.clone(),
            claims: claims.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            pin_service: pin_service.clone(),
        };
        let naming = NameService {
            claims: claims.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            pin_service: pin_service.clone(),
            tables: tables.clone(),
            sync_status: sync_status.clone(),
            records: records.clone(),
            adding: adding.clone(),
            ipfs: deps.ipfs.clone(),
            content: deps.content.clone(),
            topic_rpc: topic_rpc.clone(),
            state: Default::default(),
        };
        let tenancy = TenantService {
            claims: claims.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            tables: tables.clone(),
            sync_status: sync_status.clone(),
            sharding: sharding.clone(),
            names: naming.clone(),
            limits: Default::default(),
        };
        let files = MfsService {
            claims: claims.clone(),
            sync_status: sync_status.clone(),
            content: deps.content.clone(),
            local: inventory.files.clone(),
        };
        let measuring = Arc::new(SizeCollector {
            store: deps.store,
            ipfs: deps.ipfs.clone(),
            tracker: deps.tracker.clone(),
            wanted: Default::default(),
        });
        let share_keeper = Arc::new(ShareKeeper {
            limit: config.storage_limit,
            roster: roster.clone(),
            pinset: pinset.clone(),
            tracker: deps.tracker,
            ipfs: deps.ipfs.clone(),
            network: deps.network.clone(),
            metrics: deps.metrics.clone(),
            informers: deps.informers.clone(),
            measuring: measuring.clone(),
            sampler: Sampler::new(pinset.clone()),
            sharding: sharding.clone(),
            trusted_heard: Default::default(),
        });
        let spot_checker = Arc::new(SpotChecker {
            roster: roster.clone(),
            pinset: pinset.clone(),
            metrics: deps.metrics.clone(),
            content: deps.content.clone(),
            sampler: share_keeper.sampler.clone(),
            interval: 2 * config.ping_interval,
            followers: Default::default(),
        });
        let disks = DiskService(topic_rpc.clone());
        let tokens = Arc::new(TokenService::new(tables.clone(), sync_status.clone(), &config.operator));
        let invitations = Arc::new(InvitationService {
            keyring: config.operator.keyring.clone(),
            roster: roster.clone(),
            tables: tables.clone(),
            network: deps.network.clone(),
            sync_status: sync_status.clone(),
            own_passes: Default::default(),
        });
        let secrets = Arc::new(SecretService {
            roster: roster.clone(),
            tables: tables.clone(),
            invitations: invitations.clone(),
            sync_status: sync_status.clone(),
        });
        let opening = Arc::new(crate::operator::opening::Opening {
            roster: roster.clone(),
            tables: tables.clone(),
            invitations: invitations.clone(),
            secrets: secrets.clone(),
        });
        let trust_watch = Arc::new(TrustWatch { roster: roster.clone(), tables: tables.clone() });
        let queries = Arc::new(QueryHandler {
            uploads: Arc::new(crate::upload::receiver::UploadReceiver {
                roster: roster.clone(),
                pinset: pinset.clone(),
                ipfs: deps.ipfs.clone(),
                informers: deps.informers.clone(),
                arriving: Arc::downgrade(&inventory.work.uploads),
                jobs: Default::default(),
            }),
            config: config.operator.clone(),
            roster: roster.clone(),
            pin_service: pin_service.clone(),
            tables: tables.clone(),
            sync_status: sync_status.clone(),
            inventory: inventory.clone(),
            recovery: recovery.clone(),
            names: naming.clone(),
            records,
            topic_rpc: topic_rpc.clone(),
            duplicate_ids: duplicate_ids.clone(),
            share_keeper: share_keeper.clone(),
            invitations: invitations.clone(),
            tokens: tokens.clone(),
            secrets: secrets.clone(),
        });
        let repairs = Arc::new(RepairService {
            config: config.planner.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            pin_service: pin_service.clone(),
            status: status.clone(),
            tables: tables.clone(),
            decommission: decommission.clone(),
            sharding: sharding.clone(),
            files: files.clone(),
            naming: naming.clone(),
            disks: disks.clone(),
            sync_status: sync_status.clone(),
            duplicate_ids: duplicate_ids.clone(),
            members: deps.members.clone(),
            confirmer: confirmer.clone(),
            informers: deps.informers.clone(),
            progress: Default::default(),
        });
        let membership = Arc::new(Membership {
            roster: roster.clone(),
            pin_service: pin_service.clone(),
            decommission,
            files: files.clone(),
            sync_status: sync_status.clone(),
            tables: tables.clone(),
            members: deps.members,
            trust: deps.trust,
            network: deps.network.clone(),
            metrics: deps.metrics.clone(),
            repinning: config.planner.heals,
            ping_interval: config.ping_interval,
        });
        let backups = Arc::new(BackupService {
            keyring: config.operator.keyring.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            tables: tables.clone(),
            sync_status: sync_status.clone(),
            recovery: recovery.clone(),
            files: files.clone(),
            backup_taken: inventory.work.backup_taken.clone(),
        });
        let health = Arc::new(Health {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: deps.consensus.clone(),
            network: deps.network.clone(),
            metrics: deps.metrics,
            ipfs: deps.ipfs.clone(),
            watch: deps.watch,
            informers: deps.informers.clone(),
            sync_status: sync_status.clone(),
            inventory,
            last_copies: last_copies.clone(),
            peername: config.peername,
            version: config.version,
        });
        let settings = Arc::new(SettingsService { roster: roster.clone(), tables: tables.clone() });
        let names = deps.names.resolves_paths.then_some(deps.names.resolver);
        let whole =
            PinRequests { claims: claims.clone(), naming: naming.clone(), ipfs: deps.ipfs.clone(), names };
        let pins = Arc::new(PinsWithRoots { sharding: sharding.clone(), whole: Arc::new(whole) });
        let restores = Arc::new(RestoreService {
            roster: roster.clone(),
            pinset: pinset.clone(),
            claims: claims.clone(),
            sync_status: sync_status.clone(),
            disks: disks.clone(),
        });
        let optional = OptionalPorts {
            audit: Some(Arc::new(AuditService {
                roster: roster.clone(),
                pinset: pinset.clone(),
                pin_service: pin_service.clone(),
            })),
            backups: Some(backups.clone()),
            content: Some(Arc::new(ContentService {
                content: deps.content,
                ipfs: deps.ipfs.clone(),
                denied: roster.takedowns.clone(),
            })),
            disks: Some(Arc::new(disks)),
            endpoints: Some(Arc::new(Endpoints { config: config.operator, ipfs: deps.ipfs.clone() })),
            files: Some(Arc::new(files.clone())),
            followers: Some(Arc::new(FollowerService {
                opening: opening.clone(),
                queries: queries.clone(),
                pinset: pinset.clone(),
                network: deps.network,
                spot_checker: spot_checker.clone(),
            })),
            health: Some(health.clone()),
            history: Some(pruning.clone()),
            invitations: Some(opening),
            membership: Some(membership.clone()),
            names: Some(Arc::new(naming.clone())),
            own_claims: None,
            placement: Some(Arc::new(PolicyService {
                roster: roster.clone(),
                tables: tables.clone(),
                claims: claims.clone(),
                repairs: repairs.clone(),
                pins: pins.clone(),
            })),
            repairs: Some(repairs.clone()),
            restores: Some(Arc::new(RestoresWithRoots { sharding: sharding.clone(), whole: restores })),
            secrets: Some(secrets.clone()),
            settings: Some(settings.clone()),
            shards: Some(pins.clone()),
            takedowns: Some(Arc::new(TakedownService {
                roster: roster.clone(),
                tables: tables.clone(),
                pin_service: pin_service.clone(),
            })),
            tenants: Some(Arc::new(tenancy)),
            tokens: Some(tokens),
        };
        let listings = Arc::new(WithRoots(sharding.clone()));
        let api = Arc::new(ClusterApi {
            consistency: pinset.clone(),
            peers: health.clone(),
            pins,
            pinset: listings.clone(),
            statuses: listings,
            uploads: Arc::new(adding),
            optional,
        });
        let go_repair = GoRepair { roster, pinset, consensus: deps.consensus, scratch: config.scratch };
        let PeerDeps { ipfs, informers, heads, .. } = deps;
        Self {
            api,
            pin_service,
            membership,
            confirmer,
            go_repair,
            backups,
            repairs,
            tables,
            sync_status,
            recovery,
            last_copies,
            duplicate_ids,
            measuring,
            pruning,
            topic_rpc,
            claim_upkeep,
            sharding,
            naming,
            files,
            share_keeper,
            spot_checker,
            secrets,
            settings,
            trust_watch,
            queries,
            local_status,
            health,
            ipfs,
            informers,
            heads,
        }
    }
}
