//! Answers the questions of other peers (reference/wire-protocol.md#questions).

use super::Operator;
use crate::{
    PeerQuery, PeerSettings,
    pinset_reader::pages::PINS_PER_CALL,
    roster::{call_failed, peer_query::UNKNOWN_QUERY},
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::{
        cluster_api::ApiError,
        operator_api::{AuditEntry, AuditQuery, AuditTrail},
        rpc::CallError,
    },
    tables::Tenants,
    trust::Trust,
};
use cluster_runtime::{blocking, now};
use futures_util::{StreamExt, stream};
use std::cmp::Reverse;

/// How many peers are asked for their audit logs at once.
const ASKED_AT_ONCE: usize = 32;

impl Operator {
    pub(crate) async fn answer(&self, from: PeerId, question: &[u8]) -> Result<Vec<u8>, CallError> {
        let answer = match serde_json::from_slice(question).map_err(|_| call_failed(UNKNOWN_QUERY))? {
            PeerQuery::Settings => serde_json::to_vec(&self.settings()),
            PeerQuery::Redeem { pass, peer } => {
                self.redeem(&pass, peer.parse().map_err(call_failed)?).await.map_err(call_failed)?;
                let mut welcome = serde_json::json!(self.settings());
                // Without a secret, anybody could ask a peer with Raft.
                if let Some(users) =
                    self.config.console_users.as_ref().filter(|_| self.config.secret.is_some())
                {
                    welcome["console_users"] = String::from_utf8_lossy(&users.0).into();
                }
                serde_json::to_vec(&welcome)
            }
            PeerQuery::Tables(question) => {
                serde_json::to_vec(&Box::pin(self.tables.answer(&from, &question)).await?)
            }
            PeerQuery::Counterpart { topic, question } => {
                serde_json::to_vec(&self.topic_rpc.answer(&from, &topic, question).await?)
            }
            PeerQuery::Awaited => serde_json::to_vec(&Box::pin(self.sync_status.awaited()).await),
            PeerQuery::Hello { process } => serde_json::to_vec(&self.duplicate_ids.on_hello(from, process)),
            // Followers see every removal anyway.
            PeerQuery::Removed { since, mut cids } => {
                cids.truncate(PINS_PER_CALL);
                serde_json::to_vec(
                    &self.inventory.removed(UnixMillis(since), cids).await.map_err(call_failed)?,
                )
            }
            PeerQuery::Audit(_)
            | PeerQuery::Inventory(_)
            | PeerQuery::Share
            | PeerQuery::TokenUses
            | PeerQuery::FindRecord(_)
            | PeerQuery::AnnounceRecord(_)
                if !self.roster.is_trusted(&from) =>
            {
                return Err(CallError::Refused { method: "Cluster.Ask" });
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
                let found = super::tokens::find(&self.tables, &self.token_uses, &hash)
                    .filter(|(_, grant)| grant.tenant.is_none());
                serde_json::to_vec(
                    &found.map(|(name, grant)| (name, cluster_core::tables::Row::encode(&grant))),
                )
            }
            PeerQuery::TokenUses => serde_json::to_vec(&self.token_uses.all()),
            PeerQuery::Inventory(query) => {
                serde_json::to_vec(&Box::pin(self.inventory.answer(query)).await.map_err(call_failed)?)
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
        let trusted = match self.trust.effective() {
            Trust::Everyone => None,
            Trust::Only(peers) => Some(peers.iter().map(ToString::to_string).collect()),
        };
        let duplicate_ids = self.duplicate_ids.list().iter().map(ToString::to_string).collect();
        PeerSettings {
            trusted,
            time: now().0,
            followers: self.roster.heard().iter().filter(|peer| !self.roster.is_writer(peer)).count(),
            collaborative: self.roster.is_collaborative(),
            has_lost_state: self.recovery.has_lost_state(),
            store_failing: self.inventory.tracker.is_failing(),
            process: self.duplicate_ids.process,
            duplicate_ids,
            ..self.config.settings.clone()
        }
    }

    pub(super) async fn gather_audit(&self, mut query: AuditQuery) -> Result<AuditTrail, ApiError> {
        let tenant = query.tenant.clone();
        if let Some(row) =
            tenant.as_ref().and_then(|name| self.roster.rows().get::<Tenants>(&name.parse().ok()?))
        {
            query.since = query.since.max(Some(row.data_since.0));
        }
        let (limit, question, roster) = (query.limit, &PeerQuery::Audit(query), &self.roster);
        // Trusted peers that are silent are asked too, so that the answer names them as missing.
        let mut peers = roster.peers_to_call();
        peers.extend(self.pinset.holders().await?.into_iter().filter(|_| !roster.is_follower));
        peers.retain(|peer| roster.is_trusted(peer));
        peers.sort_unstable();
        peers.dedup();
        let ask =
            async |peer| (peer, question.ask::<Vec<AuditEntry>>(roster.local, &*roster.calls(peer)).await);
        let asked = Vec::from_iter(peers.into_iter().map(ask));
        let (mut answers, mut trail) = (stream::iter(asked).buffered(ASKED_AT_ONCE), AuditTrail::default());
        while let Some((peer, answer)) = answers.next().await {
            let Ok(mut entries) = answer else {
                trail.missing.push(peer);
                continue;
            };
            // 0.3.0 knows no tenants, and answers with all entries.
            entries.retain(|entry| tenant.as_ref().is_none_or(|tenant| *tenant == entry.tenant));
            for entry in &mut entries {
                if let Ok(owner) = entry.tenant.parse() {
                    entry.tenant = crate::ownership::tenants::label(&roster.rows(), &owner);
                }
            }
            let name = roster.last_ping(&peer).peername;
            trail.entries.extend(entries.into_iter().map(|entry| (entry, peer, name.clone())));
            trail.entries.sort_by_key(|(entry, ..)| Reverse(entry.time));
            trail.entries.truncate(limit);
        }
        Ok(trail)
    }
}
