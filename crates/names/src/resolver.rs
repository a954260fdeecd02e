//! Follows names to the content that they stand for.

mod cache;
mod sources;

pub use sources::NameSources;

use crate::{Denylist, Domain, IpnsName, IpnsRecord, KeepError, name::Start};
use cache::Cache;
use cluster_core::{PeerId, ports::content::LongCid};
use cluster_runtime::now;
use sources::Answer;
use std::{sync::Arc, time::Duration};

/// How many names a chain may have. They can form a cycle.
const MAX_CHAIN: usize = 32;

/// How long following a whole chain may take.
const CHAIN_LIMIT: Duration = Duration::from_secs(90);

/// Resolves IPNS names and domains.
#[derive(Clone)]
pub struct Resolver {
    sources: Arc<NameSources>,
    asks_strangers: bool,
    denylist: Denylist,
    cache: Option<Arc<Cache>>,
}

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

    /// Makes a resolver for requests that anybody can send. It caches, limits its lookups, and obeys `denylist`.
    pub fn for_visitors(&self, denylist: Denylist, asks_strangers: bool) -> Self {
        Self { sources: self.sources.clone(), asks_strangers, denylist, cache: Some(Arc::default()) }
    }

    /// Resolves `/ipns/<name>/<path>` as far as names go.
    ///
    /// # Errors
    /// When a name of the chain leads nowhere, or is denied.
    pub async fn resolve(&self, name: &IpnsName, path: &[u8]) -> Result<Resolved, NameError> {
        let followed = tokio::time::timeout(CHAIN_LIMIT, Box::pin(self.follow(name, path))).await;
        followed.unwrap_or_else(|_| Err(NameError::NoAnswer(name.clone())))
    }

    async fn follow(&self, first: &IpnsName, path: &[u8]) -> Result<Resolved, NameError> {
        let (mut name, mut path, mut ttl) = (first.clone(), path.to_vec(), Duration::MAX);
        for _ in 0..MAX_CHAIN {
            if self.denylist.denies_name(&name, &path) {
                return Err(NameError::Denied(name));
            }
            let (value, own_ttl) = match &name {
                IpnsName::Domain(domain) => self.link(domain).await?,
                IpnsName::Key(key) => {
                    let record = self.record(*key).await?;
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

    /// Returns the path in the DNSLink of a domain, and its TTL.
    ///
    /// # Errors
    /// When there is none, or the name servers do not answer.
    pub async fn link(&self, domain: &Domain) -> Result<(String, Duration), NameError> {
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
        let (name, stored) = (IpnsName::Key(key), self.sources.records.get(&key, now()));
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

    /// Stores a record. When this succeeds, it is on disk.
    ///
    /// # Errors
    /// When it is not the newest, or there is no room.
    pub async fn keep(&self, record: IpnsRecord) -> Result<(), KeepError> {
        self.sources.keep(record).await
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
