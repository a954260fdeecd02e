//! What those who run a cluster ask of a peer: tokens, invitations, the audit log, and getting pins and content back.

mod backup;
mod backup_gaps;
pub(crate) mod disks;
mod invitations;
mod opening;
mod peer_queries;
mod presence;
mod remote_tokens;
pub(crate) mod takedowns;
mod token_uses;
mod tokens;

pub(crate) use remote_tokens::RemoteTokens;
pub(crate) use token_uses::TokenUses;

use crate::pins::block_reader::{read_file, read_tree};
use crate::{
    DuplicateIdDetector, HistoryPruner, OperatorConfig, PinService, SyncStatus, Tables, TopicRpc,
    membership::inventory::Inventory,
    ownership::{claims::ClaimService, mfs::MfsService, tenant_pins},
    pins::block_reader::read_block,
    pinset_reader::{PinsetReader, pages},
    publishing::records::RecordService,
    roster::Roster,
};
use bytes::Bytes;
use cluster_core::disk::{DiskAction, DiskReport};
use cluster_core::{
    Multiaddr, Pin, PinKey,
    access::{Caller, Rights},
    backup::{Backup, BackupKeys, Contents},
    claims::Owner,
    pinset::removed::{self, Removed},
    ports::{
        BoxFuture, BoxStream, IpfsConnector, Network, OperatorApi,
        cluster_api::ApiError,
        content::MAX_BLOCK,
        follower_api::{FollowerHealth, FollowersReport, Opened},
        history::{HistoryReport, PruneOptions},
        operator_api::{AuditQuery, AuditTrail, Invited, KnownToken, Presence, TokenName},
    },
    trust::TrustSet,
};
use cluster_core::{
    tables::DenyReasons,
    takedown::{Takedown, Takedowns},
};
use cluster_fetch::ContentReader;
use cluster_runtime::now;
use cluster_unixfs::LongCid;
use futures_util::StreamExt;
use std::{sync::Arc, time::Duration};
use zeroize::Zeroizing;

/// Implements [`OperatorApi`].
pub(crate) struct Operator {
    pub(crate) config: OperatorConfig,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) pruning: Arc<HistoryPruner>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) inventory: Arc<Inventory>,
    pub(crate) recovery: Arc<crate::Recovery>,
    pub(crate) files: MfsService,
    pub(crate) records: Arc<RecordService>,
    pub(crate) topic_rpc: Arc<TopicRpc>,
    pub(crate) duplicate_ids: Arc<DuplicateIdDetector>,
    pub(crate) trust: Arc<TrustSet>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) token_uses: Arc<TokenUses>,
    pub(crate) remote_tokens: Arc<RemoteTokens>,
    pub(crate) share_keeper: Arc<crate::ShareKeeper>,
    pub(crate) spot_checker: Arc<crate::SpotChecker>,
}

impl OperatorApi for Operator {
    fn caller_of(&self, token: &str) -> Option<Caller> {
        let hash = cluster_core::access::hash(token.as_bytes());
        tokens::caller_of(
            tokens::find(&self.tables, &self.token_uses, &hash).or_else(|| self.remote_tokens.get(hash))?,
        )
    }

