//! API operations that say where clients reach this peer.

use super::BoxFuture;
use crate::Multiaddr;

/// Names the addresses of the gateway and the APIs.
pub trait EndpointApi: Send + Sync + 'static {
    /// Returns where the gateway of this peer, or that of its Kubo, listens.
    fn gateway(&self) -> BoxFuture<'_, Option<Multiaddr>>;

    /// Returns the URL under which browsers reach a gateway, if the operator has named one.
    fn gateway_url(&self) -> Option<&str>;

    /// Returns the public URL of the API with this section, such as "restapi".
    fn api_url(&self, api: &str) -> Option<&str>;
}
