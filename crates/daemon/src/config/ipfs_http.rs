//! The `ipfs_connector.ipfshttp` section (reference/configuration.md#ipfs_connectoripfshttp).

use super::{
    address::{AddressUse, tcp},
    declaration::keys,
    key::{HOUR, MINUTE, SECOND, key},
    key_type::{KeyType, Wrong, text, wrong},
    key_value::KeyValue,
    kind::Kind,
    secret_text::SecretText,
};
use cluster_core::Multiaddr;
use cluster_ipfs::ApiSecret;
use serde_json::Value;
use std::{net::Ipv4Addr, path::PathBuf, time::Duration};

keys! {
    /// Settings of the connection to the IPFS daemon.
    pub struct IpfsHttpConfig {
        /// Address of the daemon's RPC API.
        node_multiaddress: Multiaddr = key(tcp(Ipv4Addr::LOCALHOST, 5001)).used_as(AddressUse::Tcp),
        /// Only for a daemon with API.Authorizations: the AuthSecret of a user there, such as "bearer:token" or
        /// "basic:user:password".
        api_secret: Option<(SecretText, ApiSecret)> = key(None).hidden(),
        /// File that holds the API secret.
        api_secret_file: Option<PathBuf> = key(None).hidden(),
        /// How long this peer waits after its start before it connects its IPFS daemon to those of the other peers. The
        /// wait ends early when the peer has joined others by --bootstrap. 0s: it never connects the daemons.
        connect_swarms_delay: Option<Duration> = key(Some(30 * SECOND)),
        /// How long a short call to the daemon may take, and how long a listing of its pins may pause.
        ipfs_request_timeout: Duration = key(5 * MINUTE),
        /// How long a pin may go without progress.
        pin_timeout: Duration = key(2 * MINUTE),
        /// How long an unpin may take.
        unpin_timeout: Duration = key(3 * HOUR),
        /// How long a garbage collection may take.
        repogc_timeout: Duration = key(24 * HOUR),
        /// Also broadcast this peer's metrics, such as its free space, each time that this many pins have started or
        /// ended. 0 turns this off.
        informer_trigger_interval: Option<u64> = key(None),
        /// Never unpin anything on the daemon; each attempt fails with an error.
        unpin_disable: bool = key(false).hidden(),
    }
}

/// The API secret in two forms: the configured text, and the parsed value that is sent to the IPFS daemon.
impl KeyType for Option<(SecretText, ApiSecret)> {
    const KIND: Kind = Kind::Secret;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        match ApiSecret::parse(text(value)) {
            Ok(secret) => Ok(Some((SecretText::new(text(value)), secret))),
            Err(error) => wrong("an invalid value (not shown)", error.to_string()),
        }
    }

    fn write(&self) -> KeyValue {
        self.as_ref().map(|(written, _)| written.expose()).into()
    }
}
