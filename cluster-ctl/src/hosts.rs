//! Parses `--host`: multiaddresses, URLs, and `host:port`.

use crate::{domains::hosts_at, failure::Failure};
use cluster_client::{Family, Host};
use reqwest::Url;
use std::{
    fmt::Display,
    net::{IpAddr, SocketAddr},
};

/// The port of a host that is given without a scheme and without a port.
const USUAL_PORT: u16 = 9094;

/// The hosts to try, in their order.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Hosts {
    pub(crate) list: Vec<Host>,
    /// If they were given as URLs: whether these begin with `https`, and their path.
    pub(crate) url: Option<(bool, String)>,
}

impl Hosts {
    /// Each `/dnsaddr` entry is expanded to the hosts that it resolves to.
    pub(crate) async fn parse(list: &str) -> Result<Self, Failure> {
        let mut hosts = Self::default();
        for (place, text) in list.split(',').map(str::trim).enumerate() {
            let (named, url) = match hosts_at(text).await? {
                Some(named) => (named, None),
                None => parse_one(text).map(|(host, url)| (vec![host], url))?,
            };
            if place > 0 && url != hosts.url {
                return Err(failed("if one host is a URL, all must be, with the same scheme and path"));
            }
            hosts.list.extend(named);
            hosts.url = url;
        }
        Ok(hosts)
    }
}

fn parse_one(text: &str) -> Result<(Host, Option<(bool, String)>), Failure> {
    let has_scheme = text.contains("://");
    if text.starts_with('/') || !(has_scheme || text.contains([':', '.']) || text == "localhost") {
        return Ok((Host::parse(text).map_err(failed)?, None));
    }
    // No message repeats the text: it may have a password in it.
    if text.contains('@') {
        return Err(failed("leave user and password out of the URL, and give them in CLUSTER_CREDENTIALS"));
    }
    let url = if has_scheme { Url::parse(text) } else { Url::parse(&format!("tcp://{text}")) };
    let url = url.ok().filter(|url| matches!(url.scheme(), "http" | "https" | "tcp") && url.has_host());
    let url = url.filter(|url| has_scheme || url.path().len() <= 1);
    let url =
        url.ok_or_else(|| failed("expected a URL such as https://cluster.example, or a multiaddress"))?;
    let name = url.host_str().unwrap_or_default();
    let port = url.port_or_known_default().unwrap_or(USUAL_PORT);
    let host = match name.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => Host::Tcp(SocketAddr::new(ip, port)),
        Err(_) => Host::Dns { name: name.to_owned(), port, family: Family::Any },
    };
    // People copy the address of the web page.
    let path = url.path().trim_end_matches('/').trim_end_matches("/index.html");
    let path = path.strip_suffix("/ui").unwrap_or(path).to_owned();
    Ok((host, (url.scheme() != "tcp").then(|| (url.scheme() == "https", path))))
}

fn failed(problem: impl Display) -> Failure {
    Failure::client("parsing host multiaddress", problem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_the_host_the_scheme_and_the_path() {
        for (text, host, url) in [
            ("https://c.example", "/dns/c.example/tcp/443", Some((true, ""))),
            ("HTTPS://c.example:9094/pins/api/", "/dns/c.example/tcp/9094", Some((true, "/pins/api"))),
            ("http://127.0.0.1:9094/ui/#/pins", "/ip4/127.0.0.1/tcp/9094", Some((false, ""))),
            ("http://[::1]", "/ip6/::1/tcp/80", Some((false, ""))),
            ("localhost:80", "/dns/localhost/tcp/80", None),
            ("192.0.2.1", "/ip4/192.0.2.1/tcp/9094", None),
        ] {
            let (found, found_url) = parse_one(text).unwrap();
            assert_eq!(
                (&*found.to_string(), found_url),
                (host, url.map(|(tls, path)| (tls, path.to_owned())))
            );
        }
        for text in
            ["https://ann:hunter2@c.example", "ann:hunter2", "ftp://c.example", "ip4/127.0.0.1/tcp/9094"]
        {
            assert!(!parse_one(text).unwrap_err().to_string().contains("hunter2"));
        }
    }
}
