//! Follows names to the content that they stand for.

mod cache;
mod sources;

pub use sources::NameSources;

use crate::{Denylist, Domain, IpnsName, IpnsRecord, name::Start};
use cache::Cache;
use cluster_core::{
    PeerId,
    naming::Assignment,
    ports::{BoxFuture, cluster_api::ApiError, content::LongCid},
};
use cluster_runtime::now;
use sources::Answer;
use std::{
    net::IpAddr,
    sync::{Arc, Weak},
    time::Duration,
};

/// How many names a chain may have. They can form a cycle.
const MAX_CHAIN: usize = 32;

/// How long following a whole chain may take.
const CHAIN_LIMIT: Duration = Duration::from_secs(90);

/// The records and domains that the peers of a cluster share.
pub trait ClusterNames: Send + Sync + 'static {
    /// Reads the newest record of a key from this peer's store.
    fn record(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>>;

    /// Returns the last record of a followed key whose content is complete. It may have expired.
    fn served(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>>;

    /// Returns which name is served under a domain. Does not block.
    fn assignment(&self, domain: &Domain) -> Option<Assignment>;

    /// Stores a record, and passes it on to the other peers. When this succeeds, it is on disk.
    fn keep(&self, record: IpnsRecord) -> BoxFuture<'_, Result<(), KeepError>>;
}

/// Why a record is not kept.
#[derive(Debug, thiserror::Error)]
pub enum KeepError {
    /// It is not the newest.
    #[error("this peer has a record of this name that is at least as new")]
    Outdated,
    /// There is no room for another name.
    #[error("this peer keeps the records of {} names already", Self::MAX_KEYS)]
    Full,
    /// The store failed.
    #[error("cannot write the record: {0}")]
    Store(#[from] ApiError),
}

impl KeepError {
    /// Anybody can make keys, so a peer takes only so many.
    pub const MAX_KEYS: usize = 1000;
}

/// Resolves IPNS names and domains.
#[derive(Clone)]
pub struct Resolver {
    sources: Arc<NameSources>,
    asks_strangers: bool,
    denylist: Denylist,
    cache: Option<Arc<Cache>>,
}

/// Knows only what its cluster shares.
impl Default for Resolver {
    fn default() -> Self {
        Self::new(NameSources {
            cluster: Default::default(),
            fixed: Default::default(),
            dns: Arc::new(()),
            public: None,
        })
    }
}

type FindRecord<'a> = dyn Fn(PeerId) -> BoxFuture<'a, Result<IpnsRecord, NameError>> + Sync + 'a;

/// The content that a name stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resolved {
    /// The CID at the end of the chain of names.
    pub root: LongCid,
    /// The path below `root`: what the links add, and then what was asked for. It has no slash at its ends.
    pub path: Vec<u8>,
    /// For how long this may be cached.
    pub ttl: Duration,
}

/// Why a name leads nowhere.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The domain has no DNSLink.
    #[error("cannot resolve /ipns/{0}: _dnslink.{0} has no TXT record of the form dnslink=/ipfs/<CID>")]
    NoLink(Domain),
    /// No valid record of the key is known.
    #[error("cannot resolve /ipns/{}: found no valid record; send one to PUT /routing/v1/ipns/<name> of the gateway", IpnsName::Key(*.0))]
    NoRecord(PeerId),
    /// The lookup failed, or too many are under way.
    #[error("cannot resolve /ipns/{0}: got no answer; try again later")]
    NoAnswer(IpnsName),
    /// The record holds something else than a path.
    #[error("cannot resolve /ipns/{0}: its record has no valid path")]
    BadValue(IpnsName),
    /// Too many names lead to further names.
    #[error("cannot resolve /ipns/{0}: it leads through more than {MAX_CHAIN} names")]
    Endless(IpnsName),
    /// A denylist has one of the names.
    #[error("a denylist of this peer has /ipns/{0}")]
    Denied(IpnsName),
}

impl Resolver {
    /// Makes the resolver for the operator's requests. It always asks anew, also the public network if there is one.
    pub fn new(sources: NameSources) -> Self {
        Self { sources: Arc::new(sources), asks_strangers: true, denylist: Denylist::default(), cache: None }
    }

    /// Adds the cluster to the sources of this resolver and of its clones.
    pub fn join(&self, cluster: Weak<dyn ClusterNames>) {
        _ = self.sources.cluster.set(cluster);
    }

    /// Makes a resolver for requests that anybody can send. It caches, limits its lookups, and obeys `denylist`.
    pub fn for_visitors(&self, denylist: Denylist, asks_strangers: bool) -> Self {
        Self { asks_strangers, denylist, cache: Some(Arc::default()), ..self.clone() }
    }

    /// Resolves `/ipns/<name>/<path>` as far as names go.
    ///
    /// # Errors
    /// When a name of the chain leads nowhere, or is denied.
    pub async fn resolve(&self, name: &IpnsName, path: &[u8]) -> Result<Resolved, NameError> {
        // Whoever asks strangers can also get the missing blocks from them.
        let cluster = &self.sources.cluster().filter(|_| !self.asks_strangers);
        let find = |key| async move {
            let newest = self.record(key).await?;
            Ok(async { cluster.as_ref()?.served(key).await }.await.unwrap_or(newest))
        };
        self.resolve_with(name, path, &|key| Box::pin(find(key))).await
    }