    fn look_up_token(&self, token: &str) -> Option<BoxFuture<'static, ()>> {
        self.remote_tokens.refresh(cluster_core::access::hash(token.as_bytes()))
    }

    fn open_to_followers(&self) -> BoxFuture<'_, Result<Opened, ApiError>> {
        Box::pin(self.open())
    }

    fn followers(&self) -> BoxFuture<'_, Result<FollowersReport, ApiError>> {
        Box::pin(self.spot_checker.report())
    }

    fn follower_health(&self) -> BoxFuture<'_, Result<FollowerHealth, ApiError>> {
        Box::pin(self.share_keeper.health())
    }

    fn create_token(
        &self,
        name: TokenName,
        rights: Rights,
        lifetime: Option<Duration>,
    ) -> BoxFuture<'_, Result<Zeroizing<String>, ApiError>> {
        Box::pin(tokens::create(&self.tables, name, rights, lifetime))
    }

    fn tokens(&self, tenant: Option<Owner>) -> BoxFuture<'_, Vec<KnownToken>> {
        Box::pin(tokens::list(&self.tables, tenant))
    }

    fn revoke_token(&self, name: TokenName) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(tokens::revoke(&self.tables, name))
    }

    fn invite(&self, follower: bool) -> BoxFuture<'_, Result<Invited, ApiError>> {
        Box::pin(self.make_invitation(follower))
    }

    fn record(&self, by: &Caller, request: String) {
        self.pin_service.audit.record_request(by, &request);
    }

    fn history(&self) -> BoxFuture<'_, Result<HistoryReport, ApiError>> {
        Box::pin(self.pruning.report())
    }

    fn prune(&self, options: PruneOptions) -> BoxFuture<'_, Result<HistoryReport, ApiError>> {
        Box::pin(self.pruning.prune(options))
    }

    fn backup(&self, keys: BackupKeys) -> BoxFuture<'_, Result<Backup, ApiError>> {
        Box::pin(self.back_up(keys))
    }

    fn backup_preview(&self) -> BoxFuture<'_, Result<(Contents, Vec<String>), ApiError>> {
        Box::pin(self.preview_backup())
    }

    fn audit(&self, query: AuditQuery) -> BoxFuture<'_, Result<AuditTrail, ApiError>> {
        Box::pin(self.gather_audit(query))
    }

    fn removed(&self, tenant: Option<Owner>) -> BoxStream<'static, Result<Vec<Removed>, ApiError>> {
        if let Some(owner) = tenant {
            let since = self.claims.settings(&owner).data_since;
            return tenant_pins::removed(self.pinset.store.clone(), owner, since);
        }
        let (store, mut cursor) = (self.pinset.store.clone(), removed::cursor());
        pages::stream(move || match cursor.is_done() {
            true => Ok(None),
            false => Ok(Some(removed::page(&*store.snapshot()?, &mut cursor, now())?)),
        })
    }

    fn restore(&self, key: PinKey, by: Caller) -> BoxFuture<'_, Result<Pin, ApiError>> {
        Box::pin(self.claims.restore(key, by))
    }

    fn presence(&self, keys: Vec<PinKey>) -> BoxFuture<'_, Result<Vec<Presence>, ApiError>> {
        Box::pin(self.ask_for_presence(keys))
    }

    fn block(&self, cid: LongCid) -> BoxFuture<'_, Result<Bytes, ApiError>> {
        Box::pin(async move {
            self.takedowns().check(&cid)?;
            read_block(&self.content.session(Some(cid)), cid).await
        })
    }

    fn blocks_below(&self, root: LongCid, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>> {
        Box::pin(async move { self.content.session(Some(root)).get_many(&self.before_denied(cids)).await })
    }

    fn tree(&self, root: LongCid, cid: LongCid) -> BoxStream<'static, (LongCid, Bytes)> {
        let denied = self.takedowns().clone();
        read_tree(&self.content.session(Some(root)), &cid)
            .take_while(move |(cid, _)| std::future::ready(!denied.has(cid)))
            .boxed()
    }

    fn file(&self, root: LongCid, length: u64) -> BoxStream<'static, Result<Bytes, ApiError>> {
        read_file(&self.content.session(Some(root)), &root, length, self.takedowns().clone())
    }

    fn stored_blocks(&self, cids: Vec<LongCid>) -> BoxFuture<'_, Vec<Bytes>> {
        // The client then asks for the next block alone, and learns of the error, or gets another peer's copy.
        Box::pin(async move {
            self.ipfs.get_blocks(self.before_denied(cids), MAX_BLOCK).await.unwrap_or_default()
        })
    }

    fn disks(&self, is_local: bool) -> BoxFuture<'_, Vec<DiskReport>> {
        Box::pin(disks::list(&self.topic_rpc, is_local))
    }

    fn change_disk(&self, action: DiskAction, path: String) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(disks::change(self.topic_rpc.clone(), action, path))
    }

    fn api_url(&self, api: &str) -> Option<&str> {
        self.config.api_urls.get(api).map(String::as_str)
    }

    fn deny(
        &self,
        cid: LongCid,
        reason: Option<String>,
        by: Caller,
    ) -> BoxFuture<'_, Result<Vec<String>, ApiError>> {
        Box::pin(self.set_denied(cid, reason, by))
    }

    fn denied(&self) -> Vec<Takedown> {
        let mut all = Vec::from_iter(self.roster.rows().list::<DenyReasons>().map(|(_, row)| row));
        all.sort_by_key(|row| row.time);
        all
    }

    fn takedowns(&self) -> &Takedowns {
        &self.roster.takedowns
    }

    fn gateway_url(&self) -> Option<&str> {
        self.config.gateway_url.as_deref()
    }

    fn gateway(&self) -> BoxFuture<'_, Option<Multiaddr>> {
        Box::pin(async move {
            if self.config.gateway.is_some() {
                return self.config.gateway.clone();
            }
            // The value is JSON: an address, or a list of them.
            let value = self.ipfs.config_value("Addresses.Gateway".to_owned()).await.ok()??;
            value.split('"').nth(1)?.parse().ok().filter(|address: &Multiaddr| !address.is_empty())
        })
    }
}
