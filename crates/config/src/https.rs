//! The `api.https` section (reference/configuration.md#apihttps).

use crate::{
    document::Document,
    embedded::parsed,
    notation::{ApiNames, AtLeast, CertificateNames, HttpsUrl, TcpAddresses},
    sections::Config,
};
use cluster_core::Multiaddr;
use multiaddr::Protocol;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use std::{net::IpAddr, path::PathBuf};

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
    /// A program that sets a TXT record for the authority. It gets "present" or "cleanup", the record's name, and its value.
    pub dns_command: Option<PathBuf>,
    /// A certificate of your own, in place of those from the authority. Needs ssl_key_file too.
    pub ssl_cert_file: Option<PathBuf>,
    /// Private key of that certificate.
    pub ssl_key_file: Option<PathBuf>,
}

impl HttpsConfig {
    /// Returns the port under which visitors reach HTTPS; `None` if the gateway is not served so.
    pub fn port(&self) -> Option<u16> {
        let own = self
            .listen_multiaddress
            .iter()
            .flatten()
            .find_map(|part| if let Protocol::Tcp(port) = part { Some(port) } else { None })?;
        Some(if self.public_port == 0 { own } else { self.public_port })
    }
}

/// Reads a domain, a wildcard or an IP address, and returns it as a certificate has it.
///
/// # Errors
/// What is expected instead.
pub fn certificate_name(text: &str) -> Result<String, &'static str> {
    if let Ok(ip) = text.trim_matches(['[', ']']).parse::<IpAddr>() {
        return Ok(ip.to_string());
    }
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let labels = Vec::from_iter(name.strip_prefix("*.").unwrap_or(&name).split('.'));
    let is_label = |label: &&str| {
        (1..64).contains(&label.len())
            && label.trim_matches('-') == *label
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    let is_domain =
        labels.iter().all(is_label) && labels.last().is_some_and(|last| last.parse::<u64>().is_err());
    // The limit of DNS is 253, but the name is that of a file too.
    (is_domain && name.len() <= 230).then_some(name).ok_or(
        "a name such as \"ipfs.example.org\" or \"*.ipfs.example.org\", or an IP address, without scheme and port; \
         other letters than a to z in punycode (xn--)",
    )
}

fn is_private(name: &str) -> bool {
    match name.parse() {
        Ok(IpAddr::V4(ip)) => {
            ip.is_private() || ip.is_loopback() || ip.is_link_local() || ip.is_unspecified()
        }
        Ok(IpAddr::V6(ip)) => ip.segments()[0] & 0xe000 != 0x2000,
        Err(_) => name
            .rsplit_once('.')
            .is_none_or(|(_, top)| ["local", "localhost", "internal", "lan"].contains(&top)),
    }
}

impl Document {
    pub(crate) fn check_https(&mut self, config: &Config, https: &HttpsConfig) {
        let has_mistake = self.has_mistake_in("api.https.domains");
        self.check_certificate_files("api.https", [&https.ssl_cert_file, &https.ssl_key_file]);
        let mut reject =
            |name, found: &str, expected| self.reject(&format!("api.https.{name}"), found, expected);
        if config.gateway.is_none() && !https.listen_multiaddress.is_empty() {
            reject(
                "listen_multiaddress",
                "addresses without a gateway",
                "a section [api.gateway] too, or an empty list",
            );
        }
        for (name, api) in [("restapi", &config.restapi), ("pinsvcapi", &config.pinsvcapi)] {
            if https.apis.iter().any(|listed| listed == name)
                && api.as_ref().is_some_and(|api| api.ssl_cert_file.is_some())
            {
                reject("apis", &format!("{name}, which has its own ssl_cert_file"), "only one of the two");
            }
        }
        if https.ssl_cert_file.is_some() || has_mistake {
            return;
        }
        let (has_http, has_dns) =
            (!https.redirect_listen_multiaddress.is_empty(), https.dns_command.is_some());
        if https.domains.is_empty() {
            reject("domains", "no name", "at least one, or ssl_cert_file and ssl_key_file");
        }
        for name in &https.domains {
            if https.acme_directory.contains(".letsencrypt.org/") && is_private(name) {
                reject(
                    "domains",
                    name,
                    "a public name or address: Let's Encrypt makes certificates for no others",
                );
            } else if name.starts_with('*') && !has_dns {
                reject(
                    "domains",
                    &format!("the wildcard {name}"),
                    "api.https.dns_command too (for init, set CLUSTER_HTTPS_DNSCOMMAND), because the authority checks it in DNS",
                );
            } else if !has_http && (!has_dns || name.parse::<IpAddr>().is_ok()) {
                reject(
                    "redirect_listen_multiaddress",
                    "no address",
                    "one where the authority can check the names, through port 80",
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConfigFormat, Environment};

    #[test]
    fn names_are_read_as_a_certificate_has_them() {
        let read = ["IPFS.Example.org.", "*.ipfs.example.org", "[3fff:0::1]"]
            .map(|text| certificate_name(text).unwrap());
        assert_eq!(read, ["ipfs.example.org", "*.ipfs.example.org", "3fff::1"]);
        for text in [
            "",
            "https://a.example",
            "a.example:443",
            "a.*.example",
            "../a",
            "a..example",
            "1.2.3",
            "bücher.example",
        ] {
            assert!(certificate_name(text).is_err(), "{text}");
        }
    }

    #[test]
    fn settings_with_which_no_certificate_can_come_are_refused() {
        let mistake = |https: &str| {
            let text = format!("[consensus.crdt]\n[api.gateway]\n[api.https]\n{https}");
            let read = Config::from_text(
                &text,
                "service.toml".as_ref(),
                ConfigFormat::Toml,
                &Environment::default(),
            );
            read.err().map(|error| error.to_string()).unwrap_or_default()
        };
        let no_http = "redirect_listen_multiaddress = []\ndns_command = 'set'\n";
        for name in ["localhost", "host.local", "10.0.0.1", "::1"] {
            assert!(mistake(&format!("domains = ['{name}']")).contains("a public name"), "{name}");
            assert_eq!(mistake(&format!("domains = ['{name}']\nacme_directory = 'https://own.example'")), "");
        }
        assert!(mistake("").contains("found no name"));
        assert!(mistake("domains = ['*.a.example']").contains("dns_command"));
        assert!(mistake(&format!("{no_http}domains = ['3fff::1']")).contains("port 80"));
        assert_eq!(mistake(&format!("{no_http}domains = ['a.example', '*.a.example']")), "");
        assert_eq!(mistake("ssl_cert_file = 'a'\nssl_key_file = 'b'"), "");
    }
}
