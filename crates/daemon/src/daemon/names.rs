//! Gives the resolver of names its sources.

use super::DaemonError;
use cluster_config::Config;
use cluster_core::ports::{BoxFuture, content::SourceError};
use cluster_names::{Dns, NameSources, PublicRouting, RecordStore, Resolver, TxtRecord};
use std::{path::Path, sync::Arc};

/// The folder of the IPNS records, below the peer's.
pub(crate) const RECORDS_FOLDER: &str = "ipns-records";

/// The sources that the peer has by itself.
pub(super) struct Stored(NameSources);

impl Stored {
    pub(super) fn read(config: &Config, base: &Path) -> Result<Self, DaemonError> {
        let path = base.join(RECORDS_FOLDER);
        let records =
            RecordStore::open(path.clone()).map_err(|cause| DaemonError::Records { path, cause })?;
        let fixed = config.fixed_links.parse()?;
        Ok(Self(NameSources { records, fixed, dns: Arc::new(SystemDns), public: None }))
    }

    pub(super) fn resolver(self, public: Option<Arc<dyn PublicRouting>>) -> Resolver {
        Resolver::new(NameSources { public, ..self.0 })
    }
}

struct SystemDns;

impl Dns for SystemDns {
    fn texts(&self, name: String) -> BoxFuture<'_, Result<Vec<TxtRecord>, SourceError>> {
        Box::pin(async {
            cluster_net::txt_records(name).await.map_err(|error| SourceError(error.to_string()))
        })
    }
}
