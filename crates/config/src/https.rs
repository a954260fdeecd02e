//! The `api.https` section (reference/configuration.md#apihttps).

use crate::{
    SecretText,
    embedded::parsed,
    notation::{ApiNames, AtLeast, CertificateNames, EabKey, HttpsUrl, TcpAddresses, decode_eab_key},
};
use cluster_core::Multiaddr;
use cluster_core::naming::Secret;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::path::PathBuf;

/// The variable of `domains`. If it is set, `init` writes the section.
pub const DOMAINS_VARIABLE: &str = "CLUSTER_HTTPS_DOMAINS";

/// Settings of HTTPS.
#[derive(Debug, Clone, PartialEq, SmartDefault, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct HttpsConfig {
    /// The domains and IP addresses that lead to this peer. It orders certificates for these, and for no others. A
    /// wildcard such as "*.ipfs.example.org" needs dns_command.
    #[serde(with = "CertificateNames")]
    pub domains: Vec<String>,
    /// Addresses on which the gateway is served over HTTPS. A public node takes WebSockets there too.
    #[default(parsed(&["/ip4/0.0.0.0/tcp/443", "/ip6/::/tcp/443"]))]
    #[serde(with = "TcpAddresses")]
    pub listen_multiaddress: Vec<Multiaddr>,
    /// Addresses of plain HTTP, which redirect to HTTPS. The authority checks the names there, through port 80.
    #[default(parsed(&["/ip4/0.0.0.0/tcp/80", "/ip6/::/tcp/80"]))]
    #[serde(with = "TcpAddresses")]
    pub redirect_listen_multiaddress: Vec<Multiaddr>,
    /// The port under which visitors reach HTTPS, if a router or a container maps it. 0 means the one that it listens on.
    #[serde(with = "AtLeast::<0>")]
    pub public_port: u16,
    /// The APIs that use the same certificates, on their own ports: "restapi", which has the web page, "pinsvcapi" and
    /// "ipfsproxy".
    #[serde(with = "ApiNames")]
    pub apis: Vec<String>,
    /// The ACME directory of the authority. To order from it is to accept its terms of service.
    #[default("https://acme-v02.api.letsencrypt.org/directory")]
    #[serde(with = "HttpsUrl")]
    pub acme_directory: String,
    /// A contact address for the authority, when the account is made.
    pub acme_email: Option<String>,
    /// The key ID for external account binding (EAB), which authorities other than Let's Encrypt may require.
    #[schemars(extend("hidden" = true))]
    pub acme_eab_id: Option<String>,
    /// The HMAC key for that, in base64.
    #[serde(with = "EabKey")]
    #[schemars(extend("hidden" = true))]
    pub acme_eab_key: Option<SecretText>,
    /// File that holds this key.
    #[schemars(extend("hidden" = true))]
    pub acme_eab_key_file: Option<PathBuf>,
    /// A program that sets a TXT record for the authority. It gets "present" or "cleanup", the record's name, and its value.
    pub dns_command: Option<PathBuf>,
    /// A certificate of your own, in place of those from the authority. Needs ssl_key_file too.
    pub ssl_cert_file: Option<PathBuf>,
    /// Private key of that certificate.
    pub ssl_key_file: Option<PathBuf>,
}

impl HttpsConfig {
    /// Returns the bytes of `acme_eab_key`.
    pub fn eab_key(&self) -> Option<Secret> {
        decode_eab_key(self.acme_eab_key.as_ref()?)
    }

    /// Returns the port under which visitors reach HTTPS; `None` if the gateway is not served so.
    pub fn port(&self) -> Option<u16> {
        let own = crate::public_urls::port_of(&self.listen_multiaddress)?;
        Some(if self.public_port == 0 { own } else { self.public_port })
    }
}
