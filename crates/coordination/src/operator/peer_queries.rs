//! Answers the questions of other peers (internals/wire-protocol.md#questions).

use super::{invitations::InvitationService, secrets::SecretService, tokens::TokenService};
use crate::{
    DuplicateIdDetector, OperatorConfig, PeerQuery, PeerSettings, PinService, Recovery, ShareKeeper,
    SyncStatus, Tables, TopicRpc,
    membership::inventory::Inventory,
    pinset_reader::pages::PINS_PER_CALL,
    publishing::{names::NameService, records::RecordService},
    roster::{Roster, call_failed, peer_query::UNKNOWN_QUERY},
    upload::receiver::UploadReceiver,
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::{audit_api::AuditQuery, rpc::CallError},
    trust::Trust,
};
use cluster_runtime::{blocking, now};
use std::{collections::BTreeSet, sync::Arc};

pub(crate) struct QueryHandler {
    pub(crate) config: OperatorConfig,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) inventory: Arc<Inventory>,
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) names: NameService,
    pub(crate) records: Arc<RecordService>,
    pub(crate) topic_rpc: Arc<TopicRpc>,
    pub(crate) duplicate_ids: Arc<DuplicateIdDetector>,
    pub(crate) share_keeper: Arc<ShareKeeper>,
    pub(crate) invitations: Arc<InvitationService>,
    pub(crate) tokens: Arc<TokenService>,
    pub(crate) secrets: Arc<SecretService>,
    pub(crate) uploads: Arc<UploadReceiver>,
}

impl QueryHandler {
    pub(crate) async fn answer(&self, from: PeerId, question: &[u8]) -> Result<Vec<u8>, CallError> {
        let question: PeerQuery = serde_json::from_slice(question).map_err(|_| call_failed(UNKNOWN_QUERY))?;
        if question.needs_trust() && !self.roster.is_trusted(&from) {
            return Err(CallError::Refused { method: "Cluster.Ask" });
        }
        let answer = match question {
            PeerQuery::Settings => serde_json::to_vec(&self.settings()),
            PeerQuery::Redeem { pass, peer } => {
                self.invitations
                    .redeem(&pass, peer.parse().map_err(call_failed)?)
                    .await
                    .map_err(call_failed)?;
                let mut welcome = serde_json::json!(self.settings());
                // Without a secret, anybody could ask a peer with Raft.
                if let Some(users) = self.config.users.as_ref().filter(|_| self.config.keyring.is_some()) {
                    let field = if self.config.has_console { "console_users" } else { "users" };
                    welcome[field] = String::from_utf8_lossy(&users.0).into();
                }
                serde_json::to_vec(&welcome)
            }
            PeerQuery::Tables(question) => {
                serde_json::to_vec(&Box::pin(self.tables.answer(&from, &question, None)).await?)
            }
            PeerQuery::TablesAfter { heads, query } => {
                serde_json::to_vec(&Box::pin(self.tables.answer(&from, &query, Some(&heads))).await?)
            }
            PeerQuery::Counterpart { topic, question } => {
                serde_json::to_vec(&self.topic_rpc.answer(&from, &topic, question).await?)
            }
            PeerQuery::Awaited => serde_json::to_vec(&Box::pin(self.sync_status.awaited()).await),
            PeerQuery::Routes => {
                let writers = Box::pin(self.sync_status.writers()).await.into_keys();
                let peers = BTreeSet::from_iter(writers.chain(self.roster.own_members()));
                serde_json::to_vec(&Vec::from_iter(peers.iter().map(|peer| self.roster.route_to(peer))))
            }
            PeerQuery::Farewell { process, familiar_writers } => {
                self.sync_status.on_farewell(from, process, &familiar_writers);
                serde_json::to_vec(&())
            }
            PeerQuery::Hello { process } => serde_json::to_vec(&self.duplicate_ids.on_hello(from, process)),
            // Followers see every removal anyway.
            PeerQuery::Lineages(mut cids) => {
                cids.truncate(PINS_PER_CALL);
                serde_json::to_vec(&self.inventory.lineages_of_removed(cids).await.map_err(call_failed)?)
            }
            PeerQuery::Removed { since, mut cids } => {
                cids.truncate(PINS_PER_CALL);
                serde_json::to_vec(
                    &self.inventory.removed(UnixMillis(since), cids).await.map_err(call_failed)?,
                )
            }
            PeerQuery::Secret(wanted) => serde_json::to_vec(&self.secrets.give(&from, wanted)?.as_deref()),
            PeerQuery::SecretInUse => serde_json::to_vec(
                &self.config.keyring.as_ref().map(|keyring| keyring.current().fingerprint()),
            ),
            PeerQuery::Probe(peer) => {
                serde_json::to_vec(&self.roster.calls(peer.parse().map_err(call_failed)?).id().await.is_ok())
            }
            PeerQuery::FindRecord(key) => {
                serde_json::to_vec(&self.records.find_here(key.parse().map_err(call_failed)?).await)
            }
            PeerQuery::AnnounceRecord(key) => {
                // It goes on if the caller stops waiting.
                let announcing = cluster_runtime::spawn(
                    self.records.clone().announce_here(key.parse().map_err(call_failed)?),
                );
                serde_json::to_vec(&announcing.await.map_err(call_failed)?.err())
            }
            PeerQuery::NameStored(turn) => serde_json::to_vec(&self.names.until_stored(turn).await),
            PeerQuery::KeepRecord { key, record } => {
                serde_json::to_vec(&Box::pin(self.records.keep_here(&key, &record)).await?)
            }
            PeerQuery::Share => {
                serde_json::to_vec(&Box::pin(self.share_keeper.report()).await.map_err(call_failed)?)
            }
            PeerQuery::Sizes(cids) => {
                serde_json::to_vec(&Box::pin(self.share_keeper.sizes_of(&cids)).await.map_err(call_failed)?)
            }
            PeerQuery::Token(hash) => {
                // A follower knows no tenants, so it could not keep one to its own pins.
                let found = self.tokens.find(&hash).filter(|(_, grant)| grant.tenant.is_none());
                serde_json::to_vec(
                    &found.map(|(name, grant)| (name, cluster_core::tables::Row::encode(&grant))),
                )
            }
            PeerQuery::Upload(query) => serde_json::to_vec(&Box::pin(self.uploads.answer(query)).await?),
            PeerQuery::TokenUses => serde_json::to_vec(&self.tokens.uses.all()),
            PeerQuery::Inventory(query) if self.config.is_volunteer && from != self.roster.local => {
                serde_json::to_vec(
                    &Box::pin(self.inventory.answer_about_share(query)).await.map_err(call_failed)?,
                )
            }
            PeerQuery::Inventory(query) => {
                serde_json::to_vec(&Box::pin(self.inventory.answer(query)).await.map_err(call_failed)?)
            }
            // As with a collection, nobody else decides about a follower's disk.
            PeerQuery::DiscardUnclaimed if self.roster.is_follower && from != self.roster.local => {
                return Err(CallError::Refused { method: "Cluster.Ask" });
            }
            PeerQuery::DiscardUnclaimed => {
                let discarding = self.inventory.discard_unclaimed(self.sync_status.clone());
                serde_json::to_vec(&Box::pin(discarding).await.map_err(call_failed)?)
            }
            PeerQuery::Audit(mut query) => {
                query.limit = query.limit.min(AuditQuery::MAX_LIMIT);
                let pin_service = self.pin_service.clone();
                let read = blocking(move || pin_service.audit.read(&query)).await.map_err(call_failed)?;
                serde_json::to_vec(&read.map_err(call_failed)?)
            }
        };
        answer.map_err(call_failed)
    }

