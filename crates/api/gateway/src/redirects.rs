//! The file `_redirects` of a site: what to answer for a path that does not exist (reference/gateway.md#redirects).

use crate::{headers::in_location, url_path::names_of};
use http::StatusCode;
use percent_encoding::{CONTROLS, utf8_percent_encode};

pub(crate) const FILE_NAME: &[u8] = b"_redirects";

/// The format's limit for the file, in bytes.
pub(crate) const MAX_FILE: u64 = 64 << 10;

/// A rule can repeat a long path thousands of times, so the result is limited too.
const MAX_TARGET: usize = 16 << 10;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RedirectsError {
    #[error("could not parse _redirects: redirects file size cannot exceed {MAX_FILE} bytes")]
    TooLarge,
    #[error("could not parse _redirects: line {0}: {1}")]
    Line(usize, &'static str),
    #[error("a rule of _redirects gives a URL of more than {MAX_TARGET} bytes")]
    LongTarget,
}

struct Rule<'a> {
    /// The names of the path, without a final `*`.
    from: Vec<Vec<u8>>,
    has_splat: bool,
    to: &'a str,
    status: StatusCode,
}

/// Returns the status and the target of the first rule of `file` that matches. A mistake on any line is an error.
pub(crate) fn apply(file: &str, names: &[Vec<u8>]) -> Result<Option<(StatusCode, String)>, RedirectsError> {
    let lines = (1..).zip(file.trim_start_matches('\u{feff}').lines().map(str::trim));
    let rules = lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .map(|(number, line)| Rule::read(line).map_err(|why| RedirectsError::Line(number, why)));
    let rules: Vec<_> = rules.collect::<Result<_, _>>()?;
    let found = rules.iter().find(|rule| rule.matches(names));
    found.map(|rule| Ok((rule.status, rule.target(names)?))).transpose()
}

/// Adds the request's `query` to the target of a redirect. As with Kubo, both keep their parameters, sorted by name.
pub(crate) fn with_query(target: &str, query: Option<&str>) -> String {
    let Some(query) = query.filter(|query| !query.is_empty()) else { return target.to_owned() };
    let (url, fragment) = target.split_at(target.find('#').unwrap_or(target.len()));
    let (path, own) = url.split_once('?').unwrap_or((url, ""));
    let mut pairs = Vec::from_iter(own.split('&').chain(query.split('&')).filter(|pair| !pair.is_empty()));
    pairs.sort_by_key(|pair| pair.split('=').next());
    format!("{path}?{}{fragment}", pairs.join("&"))
}

impl<'a> Rule<'a> {
    fn read(line: &'a str) -> Result<Self, &'static str> {
        let (from, to, status) = match line.split_whitespace().collect::<Vec<_>>()[..] {
            [from, to] => (from, to, "301"),
            [from, to, status] => (from, to, status),
            _ => return Err("expected <from> <to> [<status>]"),
        };
        let status = status.parse::<StatusCode>().ok();
        let status =
            status.filter(|status| matches!(status.as_u16(), 200 | 301..=303 | 307 | 308 | 404 | 410 | 451));
        let status =
            status.ok_or("the status must be 200, 301, 302, 303, 307, 308, 404, 410 or 451, without !")?;
        if !from.starts_with('/') || from.strip_suffix('*').unwrap_or(from).contains('*') {
            return Err("<from> must begin with /, and can have * only at its end");
        }
        let scheme = to.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
        let is_url = matches!(scheme.as_deref(), Some("http" | "https" | "ipfs" | "ipns"));
        if !to.starts_with('/') && !is_url {
            return Err("<to> must be a URL, or begin with /");
        }
        let front = from.strip_suffix("/*");
        Ok(Self { from: names_of(front.unwrap_or(from)), has_splat: front.is_some(), to, status })
    }

    fn matches(&self, names: &[Vec<u8>]) -> bool {
        (if self.has_splat { names.len() > self.from.len() } else { names.len() == self.from.len() })
            && self.from.iter().zip(names).all(|(wanted, name)| wanted.starts_with(b":") || wanted == name)
    }

    fn target(&self, names: &[Vec<u8>]) -> Result<String, RedirectsError> {
        // The values are encoded, so that a visitor's path cannot name another host.
        let value = |names: &[Vec<u8>]| {
            names.iter().map(|name| in_location(name).to_string()).collect::<Vec<_>>().join("/")
        };
        let placeholders = self.from.iter().zip(names.chunks(1));
        let named = placeholders.filter_map(|(wanted, name)| Some((wanted.strip_prefix(b":")?, value(name))));
        let splat = (&b"splat"[..], value(&names[self.from.len()..]));
        let values = Vec::from_iter([splat].into_iter().chain(named).filter(|(name, _)| !name.is_empty()));
        let mut pieces = self.to.split(':');
        let mut target = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            // A name may have any characters, and anything may follow it.
            let found = values.iter().filter(|(name, _)| piece.as_bytes().starts_with(name));
            match found.max_by_key(|(name, _)| name.len()) {
                Some((name, value)) => target.extend([value, piece.get(name.len()..).unwrap_or_default()]),
                None => target.extend([":", piece]),
            }
            if target.len() > MAX_TARGET {
                return Err(RedirectsError::LongTarget);
            }
        }
        Ok(utf8_percent_encode(&target, CONTROLS).to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(file: &str, path: &str) -> Result<Option<String>, RedirectsError> {
        Ok(apply(file, &names_of(path))?.map(|(status, to)| format!("{} {to}", status.as_u16())))
    }

    #[test]
    fn the_first_rule_that_matches_is_filled_in() {
        let file =
            "# old\r\n/p/:a/:ab /:ab/:a.html 302\r\n\n/out https://other.example:8443/ä\n/old/* /:splat\n";
        for (path, expected) in [
            ("/p/1/:a/", Some("302 /:a/1.html")),
            ("/p/1", None),
            ("/out", Some("301 https://other.example:8443/%C3%A4")),
            ("/out/more", None),
            ("/old/", None),
            ("/old//evil.example/x", Some("301 /evil.example/x")),
            ("/old/%2F%5Cevil.example%0D%0Aa:b", Some("301 /%5Cevil.example%0D%0Aa:b")),
        ] {
            assert_eq!(target(file, path).unwrap().as_deref(), expected, "{path}");
        }
        assert_eq!(with_query("/a?x=1&y=2#top", Some("y=3")), "/a?x=1&y=2&y=3#top");
    }

    #[test]
    fn mistakes_and_huge_targets_are_errors() {
        for line in
            ["/a", "/a /b 301!", "/a /b 500", "a /b", "/*/a /b", "/a javascript:alert(1)", "/a /b 301 x"]
        {
            assert!(
                matches!(target(&format!("/x /y\n{line}"), "/x"), Err(RedirectsError::Line(2, _))),
                "{line}"
            );
        }
        let repeating = format!("/* /{}", ":splat".repeat(10_000));
        assert_eq!(target(&repeating, &"/a".repeat(5000)), Err(RedirectsError::LongTarget));
    }
}
