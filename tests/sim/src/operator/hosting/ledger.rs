//! What each owner was promised. It is made only of requests and their answers.

use crate::operator::{
    model::{Machine, World},
    promises::Due,
    using::api_for,
};
use bytes::Bytes;
use cluster_core::{
    Cid, PeerId,
    access::Caller,
    claims::Owner,
    naming::Secret,
    ports::{ClusterApi, cluster_api::ApiError},
};
use cluster_unixfs::{
    HashFunction, LongCid,
    cid_format::{RAW, lengthen, of_block, shorten},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub(super) struct Ledger {
    /// The operator, and the tenants that nobody has removed.
    pub(super) accounts: BTreeMap<Owner, Account>,
    /// The accounts of removed tenants.
    pub(super) removed: BTreeMap<Owner, Account>,
    /// All content that clients have made. Each is one block, so its CID is known even if the upload gets no answer.
    pub(super) content: BTreeMap<Cid, Bytes>,
}

#[derive(Default)]
pub(super) struct Account {
    pub(super) token: Option<String>,
    pub(super) key: Option<Secret>,
    /// Every CID that it has ever asked for.
    pub(super) pins: BTreeMap<Cid, Due>,
    /// Old and new versions. One of each pair must stay.
    pub(super) replacements: Vec<[Cid; 2]>,
    /// Its files, which are named by their CIDs, and the peer in whose MFS each is.
    pub(super) files: BTreeMap<Cid, PeerId>,
    /// All files and MFS roots that it has ever had.
    pub(super) written: BTreeSet<Cid>,
}

impl Account {
    pub(super) fn owed_pins(&self) -> impl Iterator<Item = Cid> {
        self.pins.iter().filter(|(_, due)| **due == Due::Present).map(|(cid, _)| *cid)
    }

    /// Lists the content that must stay, with what it is.
    pub(super) fn owed(&self) -> impl Iterator<Item = (&'static str, LongCid)> {
        let files = self.files.keys().map(|cid| ("file", lengthen(cid)));
        self.owed_pins().map(|cid| ("pin", lengthen(&cid))).chain(files)
    }
}

impl Ledger {
    pub(super) fn new() -> Self {
        let accounts = BTreeMap::from([(Owner::Operator, Account::default())]);
        Self { accounts, removed: BTreeMap::new(), content: BTreeMap::new() }
    }

    pub(super) fn tenants(&self) -> impl Iterator<Item = &Owner> {
        self.accounts.keys().filter(|owner| !owner.is_operator())
    }

    pub(super) fn some_owner(&self, world: &World) -> Option<Owner> {
        world.pick(self.accounts.keys()).cloned()
    }

    pub(super) fn new_content<const SIZE: usize>(&mut self, world: &World) -> Option<Cid> {
        let bytes = Bytes::copy_from_slice(&world.bytes::<SIZE>());
        let cid = shorten(&of_block(RAW, HashFunction::SHA2_256, None, &bytes)?)?;
        self.content.insert(cid, bytes);
        Some(cid)
    }
}

pub(super) fn caller(owner: &Owner) -> Caller {
    Caller { tenant: (!owner.is_operator()).then(|| owner.clone()), ..Caller::default() }
}

/// Sends a request as `owner`. Returns `None` if there is no answer.
pub(super) async fn request<T: Send + 'static, F: Future<Output = Result<T, ApiError>> + Send + 'static>(
    machine: &Machine,
    owner: &Owner,
    work: impl FnOnce(Arc<ClusterApi>, Owner) -> F + Send + 'static,
) -> Option<Result<T, ApiError>> {
    let owner = owner.clone();
    machine.command(async move |peer| work(api_for(peer, &caller(&owner))?, owner).await).await
}
