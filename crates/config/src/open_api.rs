//! Finds APIs that anyone on the network could use without a password.

use crate::{address, format::ConfigFormat, sections::Config};
use cluster_core::Multiaddr;

/// The error for an API that is reachable from other machines but has no password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "refusing to start: {section} has no password, and other machines can reach its address {listen}. Set \
     {section}.basic_auth_credentials, or listen on a loopback address such as /ip4/127.0.0.1/tcp/9094. If a \
     firewall or proxy protects the API, start with --allow-open-api"
)]
pub struct OpenApiError {
    /// The API's section in the configuration.
    pub section: &'static str,
    /// The address that other machines can reach.
    pub listen: Multiaddr,
    /// The environment variable that set the address, if any.
    pub variable: Option<String>,
}

impl Config {
    /// Returns whether anybody on another machine can read this peer's content.
    pub fn serves_strangers(&self) -> bool {
        self.embedded.as_ref().is_some_and(|node| node.public)
            || self.https.is_some()
            || self.cluster.gateway_url.is_some()
            || !self
                .gateway
                .iter()
                .flat_map(|gateway| &gateway.listen_multiaddress)
                .all(crate::address::is_local)
    }

    /// Lists the APIs that other machines can use without authentication, with one exposed address per API.
    pub fn open_apis(&self) -> Vec<OpenApiError> {
        let apis = [("api.restapi", &self.restapi), ("api.pinsvcapi", &self.pinsvcapi)];
        let apis = apis.into_iter().filter_map(|(name, api)| Some((name, api.as_ref()?)));
        let apis = apis.filter(|(_, api)| api.basic_auth_credentials.is_none()).map(|(section, api)| {
            // Check the API's libp2p addresses too: connecting to them does not require the cluster secret.
            let lists = [
                ("http_listen_multiaddress", &api.http_listen_multiaddress),
                ("libp2p_listen_multiaddress", &api.libp2p_listen_multiaddress),
            ];
            (section, lists.to_vec())
        });
        let proxy = self.ipfsproxy.iter().filter(|proxy| proxy.basic_auth_credentials.is_none());
        let proxy =
            proxy.map(|proxy| ("api.ipfsproxy", vec![("listen_multiaddress", &proxy.listen_multiaddress)]));
        apis.chain(proxy).filter_map(|(section, lists)| self.open(section, lists)).collect()
    }

    fn open(
        &self,
        section: &'static str,
        lists: Vec<(&'static str, &Vec<Multiaddr>)>,
    ) -> Option<OpenApiError> {
        let open = lists.into_iter().flat_map(|(key, list)| list.iter().map(move |listen| (key, listen)));
        let open = open.filter(|(_, listen)| !address::is_local(listen));
        let mut open = open.map(|(key, listen)| OpenApiError {
            section,
            listen: listen.clone(),
            variable: self.listen_variables.get(&format!("{section}.{key}")).cloned(),
        });
        // Prefer to report an address from the file over one from the environment, because only the former may be
        // exposed by accident (see `is_meant_to_be_open`).
        let first = open.next()?;
        Some(if first.variable.is_none() {
            first
        } else {
            open.find(|o| o.variable.is_none()).unwrap_or(first)
        })
    }

    /// Returns whether exposing this API without a password is assumed to be intentional. This is assumed if
    /// the address comes from an environment variable (as in Go's Docker images and compose files) or from a
    /// `service.json`, so that Go IPFS Cluster's setups keep working. An address from a `service.toml` may be
    /// an oversight.
    pub fn is_meant_to_be_open(&self, open: &OpenApiError) -> bool {
        open.variable.is_some() || self.format == ConfigFormat::Json
    }
}
