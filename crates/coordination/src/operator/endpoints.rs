//! Says where clients reach the gateway and the APIs of this peer.

use crate::OperatorConfig;
use cluster_core::{
    Multiaddr,
    ports::{BoxFuture, EndpointApi, IpfsConnector},
};
use std::sync::Arc;

pub(crate) struct Endpoints {
    pub(crate) config: OperatorConfig,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
}

impl EndpointApi for Endpoints {
    fn gateway(&self) -> BoxFuture<'_, Option<Multiaddr>> {
        Box::pin(async move {
            if self.config.gateway.is_some() {
                return self.config.gateway.clone();
            }
            // The value is JSON: an address, or a list of them.
            let value = self.ipfs.config_value("Addresses.Gateway".to_owned()).await.ok()??;
            value.split('"').nth(1)?.parse().ok().filter(|address: &Multiaddr| !address.is_empty())
        })
    }

    fn gateway_url(&self) -> Option<&str> {
        self.config.gateway_url.as_deref()
    }

    fn api_url(&self, api: &str) -> Option<&str> {
        self.config.api_urls.get(api).map(String::as_str)
    }
}