    pub(super) fn settings(&self) -> PeerSettings {
        let trusted = match self.tables.trust.effective() {
            Trust::Everyone => None,
            Trust::Only(peers) => Some(peers.iter().map(ToString::to_string).collect()),
        };
        let duplicate_ids = self.duplicate_ids.list().iter().map(ToString::to_string).collect();
        let factors = self.roster.default_replication();
        PeerSettings {
            replication: (factors.min, factors.max),
            is_replication_shared: self.roster.settings.borrow().replication.is_some(),
            trusted,
            removed: self.tables.trust.forgotten().iter().map(ToString::to_string).collect(),
            last_relays: self.roster.last_relays(),
            is_in_touch: self.tables.trust.is_in_touch(),
            familiar_writers: self.sync_status.familiar_writers().iter().map(ToString::to_string).collect(),
            missed_writers: self.sync_status.missed_writers().iter().map(ToString::to_string).collect(),
            too_old_writers: self
                .roster
                .describe_writers_older_than(cluster_core::release::Release::PREVIOUS),
            stopped_writers: self.sync_status.stopped_writers().iter().map(ToString::to_string).collect(),
            has_unsaved_trust: !self.tables.trust.is_saved(),
            time: now().0,
            followers: self.roster.running().iter().filter(|peer| !self.roster.is_writer(peer)).count(),
            collaborative: self.roster.is_collaborative(),
            has_lost_state: self.recovery.has_lost_state(),
            store_failing: self.inventory.tracker.is_failing(),
            raft_outage: self.sync_status.consensus.raft_health().and_then(|health| health.outage),
            process: self.duplicate_ids.process,
            duplicate_ids,
            ..self.config.settings.clone()
        }
    }
}