    /// Like [`Resolver::resolve`], with the caller's own way to find records.
    ///
    /// # Errors
    /// The same.
    pub async fn resolve_with(
        &self,
        name: &IpnsName,
        path: &[u8],
        find: &FindRecord<'_>,
    ) -> Result<Resolved, NameError> {
        let followed = tokio::time::timeout(CHAIN_LIMIT, Box::pin(self.follow(name, path, find))).await;
        followed.unwrap_or_else(|_| Err(NameError::NoAnswer(name.clone())))
    }

    async fn follow(
        &self,
        first: &IpnsName,
        path: &[u8],
        find: &FindRecord<'_>,
    ) -> Result<Resolved, NameError> {
        let mut name = first.clone();
        let mut path = path.to_vec();
        let mut ttl = Duration::MAX;
        for _ in 0..MAX_CHAIN {
            if self.denylist.denies_name(&name, &path) {
                return Err(NameError::Denied(name));
            }
            let (value, own_ttl) = match &name {
                IpnsName::Domain(domain) => self.link(domain).await?,
                IpnsName::Key(key) => {
                    let record = find(*key).await?;
                    (record.value().to_owned(), record.ttl(now()))
                }
            };
            let (start, below) = Start::of(&value).ok_or(NameError::BadValue(name))?;
            let names = below.as_bytes().split(|byte| *byte == b'/').chain([path.as_slice()]);
            path = names.filter(|name| !name.is_empty()).collect::<Vec<_>>().join(&b'/');
            ttl = ttl.min(own_ttl);
            match start {
                Start::Cid(root) => return Ok(Resolved { root, path, ttl }),
                Start::Name(next) => name = next,
            }
        }
        Err(NameError::Endless(first.clone()))
    }

    /// Returns which name the cluster serves under a domain.
    pub fn assignment(&self, domain: &Domain) -> Option<Assignment> {
        self.sources.cluster()?.assignment(domain)
    }

    /// Returns the path that a domain stands for, and its TTL.
    ///
    /// # Errors
    /// As [`Resolver::dnslink`], unless the cluster serves a name under it.
    pub async fn link(&self, domain: &Domain) -> Result<(String, Duration), NameError> {
        let Some(Assignment { key, rests_on_dns, .. }) = self.assignment(domain) else {
            return self.dnslink(domain).await;
        };
        let in_dns = if rests_on_dns { self.dnslink(domain).await.ok() } else { None };
        Ok(in_dns.unwrap_or_else(|| (format!("/ipns/{}", IpnsName::Key(key)), sources::FIXED_TTL)))
    }

    /// Returns the IP addresses of a domain, as far as they can be found.
    pub async fn addresses(&self, domain: &Domain) -> Vec<IpAddr> {
        tokio::time::timeout(sources::DNS_LIMIT, self.sources.dns.addresses(format!("{domain}.")))
            .await
            .unwrap_or_default()
    }

    /// Returns the path in the DNSLink of a domain, and its TTL.
    ///
    /// # Errors
    /// When there is none, or the name servers do not answer.
    pub async fn dnslink(&self, domain: &Domain) -> Result<(String, Duration), NameError> {
        if let Some(link) = self.sources.fixed_link(domain) {
            return Ok(link);
        }
        let name = IpnsName::Domain(domain.clone());
        match self.ask(&name, false).await {
            Answer::Link(path, ttl) => Ok((path, ttl)),
            Answer::Failed => Err(NameError::NoAnswer(name)),
            _ => Err(NameError::NoLink(domain.clone())),
        }
    }

    /// Returns the newest record of a key.
    ///
    /// # Errors
    /// When there is none, or the key is denied.
    pub async fn record(&self, key: PeerId) -> Result<IpnsRecord, NameError> {
        let name = IpnsName::Key(key);
        let stored = async { self.sources.cluster()?.record(key).await }.await;
        if self.denylist.denies_name(&name, b"") {
            return Err(NameError::Denied(name));
        }
        let asks = self.asks_strangers && self.sources.public.is_some();
        let found = if asks { self.ask(&name, stored.is_some()).await } else { Answer::Nothing };
        match found.or_newer(stored.map_or(Answer::Nothing, |record| Answer::Record(record.into()))) {
            Answer::Record(record) => Ok(*record),
            Answer::Failed => Err(NameError::NoAnswer(name)),
            _ => Err(NameError::NoRecord(key)),
        }
    }

    /// Calls [`ClusterNames::keep`].
    ///
    /// # Errors
    /// When the record is not the newest, or there is no room.
    pub async fn keep(&self, record: IpnsRecord) -> Result<(), KeepError> {
        self.sources.cluster().ok_or(ApiError::Stopping)?.keep(record).await
    }

    async fn ask(&self, name: &IpnsName, is_stored: bool) -> Answer {
        match &self.cache {
            Some(cache) => cache.ask(&self.sources, name, is_stored).await,
            None => self.sources.ask(name).await,
        }
    }
}

#[cfg(test)]
mod tests;
