//! The `Peer` type: it makes the types that do the work, and connects them.

mod browse_api;
mod calls;
mod cluster_api;
mod membership_api;
mod repair_api;
mod tenant_view;

use crate::{
    ClaimUpkeep, Confirming, Contact, Counterparts, GoRepair, Informers, Measuring, Membership, PeerConfig,
    PeerParts, Pinning, Pruning, Repairs, Tables, Twins,
    adding::Adding,
    audit_log::AuditLog,
    claims::ClaimService,
    contact,
    file_systems::{FileSystems, LocalFiles},
    health::Health,
    inventory::Inventory,
    membership::Departure,
    naming::Naming,
    operator::{Operator, TokenUses},
    pinning::CompleteCopies,
    pinset_reader::PinsetReader,
    records::Records,
    roster::Roster,
    status::{ClusterStatus, LocalStatus},
    tenancy::Tenancy,
};
use cluster_core::{
    ports::{HeadsExchange, IpfsConnector},
    tables::stored,
};
use cluster_names::Resolver;
use std::sync::{Arc, Weak};

/// One peer. It implements the ports through which clients and other peers call it, and passes each call to one of its
/// fields. No field knows the `Peer`.
pub struct Peer {
    /// Changes the pinset.
    pub pinning: Arc<Pinning>,
    /// Joins a cluster, and adds and removes peers.
    pub membership: Arc<Membership>,
    /// Asks other peers to confirm their copies.
    pub confirming: Confirming,
    /// Repairs the pinsets of Go peers.
    pub go_repair: GoRepair,
    /// Runs the planner.
    pub repairs: Arc<Repairs>,
    /// Keeps the tables.
    pub tables: Arc<Tables>,
    /// Knows whether this peer may be behind.
    pub contact: Arc<Contact>,
    /// Notices two running peers with one identity.
    pub twins: Arc<Twins>,
    /// Finds the sizes of pins.
    pub measuring: Arc<Measuring>,
    /// Prunes the history of the pinset.
    pub pruning: Arc<Pruning>,
    /// Carries the questions of other parts of the peer.
    pub counterparts: Arc<Counterparts>,
    /// Keeps pins, claims and usage in step.
    pub claim_upkeep: Arc<ClaimUpkeep>,
    /// Publishes and follows names.
    pub naming: Naming,
    /// Keeps the file systems.
    pub files: FileSystems,
    claims: Arc<ClaimService>,
    operator: Operator,
    tenancy: Tenancy,
    adding: Adding,
    status: Arc<ClusterStatus>,
    local_status: Arc<LocalStatus>,
    health: Health,
    pinset: Arc<PinsetReader>,
    ipfs: Arc<dyn IpfsConnector>,
    names: Option<Resolver>,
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
    pub fn new(config: PeerConfig, parts: PeerParts) -> Arc<Self> {
        Arc::new_cyclic(|itself| Self::assemble(config, parts, itself.clone()))
    }

