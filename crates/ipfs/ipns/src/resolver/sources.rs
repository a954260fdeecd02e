//! Asks DNS or the public network about one name.

use crate::{ClusterNames, Dns, Domain, FixedLinks, IpnsName, IpnsRecord, PublicRouting, dnslink};
use cluster_runtime::now;
use std::{
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};
use tokio::time::timeout;

pub(super) const DNS_LIMIT: Duration = Duration::from_secs(5);
const PUBLIC_LIMIT: Duration = Duration::from_secs(60);

/// The TTL of a link that is not from DNS.
pub(super) const FIXED_TTL: Duration = Duration::from_secs(60);

/// Where names are looked up.
pub struct NameSources {
    /// The cluster, after [`Resolver::join`](super::Resolver::join).
    pub cluster: OnceLock<Weak<dyn ClusterNames>>,
    /// Links that count instead of those in DNS.
    pub fixed: FixedLinks,
    /// The name servers.
    pub dns: Arc<dyn Dns>,
    /// The public network, if this peer is on it.
    pub public: Option<Arc<dyn PublicRouting>>,
}

#[derive(Clone)]
pub(super) enum Answer {
    /// A path and its TTL.
    Link(String, Duration),
    Record(Box<IpnsRecord>),
    Nothing,
    Failed,
}

impl Answer {
    /// Returns `known` if it is a valid record and this is no newer one, or if it is a link and this is a failure.
    pub(super) fn or_newer(self, known: Self) -> Self {
        let [found, known] = [self, known].map(|answer| match answer {
            Self::Record(record) if record.valid_until() <= now() => Self::Nothing,
            other => other,
        });
        match (&found, &known) {
            (Self::Record(new), Self::Record(old)) if new.is_newer_than(old) => found,
            (_, Self::Record(_)) | (Self::Failed, Self::Link(..)) => known,
            _ => found,
        }
    }
}

impl NameSources {
    pub(super) fn fixed_link(&self, domain: &Domain) -> Option<(String, Duration)> {
        self.fixed.0.get(domain).map(|path| (path.clone(), FIXED_TTL))
    }

    pub(super) async fn ask(&self, name: &IpnsName) -> Answer {
        match (name, &self.public) {
            (IpnsName::Domain(domain), _) => self.ask_dns(domain).await,
            (IpnsName::Key(_), None) => Answer::Nothing,
            (IpnsName::Key(key), Some(public)) => match timeout(PUBLIC_LIMIT, public.record(*key)).await {
                Ok(Some(record)) => {
                    // Otherwise a restart would bring the older record back.
                    if let Some(cluster) = self.cluster()
                        && cluster.record(*key).await.is_some_and(|kept| record.is_newer_than(&kept))
                    {
                        _ = cluster.keep(record.clone()).await;
                    }
                    Answer::Record(record.into())
                }
                Ok(None) => Answer::Nothing,
                Err(_) => Answer::Failed,
            },
        }
    }

    async fn ask_dns(&self, domain: &Domain) -> Answer {
        let Some(name) = dnslink::records_name(domain) else { return Answer::Nothing };
        match timeout(DNS_LIMIT, self.dns.texts(name)).await {
            Ok(Ok(records)) => {
                dnslink::choose(&records).map_or(Answer::Nothing, |(path, ttl)| Answer::Link(path, ttl))
            }
            failure => {
                tracing::debug!(target: "gateway", %domain, ?failure, "the name servers gave no answer");
                Answer::Failed
            }
        }
    }

    pub(super) fn cluster(&self) -> Option<Arc<dyn ClusterNames>> {
        self.cluster.get()?.upgrade()
    }
}
