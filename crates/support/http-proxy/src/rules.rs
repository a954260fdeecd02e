//! Reads `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. Go's HTTP client ignores `ALL_PROXY`.

use crate::exception::Exception;
use cluster_core::is_reached_directly;
use reqwest::{Proxy, Url};
use std::sync::LazyLock;

static RULES: LazyLock<Rules> = LazyLock::new(|| Rules::read(|name| std::env::var(name).ok()));

/// Returns the setting for `ClientBuilder::proxy`. It decides for each request, and so for each redirect.
pub fn from_environment() -> Proxy {
    Proxy::custom(|url| RULES.proxy_for(url).cloned())
}

/// Returns the URL of the proxy for a request, with its password. Its scheme is `http`, `https` or `socks5h`.
pub fn proxy_for(url: &str) -> Option<&'static str> {
    RULES.proxy_for(&Url::parse(url).ok()?).map(Url::as_str)
}

/// Returns whether even a client of plain HTTP needs CA certificates, because it reaches its proxy over TLS.
pub fn needs_ca_certificates() -> bool {
    RULES.http.as_ref().is_some_and(|proxy| proxy.scheme() == "https")
}

/// Does not implement `Debug`, because the URLs may have passwords.
struct Rules {
    http: Option<Url>,
    https: Option<Url>,
    exceptions: Vec<Exception>,
}

impl Rules {
    fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let non_empty = |name: &str| variable(name).filter(|value| !value.is_empty());
        let either =
            |name: &str| non_empty(name).or_else(|| non_empty(&name.to_lowercase())).unwrap_or_default();
        Self {
            // In a CGI script, a visitor sets this variable with the header `Proxy`.
            http: parse_proxy(&either("HTTP_PROXY")).filter(|_| non_empty("REQUEST_METHOD").is_none()),
            https: parse_proxy(&either("HTTPS_PROXY")),
            exceptions: either("NO_PROXY").split(',').filter_map(Exception::parse).collect(),
        }
    }

    fn proxy_for(&self, url: &Url) -> Option<&Url> {
        let proxy = if url.scheme() == "https" { self.https.as_ref()? } else { self.http.as_ref()? };
        let is_direct =
            is_reached_directly(url.host_str()?) || self.exceptions.iter().any(|entry| entry.matches(url));
        (!is_direct).then_some(proxy)
    }
}

fn parse_proxy(text: &str) -> Option<Url> {
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let (scheme, default_port) = match scheme.to_ascii_lowercase().as_str() {
        // Go always lets a SOCKS proxy resolve the names.
        "socks5" | "socks5h" => ("socks5h", 1080),
        "https" => ("https", 443),
        _ => ("http", 80),
    };
    let mut url = Url::parse(&format!("{scheme}://{rest}")).ok()?;
    url.set_port(url.port().or(Some(default_port))).ok().map(|()| url)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(variables: &[(&str, &str)], url: &str) -> Option<String> {
        let rules = Rules::read(|name| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned()));
        rules.proxy_for(&url.parse().unwrap()).map(Url::to_string)
    }

    #[test]
    fn exceptions_match_as_in_go() {
        for (list, direct, proxied) in [
            ("", "localhost:1 127.0.0.2 [::1]", "kubo kubo. 10.0.0.1"),
            ("a, * ", "kubo 10.0.0.1", ""),
            ("Corp.test", "corp.test a.b.CORP.test:1", "mycorp.test corp.test.org"),
            (".corp.test,*.lan", "a.corp.test a.lan", "corp.test lan"),
            ("kubo:5001,*.lan:80", "kubo:5001 a.kubo:5001 a.lan", "kubo a.lan:81"),
            ("10.1.2.3/16,fd00::/8", "10.1.9.9:1 [fd00::1] [::ffff:10.1.0.1]", "10.2.0.1 kubo"),
            ("10.0.0.1:1,[fd00::1]:1,fd00::2", "10.0.0.1:1 [fd00::1]:1 [fd00::2]:7", "10.0.0.1 [fd00::1]"),
            ("bücher.test", "xn--bcher-kva.test", "bucher.test"),
            ("a b,*c,:80,http://d,e:x,10.*,.1,.", "", "a b c d e 10.0.0.1"),
        ] {
            for (hosts, is_proxied) in [(direct, false), (proxied, true)] {
                for host in hosts.split_whitespace() {
                    let found = proxy(&[("HTTP_PROXY", "p"), ("no_proxy", list)], &format!("http://{host}"));
                    assert_eq!(found.is_some(), is_proxied, "{host} with {list:?}");
                }
            }
        }
    }

    #[test]
    fn each_scheme_has_its_own_variable() {
        for (variables, http, https) in [
            ([("ALL_PROXY", "http://p"), ("all_proxy", "socks5://p")], None, None),
            ([("HTTP_PROXY", "p:1"), ("http_proxy", "q")], Some("http://p:1/"), None),
            ([("HTTPS_PROXY", ""), ("https_proxy", "u:a@b@q")], None, Some("http://u:a%40b@q/")),
            ([("HTTP_PROXY", "socks5://p"), ("HTTPS_PROXY", "a b")], Some("socks5h://p:1080"), None),
            ([("HTTP_PROXY", "p"), ("REQUEST_METHOD", "GET")], None, None),
        ] {
            assert_eq!(proxy(&variables, "http://kubo").as_deref(), http, "{variables:?}");
            assert_eq!(proxy(&variables, "https://kubo").as_deref(), https, "{variables:?}");
        }
    }
}
