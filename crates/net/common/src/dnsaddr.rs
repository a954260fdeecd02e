//! Resolves `/dnsaddr/` addresses to peers, using DNS TXT records.

use crate::{addresses, names};
use cluster_core::{Multiaddr, PeerId, ports::BoxFuture};
use futures_util::{StreamExt, stream::FuturesUnordered};
use hickory_resolver::{TokioResolver, lookup::Lookup, net::NetError, proto::rr::RData};
use libp2p::multiaddr::Protocol;
use std::{collections::HashSet, time::Duration};
use tokio::time::{Instant, timeout_at};

/// Timeout for resolving a `/dnsaddr/` address, including all nested DNS queries.
const LIMIT: Duration = Duration::from_secs(5);

/// Maximum number of DNS queries per lookup. Records can refer to other domains, and may form a cycle.
const MAX_QUERIES: usize = 32;

/// At most this many records are read from one answer.
const MAX_RECORDS: usize = 64;

/// One lookup returns at most this many addresses.
const MAX_FOUND: usize = 256;

/// Peers, each with one of its addresses, without `/p2p/`.
pub type PeerAddresses = Vec<(PeerId, Multiaddr)>;

/// An error resolving a `/dnsaddr/` address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DomainError {
    /// The name servers gave no records.
    #[error("cannot resolve _dnsaddr.{domain}: {cause}")]
    Unresolved {
        /// The domain.
        domain: String,
        /// The error of the lookup.
        cause: String,
    },
    /// There was no answer in time.
    #[error("the domain's name servers did not answer within {}s", LIMIT.as_secs())]
    Late,
    /// None of the domain's records is the address of a peer.
    #[error(
        "found no peer addresses in DNS: _dnsaddr.<domain> has no TXT record of the form \
         dnsaddr=<multiaddress>/p2p/<peer ID>"
    )]
    NobodyNamed,
}

/// Resolves a `/dnsaddr/<domain>` address to peers and their addresses. If `address` has a suffix after the domain,
/// such as `/p2p/<id>`, only records ending in that suffix are used.
///
/// # Errors
/// When there are no such peers, or the name servers do not answer.
pub async fn look_up(address: &Multiaddr) -> Result<Vec<(PeerId, Multiaddr)>, DomainError> {
    let peer = |address: &Multiaddr| {
        addresses::split(address).filter(|(_, place)| !place.is_empty() && addresses::is_plain(place))
    };
    look_up_with(address, peer).await
}

/// Like [`look_up`], but `take` decides which addresses count, and what is returned for each.
///
/// # Errors
/// When `take` accepts no address, or the name servers do not answer.
pub async fn look_up_with<T: PartialEq>(
    address: &Multiaddr,
    take: impl Fn(&Multiaddr) -> Option<T>,
) -> Result<Vec<T>, DomainError> {
    let resolver = &names::resolver()
        .map_err(|error| DomainError::Unresolved { domain: address.to_string(), cause: error.to_string() })?;
    let mut pending = vec![address.clone()];
    let mut queried = HashSet::new();
    let mut queries = FuturesUnordered::new();
    let mut found = Vec::new();
    let mut failure = DomainError::NobodyNamed;
    let deadline = Instant::now() + LIMIT;
    loop {
        for address in pending {
            if let Some(Protocol::Dnsaddr(domain)) = address.iter().next() {
                let domain = domain.into_owned();
                let suffix = Multiaddr::from_iter(address.iter().skip(1));
                if queried.len() < MAX_QUERIES && queried.insert(address.clone()) {
                    // All at once, so that a name whose server is silent costs only its own peers.
                    queries
                        .push(async move { (timeout_at(deadline, query(resolver, &domain)).await, suffix) });
                }
            } else if found.len() < MAX_FOUND {
                found.extend(take(&address).filter(|place| !found.contains(place)));
            }
        }
        let Some((answer, suffix)) = queries.next().await else { break };
        pending =
            answer.unwrap_or(Err(DomainError::Late)).map_err(|error| failure = error).unwrap_or_default();
        pending.retain(|named| named.ends_with(&suffix));
    }
    if found.is_empty() { Err(failure) } else { Ok(found) }
}

/// Returns the addresses in a domain's TXT records.
async fn query(resolver: &TokioResolver, domain: &str) -> Result<Vec<Multiaddr>, DomainError> {
    let answer = resolver
        .txt_lookup(format!("_dnsaddr.{domain}"))
        .await
        .map_err(|error| DomainError::Unresolved { domain: domain.to_owned(), cause: error.to_string() })?;
    Ok(texts_in(&answer).filter_map(|(text, _)| read(&text)).collect())
}

/// Returns the TXT records of `name`, each with its TTL. A name that does not exist has none.
///
/// # Errors
/// When the name servers fail to answer.
pub fn txt_records(name: String) -> BoxFuture<'static, Result<Vec<TxtRecord>, NetError>> {
    Box::pin(async move {
        match names::resolver()?.txt_lookup(name).await {
            Ok(answer) => Ok(texts_in(&answer).collect()),
            Err(error) if error.is_no_records_found() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    })
}

/// The text of a record, and how long it may be cached.
pub type TxtRecord = (Vec<u8>, Duration);

fn texts_in(answer: &Lookup) -> impl Iterator<Item = TxtRecord> {
    answer.answers().iter().take(MAX_RECORDS).filter_map(|record| match &record.data {
        RData::TXT(text) => Some((text.txt_data.concat(), Duration::from_secs(record.ttl.into()))),
        _ => None,
    })
}

/// Parses a TXT record; `None` if it holds no address.
fn read(text: &[u8]) -> Option<Multiaddr> {
    std::str::from_utf8(text).ok()?.strip_prefix("dnsaddr=")?.trim().parse().ok()
}
