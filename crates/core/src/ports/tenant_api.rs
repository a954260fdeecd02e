//! API operations for tenants: managing them, and what only their own view of the cluster has (reference/tenants.md).

use super::cluster_api::{Answer, ApiError, ClusterApi, GlobalPinStatus, Pages, PinRequest};
use crate::{
    Pin, PinKey,
    access::Caller,
    claims::{Claim, Owner, TenantName},
    tenant::{Day, Tenant, Usage},
};

/// A tenant with its name, and what it uses now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// Its ID.
    pub owner: Owner,
    /// See [`TenantApi::label`].
    pub name: String,
    /// Its settings.
    pub tenant: Tenant,
    /// What it uses.
    pub usage: Usage,
}

/// The highest usage of a tenant on a day.
pub type UsedOnDay = (String, Day, Usage);

/// A tenant's label, and what it calls a pin.
pub type OwnerAndName = (String, String);

/// Changes the settings of a tenant.
pub type Edit = Box<dyn FnOnce(&mut Tenant) + Send>;

/// Manages tenants. All running peers know of a change when it returns.
pub trait TenantApi: Send + Sync + 'static {
    /// Counts a request of `tenant`, and returns `whole` as the tenant sees it: with its pins, and no others.
    ///
    /// # Errors
    /// If the tenant is suspended, or has used up its limit on requests. A request adds to that only if it `counts`.
    fn admit(&self, whole: &ClusterApi, tenant: &Owner, counts: bool) -> Result<ClusterApi, ApiError>;

    /// Finds the tenant that has a name, or else the last one that had it. An ID stands for itself.
    ///
    /// # Errors
    /// If no tenant ever had the name.
    fn resolve(&self, name: &TenantName) -> Result<Owner, ApiError>;

    /// Returns the name of `owner` if that [resolves](TenantApi::resolve) to it, and otherwise its ID.
    fn label(&self, owner: &Owner) -> String;

    /// Returns for each key the tenants that keep it, each with its name for the pin.
    fn owners(&self, keys: Vec<PinKey>) -> Answer<'_, Vec<Vec<OwnerAndName>>>;

    /// Lists the owners that have claims, but are not known as tenants.
    fn orphans(&self) -> Answer<'_, Vec<Account>>;

    /// Makes a tenant without limits, and applies `edit`. With the ID of an orphan as its name, it gets that orphan's data.
    fn create(&self, name: TenantName, edit: Edit) -> Answer<'_, Account>;

    /// Changes a tenant.
    fn edit(&self, owner: Owner, edit: Edit) -> Answer<'_, Account>;

    /// Removes a tenant and its tokens, or an orphan. If it has pins, that needs `force`; they are unpinned soon after.
    fn remove(&self, owner: Owner, force: bool) -> Answer<'_, ()>;

    /// Undoes a removal of the last 7 days, with the pins, files and published names that it has ended, but without the tokens.
    fn restore(&self, owner: Owner, by: Caller) -> Answer<'_, Account>;

    /// Lists all tenants by name, or `only` one, which must exist.
    fn accounts(&self, only: Option<Owner>) -> Answer<'_, Vec<Account>>;

    /// Streams the highest usage of each day from `first` to `last`, tenant by tenant. Removed tenants are included for the
    /// days on which they existed.
    fn usage_by_day(&self, only: Option<Owner>, first: Day, last: Day) -> Pages<UsedOnDay>;

    /// Unpins a CID and ends all claims on it. Their owners see them as failed.
    fn unpin_by_force(&self, key: PinKey, by: Caller) -> Answer<'_, Pin>;
}

/// Bytes of a tenant's quota that a running upload has taken. Dropping this gives them back.
pub trait Reservation: Send + Sync {
    /// Takes so many more bytes, or fails because the quota has no room for them.
    fn grow(&mut self, bytes: u64) -> Answer<'_, ()>;
}

/// The claims of one tenant. Unlike its pins, there can be several on one CID.
pub trait ClaimApi: Send + Sync + 'static {
    /// Streams the live and failed claims, newest first; only those on `keys`, unless there are none.
    fn claims(&self, keys: Vec<PinKey>) -> Pages<Claim>;

    /// Makes a new claim, and then ends the one that it `replaces`. The quota need not have room for both.
    fn claim(&self, pin: Pin, replaces: Option<Claim>, by: Caller) -> Answer<'_, Claim>;

    /// Pins `request`, and then unpins its `pin_update`, like [`ClaimApi::claim`].
    fn update(&self, request: PinRequest) -> Answer<'_, ()>;

    /// Ends one claim.
    fn release(&self, claim: Claim, by: Caller) -> Answer<'_, ()>;

    /// Asks the peers for the status of each claim. Answers in the same order.
    fn statuses(&self, claims: Vec<Claim>) -> Answer<'_, Vec<GlobalPinStatus>>;

    /// Lists the CIDs of the claims that some holder has not pinned, or does not answer for.
    fn unfinished(&self) -> Answer<'_, std::collections::BTreeSet<PinKey>>;

    /// Begins to count an upload that goes past the peer, straight to its IPFS daemon.
    fn reserve(&self) -> Box<dyn Reservation>;
}
