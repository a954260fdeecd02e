//! Finds content in text: CIDs, IPFS paths, `ipfs://` links and the links of gateways.

use cluster_client::{IpfsPath, parse_cid};
use percent_encoding::percent_decode_str;
use std::borrow::Cow;

/// Marks that stand between CIDs or around them, and may also be part of a link.
const MARKS: [char; 12] = [',', ';', '|', '"', '\'', '`', '<', '>', '(', ')', '[', ']'];

/// The content that a word names.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Link {
    /// A CID as it was written, or a path if the peer has to resolve it.
    pub(crate) target: String,
    /// The link's parameter `filename`, or empty.
    pub(crate) name: String,
}

impl Link {
    /// Parses a text that is one CID, path or link, and nothing else.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if is_cid(text) {
            return Some(Self { target: text.to_owned(), name: String::new() });
        }
        // A path is no URL: `%`, `?` and `#` in it belong to file names.
        if let Some(target) = target(text) {
            return Some(Self { target, name: String::new() });
        }
        let url = text.split('#').next()?;
        let (place, query) = url.split_once('?').unwrap_or((url, ""));
        let name = query.split('&').find_map(|pair| pair.strip_prefix("filename=")).unwrap_or_default();
        let name = decode(&name.replace('+', " ")).into_owned();
        Some(Self { target: target(&decode(&path_of(place)?))?, name })
    }

    /// Returns all links in `text`.
    pub(crate) fn all_in(text: &str) -> Vec<Self> {
        let parse = |word: &str| {
            let word = word.trim_start_matches(|c: char| !c.is_alphanumeric() && c != '/');
            Self::parse(word.trim_end_matches(|c: char| !c.is_alphanumeric() && !"_-".contains(c)))
        };
        let in_word = |word: &str| {
            let pieces: Vec<Self> = word.split(MARKS).filter_map(parse).collect();
            // The marks are part of a file name only if the word is one link.
            let whole = Self::parse(word.trim_end_matches(['.', ',', ';'])).filter(|_| pieces.len() < 2);
            whole.map_or(pieces, |link| vec![link])
        };
        text.split_whitespace().flat_map(in_word).collect()
    }
}

/// Returns whether `text` has a CID in any form, or what is left of a damaged one.
pub(crate) fn mentions_cid(text: &str) -> bool {
    cid_like(text).next().is_some() || !Link::all_in(text).is_empty()
}

/// Returns the runs of letters and digits in `text` that are CIDs, or look like mistyped or shortened ones.
pub(crate) fn cid_like(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|run| {
        let begins =
            |start: &str| run.get(..start.len()).is_some_and(|begin| begin.eq_ignore_ascii_case(start));
        let is_hex = || run.trim_start_matches("0x").bytes().all(|byte| byte.is_ascii_hexdigit());
        begins("bafy")
            || begins("bafk")
            || (run.len() >= 20 && begins("Qm"))
            || (run.len() >= 40 && !is_hex())
            || is_cid(run)
    })
}

/// Some short words and numbers happen to decode as CIDs, such as the size 916777216. They do not count.
fn is_cid(text: &str) -> bool {
    (text.len() >= 20 || text.starts_with("baf")) && parse_cid(text).is_ok()
}

fn target(path: &str) -> Option<String> {
    let path = IpfsPath::parse(path).ok()?;
    let whole = path.as_str();
    Some(if path.as_cid().is_some() { whole.rsplit('/').next()? } else { whole }.to_owned())
}

/// Returns the IPFS path for which a URL stands. The URL has no query, and may lack its scheme.
fn path_of(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("https", url));
    match scheme.to_ascii_lowercase().as_str() {
        "ipfs" => return Some(format!("/ipfs/{}", rest.trim_start_matches('/').trim_start_matches("ipfs/"))),
        "ipns" => return Some(format!("/ipns/{rest}")),
        "http" | "https" => {}
        _ => return None,
    }
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let subdomain = |kind| host.split_once(kind).map(|(label, _)| label);
    if let Some(cid) = subdomain(".ipfs.").or(Some(host)).filter(|label| is_cid(label)) {
        Some(format!("/ipfs/{cid}{path}"))
    } else if let Some(name) = subdomain(".ipns.") {
        // A subdomain writes the dots of a name as dashes, and its dashes twice.
        let parts: Vec<String> = name.split("--").map(|part| part.replace('-', ".")).collect();
        Some(format!("/ipns/{}{path}", parts.join("-")))
    } else if host.contains(MARKS) || host.contains(char::is_whitespace) {
        None
    } else if path.starts_with("/ipns/") {
        Some(path.to_owned())
    } else {
        let rest = format!("/{rest}");
        rest.find("/ipfs/").map(|at| rest[at..].to_owned())
    }
}

fn decode(text: &str) -> Cow<'_, str> {
    percent_decode_str(text).decode_utf8_lossy()
}
