//! The names for which there can be certificates.

use std::net::IpAddr;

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

/// Returns whether no public authority would certify `name`.
pub(crate) fn is_private(name: &str) -> bool {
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
