//! Connects names to DNS and to the public network.

use bytes::Bytes;
use cluster_core::{
    PeerId,
    ports::{BoxFuture, RecordRouting, content::SourceError},
};
use cluster_ipns::{Dns, FixedLinks, IpnsRecord, NameSources, PublicRouting, Resolver, TxtRecord};
use std::{net::IpAddr, sync::Arc};

/// Where releases up to 0.4.0 keep IPNS records, below the peer's folder.
pub(crate) const RECORDS_FOLDER: &str = "ipns-records";

pub(super) fn resolver(fixed: FixedLinks, public: Option<Arc<dyn PublicRouting>>) -> Resolver {
    Resolver::new(NameSources { cluster: Default::default(), fixed, dns: Arc::new(SystemDns), public })
}

struct SystemDns;

impl Dns for SystemDns {
    fn addresses(&self, name: String) -> BoxFuture<'_, Vec<IpAddr>> {
        Box::pin(async {
            tokio::net::lookup_host((name, 0)).await.into_iter().flatten().map(|found| found.ip()).collect()
        })
    }

    fn texts(&self, name: String) -> BoxFuture<'_, Result<Vec<TxtRecord>, SourceError>> {
        Box::pin(async {
            cluster_net::txt_records(name).await.map_err(|error| SourceError(error.to_string()))
        })
    }
}

pub(super) struct PublicRecords(pub(super) Arc<dyn PublicRouting>);

impl RecordRouting for PublicRecords {
    fn find(&self, key: PeerId) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move { Some(self.0.record(key).await?.bytes().clone()) })
    }

    fn put(&self, key: PeerId, record: Bytes) -> BoxFuture<'_, Result<(), SourceError>> {
        let record =
            IpnsRecord::stored(key, &record).ok_or_else(|| SourceError("the record is malformed".to_owned()));
        Box::pin(async { self.0.publish(record?).await })
    }
}
