//! Hosts that must be reached without an HTTP proxy.

use std::net::IpAddr;

/// Returns whether a URL's host is this machine or a link-local address. Callers ignore `HTTP_PROXY` for such hosts,
/// because a proxy on another machine could not reach them.
pub fn is_reached_directly(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    match host.parse::<IpAddr>() {
        Ok(ip) => is_near(ip),
        // Subdomains of `localhost` are loopback names too (RFC 6761, section 6.3).
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    }
}

fn is_near(ip: IpAddr) -> bool {
    let ip = ip.to_canonical();
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    // Connecting to the unspecified address (`0.0.0.0` or `::`) reaches this machine.
    ip.is_loopback() || ip.is_unspecified() || is_link_local
}

#[cfg(test)]
mod tests {
    use super::is_reached_directly;

    #[test]
    fn this_machine_and_its_links_need_no_proxy() {
        for host in [
            "127.0.0.1",
            "127.9.9.9",
            "0.0.0.0",
            "169.254.7.7",
            "::1",
            "[::1]",
            "[fe80::1]",
            "::ffff:127.0.0.1",
            "localhost",
            "LocalHost.",
            "kubo.localhost",
        ] {
            assert!(is_reached_directly(host), "{host}");
        }
        for host in
            ["10.0.0.1", "192.168.1.1", "[2001:db8::1]", "fd00::1", "kubo", "localhost.example.org", ""]
        {
            assert!(!is_reached_directly(host), "{host}");
        }
    }
}
