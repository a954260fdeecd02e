//! DNSLink: a TXT record that says which path a domain stands for (reference/names.md#dnslink).

use crate::{Domain, IpnsName, name::Start};
use cluster_core::ports::{BoxFuture, content::SourceError};
use std::{collections::HashMap, net::IpAddr, str::FromStr, time::Duration};

/// Longer records are ignored, so that the cache of names stays small.
const MAX_RECORD: usize = 4096;

/// The text of a TXT record, and its TTL.
pub type TxtRecord = (Vec<u8>, Duration);

/// Asks the name servers of this machine.
pub trait Dns: Send + Sync + 'static {
    /// Returns the TXT records of a fully qualified name. A name that does not exist has none.
    fn texts(&self, name: String) -> BoxFuture<'_, Result<Vec<TxtRecord>, SourceError>>;

    /// Returns the IP addresses of a fully qualified name, as far as they can be found.
    fn addresses(&self, _name: String) -> BoxFuture<'_, Vec<IpAddr>> {
        Box::pin(async { Vec::new() })
    }
}

/// No name exists.
impl Dns for () {
    fn texts(&self, _: String) -> BoxFuture<'_, Result<Vec<TxtRecord>, SourceError>> {
        Box::pin(async { Ok(Vec::new()) })
    }
}

/// Links that count instead of those in DNS. They are read from `<domain>:<path>,…`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FixedLinks(pub(crate) HashMap<Domain, String>);

/// An entry of a list of links is not valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not <domain>:/ipfs/<CID> or <domain>:/ipns/<name>")]
pub struct BadLink(String);

impl FromStr for FixedLinks {
    type Err = BadLink;

    fn from_str(text: &str) -> Result<Self, BadLink> {
        let link = |entry: &str| {
            let (domain, path) = entry.split_once(':').filter(|(_, path)| Start::of(path).is_some())?;
            Some((domain.parse().ok()?, path.to_owned()))
        };
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let links = entries.map(|entry| link(entry).ok_or_else(|| BadLink(entry.to_owned())));
        links.collect::<Result<_, _>>().map(Self)
    }
}

/// Returns the name that has the records of `domain`. With the final dot, no search domain is tried.
pub(crate) fn records_name(domain: &Domain) -> Option<String> {
    let name = format!("_dnslink.{domain}.");
    name.parse::<IpnsName>().is_ok().then_some(name)
}

/// Returns the path in `records`. Of several, the first in the alphabet counts, because their order is by chance.
///
/// Older records lack `dnslink=`, or `/ipfs/` before a CID. They count if no record has today's form.
pub(crate) fn choose(records: &[TxtRecord]) -> Option<(String, Duration)> {
    let paths = records.iter().filter(|(text, _)| text.len() <= MAX_RECORD).filter_map(|(text, ttl)| {
        let text = str::from_utf8(text).ok()?.trim();
        let value = text.strip_prefix("dnslink=").unwrap_or(text).trim();
        let path = if value.contains('/') { value.to_owned() } else { format!("/ipfs/{value}") };
        let is_older = value == text || value != path;
        Start::of(&path).is_some().then_some((is_older, path, *ttl))
    });
    paths.min().map(|(_, path, ttl)| (path, ttl))
}
