//! API operations on the names that the cluster publishes or follows (reference/names.md).

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use super::{
    BoxFuture, BoxStream,
    add_api::{AddInputError, AddPiece, AddRequest},
    cluster_api::{Answer, ApiError, Pages},
    long_cid::LongCid,
};
use crate::{
    Cid, PinOptions, UnixMillis,
    access::Caller,
    claims::{Label, Owner},
    naming::{Name, Secret},
};

/// Says which name is meant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameRef {
    /// Whose it is.
    pub owner: Owner,
    /// What the owner calls it.
    pub label: Label,
    /// The end of its address. If that is empty, the oldest name with the label is meant.
    pub suffix: String,
}

/// A change of a name's settings. What is not given stays.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NameEdit {
    /// How many versions stay pinned.
    pub keep: Option<u64>,
    /// For how long a record is valid.
    pub lifetime: Option<Duration>,
    /// For how long a record may be cached, or how often a followed name is looked up.
    pub ttl: Option<Duration>,
    /// For a publication only: the number of the new version, which must be higher than all before.
    pub sequence: Option<u64>,
    /// The factors, name and metadata of the pins of new versions.
    pub pin: PinOptions,
}

/// What a name is to stand for.
pub enum NewContent {
    /// Content that the holders have, or can fetch.
    Cid(Cid),
    /// An upload, which may leave out the blocks of the current version.
    Upload(Box<AddRequest>, BoxStream<'static, Result<AddPiece, AddInputError>>),
    /// The kept version with this number, or the one before the current.
    Earlier(Option<u64>),
}

/// What is known of a name.
#[derive(Debug, Clone)]
pub struct NameReport {
    /// Its row, without the private key.
    pub name: Name,
    /// What to call it in a request.
    pub called: String,
    /// Its path below `/ipns/`.
    pub address: String,
    /// When its record expires.
    pub expires: Option<UnixMillis>,
    /// The bytes of its versions, as far as they are known.
    pub sizes: BTreeMap<Cid, u64>,
    /// The domains under which it is served.
    pub domains: Vec<String>,
    /// What the user should know, of the name or of the change that was just made.
    pub notes: Vec<String>,
}

/// What DNS says of a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DomainReport {
    /// The domain.
    pub domain: String,
    /// Where it leads.
    pub addresses: Vec<IpAddr>,
    /// The records to set, as lines of a zone file.
    pub missing: Vec<String>,
}

/// How a certificate for HTTPS is doing. Peers exchange it, and times are in milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(default)]
pub struct CertificateState {
    /// What it is for.
    pub name: String,
    /// `None` while there is none.
    pub expires: Option<u64>,
    /// `None` for the operator's own.
    pub next_order: Option<u64>,
    /// Why the last attempt has failed; empty if it has not.
    pub error: String,
    /// What to do about that.
    pub remedy: String,
}

/// The operations. The APIs check the scopes. When a change returns, it is on disk, and the running peers have been told.
pub trait NameApi: Send + Sync + 'static {
    /// Streams the names of `owner`, or of all.
    fn list(&self, owner: Option<Owner>) -> Pages<NameReport>;

    /// Reports on one name.
    fn get(&self, name: NameRef) -> Answer<'_, NameReport>;

    /// Streams the blocks that an upload can leave out.
    fn blocks(&self, name: NameRef) -> Answer<'_, BoxStream<'static, Result<LongCid, ApiError>>>;

    /// Waits until `content` has its minimum of copies, and makes it the current version. A new name gets a key.
    ///
    /// # Cancel safety
    /// Once the content is uploaded, the publication goes on without its caller.
    fn publish(
        &self,
        name: NameRef,
        content: NewContent,
        edit: NameEdit,
        by: Caller,
    ) -> Answer<'_, NameReport>;

    /// Follows a name, or looks a followed one up at once. Does not wait for its content.
    fn follow(&self, name: NameRef, edit: NameEdit, by: Caller) -> Answer<'_, NameReport>;

    /// Changes the settings.
    fn edit(&self, name: NameRef, edit: NameEdit, by: Caller) -> Answer<'_, NameReport>;

    /// Removes a name with its key, versions and domains.
    fn remove(&self, name: NameRef, by: Caller) -> Answer<'_, ()>;

    /// Returns the private key.
    fn export(&self, name: NameRef) -> Answer<'_, Secret>;

    /// Makes a name with this key. It goes on after `sequence`, or after the record on the network if that is higher.
    fn import(&self, name: NameRef, key: Secret, sequence: u64) -> Answer<'_, NameReport>;

    /// Makes a name without a version. `key` must be new, because the network is not asked about it.
    fn create(&self, name: NameRef, key: Secret) -> Answer<'_, NameReport>;

    /// Gives a published name a label that is free. Its key, record, versions and domains stay.
    fn rename(&self, name: NameRef, label: Label) -> Answer<'_, NameReport>;

    /// Has the gateways serve a name under `domain`. A tenant must have set its DNSLink.
    fn add_domain(&self, name: NameRef, domain: String, by: Caller) -> Answer<'_, DomainReport>;

    /// Undoes [`NameApi::add_domain`].
    fn remove_domain(&self, name: NameRef, domain: String) -> Answer<'_, ()>;

    /// Lists the certificates: all, or those for a tenant's domains. With `retry`, those that are due are ordered at once.
    fn certificates(&self, tenant: Option<Owner>, retry: bool) -> BoxFuture<'_, Vec<CertificateState>>;
}