    fn assemble(config: PeerConfig, parts: PeerParts, itself: Weak<Self>) -> Self {
        let roster = Arc::new(Roster::new(&config, &parts, itself));
        // The first request may come before the job of the tables has run, and its token must work.
        if let Ok(rows) = parts.store.snapshot().and_then(|view| stored::small_tables(&*view)) {
            roster.set_rows(rows);
        }
        let pinset = Arc::new(PinsetReader::new(&parts));
        let local_status = Arc::new(LocalStatus::new(&config, &parts));
        let status = Arc::new(ClusterStatus {
            roster: roster.clone(),
            pinset: pinset.clone(),
            local: local_status.clone(),
            scratch: config.scratch.clone(),
        });
        let confirming = Confirming { roster: roster.clone(), watch: parts.watch.clone() };
        // From the first ping on, so that nobody takes this peer for an older release.
        parts.informers.report(|report| {
            report.announce_capabilities();
            (report.is_behind, report.follower) = (true, config.follower);
        });
        let tables = Arc::new(Tables {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: parts.consensus.clone(),
            informers: parts.informers.clone(),
            watch: parts.watch.clone(),
            trust: parts.trust.clone(),
            network: parts.network.clone(),
            metrics: parts.metrics.clone(),
            key: parts.key,
            tombstone_age: config.tombstone_age,
            state: Default::default(),
        });
        let pinning = Arc::new(Pinning {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: parts.consensus.clone(),
            metrics: parts.metrics.clone(),
            replication: config.replication,
            allocate_by: config.allocate_by,
            copies: CompleteCopies::new(roster.clone(), confirming.clone()),
            hand_overs: Default::default(),
            typical_size: Default::default(),
            arrivals: Default::default(),
            audit: AuditLog::new(&config.operator.audit_folder),
            reservations: Default::default(),
        });
        let claims = Arc::new(ClaimService {
            roster: roster.clone(),
            pinset: pinset.clone(),
            pinning: pinning.clone(),
            tables: tables.clone(),
            status: status.clone(),
        });
        let contact = Arc::new(Contact {
            config: config.contact,
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: parts.consensus.clone(),
            network: parts.network.clone(),
            tables: tables.clone(),
            informers: parts.informers.clone(),
            state: contact::State::new(&config.contact),
        });
        let departure = Arc::new(Departure {
            roster: roster.clone(),
            pinset: pinset.clone(),
            pinning: pinning.clone(),
            status: status.clone(),
            contact: contact.clone(),
            confirming: confirming.clone(),
        });
        let inventory = Arc::new(Inventory {
            files: Arc::new(LocalFiles::new(parts.ipfs.clone())),
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: parts.consensus.clone(),
            ipfs: parts.ipfs.clone(),
            others: parts.others.clone(),
            tracker: parts.tracker.clone(),
            reservations: pinning.reservations.clone(),
            work: Default::default(),
        });
        let twins = Arc::new(Twins::new(roster.clone(), config.ping_interval));
        let pruning = Arc::new(Pruning {
            roster: roster.clone(),
            pinset: pinset.clone(),
            consensus: parts.consensus.clone(),
        });
        let counterparts = Arc::new(Counterparts {
            roster: roster.clone(),
            trust: parts.trust.clone(),
            has_secret: config.operator.secret.is_some(),
            answerers: Default::default(),
        });
        let tenancy = Tenancy {
            claims: claims.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),

            tables: tables.clone(),
            contact: contact.clone(),
            limits: Default::default(),
        };
        let claim_upkeep = Arc::new(ClaimUpkeep {
            roster: roster.clone(),
            pinset: pinset.clone(),
            claims: claims.clone(),
            tables: tables.clone(),
            contact: contact.clone(),
            ipfs: parts.ipfs.clone(),
            others: parts.others.clone(),
            in_flight: parts.in_flight.clone(),
            work: Default::default(),
        });
        let records = Arc::new(Records {
            roster: roster.clone(),
            pinset: pinset.clone(),
            tables: tables.clone(),
            resolver: parts.names.resolver.clone(),
            routing: parts.names.routing,
            announced: Default::default(),
            outbox: Default::default(),
        });
        records.resolver.join(Arc::downgrade(&records) as _);
        let adding = Adding {
            claims: claims.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            pinning: pinning.clone(),
        };
        let naming = Naming {
            claims: claims.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            pinning: pinning.clone(),
            tables: tables.clone(),
            contact: contact.clone(),
            records: records.clone(),
            adding: adding.clone(),
            ipfs: parts.ipfs.clone(),
            others: parts.others.clone(),
            counterparts: counterparts.clone(),
            state: Default::default(),
        };
        let files = FileSystems {
            claims: claims.clone(),
            contact: contact.clone(),
            others: parts.others.clone(),
            local: inventory.files.clone(),
        };
        let operator = Operator {
            claims: claims.clone(),
            files: files.clone(),
            records,
            token_uses: TokenUses::open(&config.operator.audit_folder),
            counterparts: counterparts.clone(),
            contact: contact.clone(),
            pruning: pruning.clone(),
            inventory,
            twins: twins.clone(),
            config: config.operator,
            roster: roster.clone(),
            pinset: pinset.clone(),
            pinning: pinning.clone(),
            tables: tables.clone(),
            trust: parts.trust.clone(),
            network: parts.network.clone(),
            ipfs: parts.ipfs.clone(),
            others: parts.others,
        };
        let repairs = Arc::new(Repairs {
            config: config.planner.clone(),
            roster: roster.clone(),
            pinset: pinset.clone(),
            pinning: pinning.clone(),
            status: status.clone(),
            tables: tables.clone(),
            departure: departure.clone(),
            files: files.clone(),
            contact: contact.clone(),
            twins: twins.clone(),
            members: parts.members.clone(),
            confirming: confirming.clone(),
            metrics: parts.metrics.clone(),
            informers: parts.informers.clone(),
            progress: Default::default(),
        });
        let (store, tracker) = (parts.store, parts.tracker);
        let measuring =
            Arc::new(Measuring { store, ipfs: parts.ipfs.clone(), tracker, wanted: Default::default() });
        let membership = Arc::new(Membership {
            roster: roster.clone(),
            pinning: pinning.clone(),
            departure,
            files: files.clone(),
            contact: contact.clone(),
            tables: tables.clone(),
            members: parts.members,
            trust: parts.trust,
            network: parts.network.clone(),
            metrics: parts.metrics.clone(),
            repinning: config.planner.heals,
            ping_interval: config.ping_interval,
        });
        let health = Health {
            roster: roster.clone(),
            consensus: parts.consensus.clone(),
            network: parts.network,
            metrics: parts.metrics,
            ipfs: parts.ipfs.clone(),
            watch: parts.watch,
            informers: parts.informers.clone(),
            contact: contact.clone(),
            peername: config.peername,
            version: config.version,
        };
        let go_repair =
            GoRepair { roster, pinset: pinset.clone(), consensus: parts.consensus, scratch: config.scratch };
        let names = parts.names.resolves_paths.then_some(parts.names.resolver);
        let PeerParts { ipfs, informers, heads, .. } = parts;
        Self {
            pinning,
            membership,
            confirming,
            go_repair,
            repairs,
            tables,
            contact,
            twins,
            measuring,
            pruning,
            counterparts,
            claim_upkeep,
            naming,
            files,
            claims,
            operator,
            tenancy,
            adding,
            status,
            local_status,
            health,
            pinset,
            ipfs,
            names,
            informers,
            heads,
        }
    }
}
