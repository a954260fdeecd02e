//! The rules of the section `api.https`: they refuse settings with which no certificate can come.

use crate::{certificate_name::is_private, document::Document, https::HttpsConfig, sections::Config};
use std::net::IpAddr;

impl Document {
    pub(super) fn check_https(&mut self, config: &Config, https: &HttpsConfig) {
        let has_mistake = self.has_mistake_in("api.https.domains");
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
        if https.acme_eab_id.is_some() != https.acme_eab_key.is_some() {
            reject("acme_eab_id", "only one of acme_eab_id and acme_eab_key", "both, or none");
        }
        if https.ssl_cert_file.is_some() || has_mistake {
            return;
        }
        let has_http = !https.redirect_listen_multiaddress.is_empty();
        let has_dns = https.dns_command.is_some();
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
    use crate::{ConfigFormat, Environment, certificate_name};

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
