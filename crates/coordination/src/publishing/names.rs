//! The names that the cluster publishes or follows (reference/names.md, ADR 0026).
//!
//! A version gets a claim (`version_claims`), waits for its copies, and only then enters the name's row (`update`). It comes from
//! a user (`publish`) or from a lookup (`follow`). The jobs are in `jobs`.

pub(crate) mod certificates;
mod domains;
mod follow;
mod jobs;
mod keys;
mod publish;
mod reconcile;
mod removed_tenants;
mod renewal;
mod reports;
mod update;
mod version_claims;

use cluster_core::ports::{cluster_api::Answer, name_api::CertificateState};
use cluster_fetch::ContentReader;
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use cluster_core::{
    PeerId, UnixMillis,
    access::Caller,
    claims::{Label, Owner},
    naming::Secret,
    ports::{
        BoxFuture, BoxStream, IpfsConnector, NameApi,
        cluster_api::ApiError,
        content::LongCid,
        name_api::{DomainReport, NameEdit, NameRef, NameReport, NewContent},
    },
    tables::Watch,
};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{
    job_failures::JobFailures,
    ownership::claims::ClaimService,
    pins::service::PinService,
    pinset_reader::PinsetReader,
    publishing::records::RecordService,
    roster::{Roster, topic_rpc::TopicRpc},
    sync::{status::SyncStatus, tables::Tables},
    upload::UploadService,
};

/// How many names are read at a time.
const PAGE: usize = 256;
/// How long a lookup on the IPFS network may take.
const LOOKUP_LIMIT: Duration = Duration::from_secs(60);
/// How long a version waits for holders that have failed, and a publication for those beyond the minimum.
const PATIENCE: Duration = Duration::from_secs(10);

/// Implements [`NameApi`].
#[derive(Clone)]
pub struct NameService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) pin_service: Arc<PinService>,
    pub(crate) claims: Arc<ClaimService>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,

    pub(crate) records: Arc<RecordService>,
    pub(crate) adding: UploadService,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) topic_rpc: Arc<TopicRpc>,
    pub(crate) state: Arc<State>,
}

#[derive(Default)]
pub(crate) struct State {
    /// One is held from reading a name until it is written. Its label says which.
    turns: [tokio::sync::Mutex<()>; 32],
    /// The keys that this process has published. Of the others, its store may be an old backup.
    published: Mutex<HashSet<PeerId>>,
    /// Up to when followed names were looked up, and the records as they were then.
    followed: Mutex<(UnixMillis, Watch)>,
    /// When a version that is being fetched first had too few working holders, by the number of its claim.
    first_stuck: Mutex<HashMap<u64, Instant>>,
    failures: JobFailures,
    /// How many names are about to lapse, and what is wrong with the first.
    lapsing: Mutex<(u64, String)>,
}

fn impossible<T>(what: &'static str, cause: impl ToString) -> Result<T, ApiError> {
    Err(ApiError::Impossible { what, cause: cause.to_string() })
}

impl NameApi for NameService {
    fn list(&self, owner: Option<Owner>) -> BoxStream<'static, Result<Vec<NameReport>, ApiError>> {
        self.reports(owner)
    }

    fn get(&self, name: NameRef) -> Answer<'_, NameReport> {
        Box::pin(async move { self.report(self.existing(&name).await?, None).await })
    }

    fn blocks(&self, name: NameRef) -> Answer<'_, BoxStream<'static, Result<LongCid, ApiError>>> {
        Box::pin(self.blocks_of(name))
    }

    fn publish(
        &self,
        name: NameRef,
        content: NewContent,
        edit: NameEdit,
        by: Caller,
    ) -> Answer<'_, NameReport> {
        Box::pin(self.publish_version(name, content, edit, by))
    }

    fn follow(&self, name: NameRef, edit: NameEdit, by: Caller) -> Answer<'_, NameReport> {
        Box::pin(async move {
            self.sync_status.until_policies_can_be_replaced().await?;
            self.begin_to_follow(name, edit, by).await
        })
    }

    fn edit(&self, name: NameRef, edit: NameEdit, by: Caller) -> Answer<'_, NameReport> {
        Box::pin(async move {
            self.sync_status.until_policies_can_be_replaced().await?;
            self.catch_up().await?;
            let edit = |name: &mut _| self.apply(&edit, name);
            self.report(self.change_by(Some(&by), &self.existing(&name).await?, &edit).await?.0, None).await
        })
    }

    fn remove(&self, name: NameRef, by: Caller) -> Answer<'_, ()> {
        Box::pin(async move {
            self.catch_up().await?;
            match self.find(&name).await? {
                Some(name) => self.remove_name(Some(&by), &name).await,
                None => self.remove_unowned_record(name).await,
            }
        })
    }

    fn export(&self, name: NameRef) -> Answer<'_, Secret> {
        Box::pin(async move {
            let found = self.find_stored(&name).await?.ok_or_else(|| update::no_such_name(&name.label))?;
            Ok(found.life.secret.unwrap_or_default())
        })
    }

    fn import(&self, name: NameRef, key: Secret, sequence: u64) -> Answer<'_, NameReport> {
        Box::pin(self.import_key(name, key, sequence))
    }

    fn create(&self, name: NameRef, key: Secret) -> Answer<'_, NameReport> {
        Box::pin(self.create_name(name, key))
    }

    fn rename(&self, name: NameRef, label: Label) -> Answer<'_, NameReport> {
        Box::pin(self.rename_to(name, label))
    }

    fn add_domain(&self, name: NameRef, domain: String, by: Caller) -> Answer<'_, DomainReport> {
        Box::pin(self.assign(name, domain, by))
    }

    fn certificates(&self, tenant: Option<Owner>, retry: bool) -> BoxFuture<'_, Vec<CertificateState>> {
        Box::pin(self.certificate_states(tenant, retry.then_some("*")))
    }

    fn remove_domain(&self, name: NameRef, domain: String) -> Answer<'_, ()> {
        Box::pin(async move {
            let name = self.existing(&name).await?;
            match self.remove_domains(&|other, to| other == domain && to.is_of(&name)).await? {
                0 => Err(ApiError::NotFound(format!("{} is not served under {domain}", name.label))),
                _ => Ok(()),
            }
        })
    }
}
