//! Names that the cluster publishes or follows (reference/objects.md#names).

use cluster_core::{
    naming::Version,
    ports::name_api::{DomainReport, NameReport},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{CidText, Timestamp};

/// A name that the cluster publishes or follows.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Name {
    /// What its owner calls it. For a followed name, that is its address.
    pub name: String,
    /// The tenant whose it is; empty for the operator.
    pub tenant: String,
    /// Its lasting address, below /ipns/.
    pub address: String,
    /// Whether somebody else publishes it.
    pub followed: bool,
    /// The versions that are kept. The first is the current one.
    pub versions: Vec<NameVersion>,
    /// A newer version from elsewhere, which is still being fetched.
    pub fetching: Option<NameVersion>,
    /// When its record expires, unless it is renewed.
    pub expires: Option<Timestamp>,
    /// The domains under which the gateways serve it.
    pub domains: Vec<String>,
    /// How many versions stay pinned.
    pub keep: u64,
    /// For how long a new record is valid.
    pub lifetime_seconds: u64,
    /// For how long a record may be cached. A followed name is looked up this often.
    pub ttl_seconds: u64,
    /// What the user should know, of the name or of the change that was just made.
    pub notes: Vec<String>,
}

/// What a name has stood for.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct NameVersion {
    /// The sequence number of its record; 0 for a followed DNSLink.
    pub version: u64,
    /// Its content.
    pub cid: CidText,
    /// When it was published or found.
    pub time: Timestamp,
    /// Its bytes, once they are counted.
    pub size: Option<u64>,
    /// The version that it has brought back, if it is a roll-back.
    pub restores: Option<u64>,
    /// The user or token that published it.
    pub by: String,
    /// Whether the operator has unpinned it by force.
    pub withdrawn: bool,
}

impl From<NameReport> for Name {
    fn from(NameReport { name, called, address, expires, sizes, domains, notes }: NameReport) -> Self {
        let describe = |(version, withdrawn): (&Version, &bool)| NameVersion {
            version: version.sequence,
            cid: (&version.cid).into(),
            time: version.time.into(),
            size: sizes.get(&version.cid).copied(),
            restores: version.restores,
            by: version.by.clone(),
            withdrawn: *withdrawn,
        };
        Self {
            name: called,
            tenant: name.owner.to_string(),
            address,
            followed: name.key.is_none(),
            versions: name.kept().map(describe).collect(),
            fetching: name.fetching().map(|version| describe((version, &false))),
            expires: expires.map(Timestamp::from),
            domains,
            keep: name.settings.keep,
            lifetime_seconds: name.settings.lifetime.as_secs(),
            ttl_seconds: name.settings.ttl.as_secs(),
            notes,
        }
    }
}

/// What DNS says of a domain.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct DomainStatus {
    /// The domain.
    pub domain: String,
    /// The IP addresses to which it leads. They must be those of peers with a gateway.
    pub addresses: Vec<String>,
    /// The records that are still to be set, as lines of a zone file.
    pub missing: Vec<String>,
}

impl From<DomainReport> for DomainStatus {
    fn from(DomainReport { domain, addresses, missing }: DomainReport) -> Self {
        Self { domain, addresses: addresses.iter().map(ToString::to_string).collect(), missing }
    }
}
