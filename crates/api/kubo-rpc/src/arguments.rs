//! Parses arguments and options of a call. Kubo's RPC has them in the path and in the query.

use crate::error::ProxyError;
use cluster_core::go_duration;
use http::Uri;
use percent_encoding::percent_decode_str;
use std::time::Duration;

pub(crate) struct Arguments {
    /// Positional arguments given as path segments after the command. They precede the query's `arg` parameters.
    in_path: Vec<String>,
    in_query: Vec<(String, String)>,
}

impl Arguments {
    pub(crate) fn of(uri: &Uri) -> Self {
        Self::after(2, uri)
    }

    /// Reads the arguments of a command whose name has so many `words`.
    pub(crate) fn after(words: usize, uri: &Uri) -> Self {
        // `/api/v0` has three segments, counting the empty one before the first slash.
        let after = uri.path().split('/').skip(3 + words).filter(|text| !text.is_empty());
        let in_path = after.map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned()).collect();
        Self {
            in_path,
            in_query: form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes())
                .into_owned()
                .collect(),
        }
    }

    /// Returns the positional arguments.
    pub(crate) fn plain(&self) -> Vec<String> {
        let in_query = self.in_query.iter().filter(|(name, _)| name == "arg").map(|(_, value)| value);
        self.in_path.iter().chain(in_query).cloned().collect()
    }

    /// Returns whether an option is present, even if it is empty.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.find(&[name]).is_some()
    }

    /// Returns the value of the first option with one of these names; `None` if it is missing or empty.
    pub(crate) fn text(&self, names: &[&str]) -> Option<&str> {
        self.find(names).filter(|value| !value.is_empty())
    }

    /// Returns a boolean option, or `None` if it is missing or invalid. An option given without a value is `true`.
    pub(crate) fn switch(&self, names: &[&str]) -> Option<bool> {
        match self.find(names)?.to_ascii_lowercase().as_str() {
            "" | "1" | "t" | "true" => Some(true),
            "0" | "f" | "false" => Some(false),
            _ => None,
        }
    }

    /// Returns an option that is an integer; `None` if it is missing or empty.
    pub(crate) fn number(&self, names: &[&'static str]) -> Result<Option<i64>, ProxyError> {
        self.text(names).map(|text| integer(text).ok_or(ProxyError::Number(names[0]))).transpose()
    }

    /// Fails if one of these options has a value that is not a boolean.
    pub(crate) fn check_switches(&self, names: &[&'static str]) -> Result<(), ProxyError> {
        let invalid = names.iter().find(|name| self.has(name) && self.switch(&[name]).is_none());
        invalid.map_or(Ok(()), |name| Err(ProxyError::Switch(name)))
    }

    /// Returns the options of the query, with their values.
    pub(crate) fn options(&self) -> impl Iterator<Item = (&str, &str)> {
        self.in_query.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    fn find(&self, names: &[&str]) -> Option<&str> {
        let mut found = self.in_query.iter().filter(|(name, _)| names.contains(&name.as_str()));
        found.next().map(|(_, value)| value.as_str())
    }

    pub(crate) fn time_limit(&self) -> Option<Duration> {
        go_duration::parse(self.text(&["timeout"])?).ok().filter(|limit| !limit.is_zero())
    }
}

/// Turns a link such as `ipfs://<cid>/a`, or a path without its `/ipfs/`, into a full path.
pub(crate) fn with_namespace(text: &str) -> String {
    let link = text.split_once(':').map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest));
    match link {
        Some((scheme, rest)) if ["ipfs", "ipns", "ipld"].contains(&scheme.as_str()) => {
            format!("/{scheme}/{}", rest.strip_prefix("//").unwrap_or(rest))
        }
        _ if text.starts_with('/') => text.to_owned(),
        _ => format!("/ipfs/{text}"),
    }
}

/// Reads an integer as Kubo does. Clients write modes in octal, with a leading zero.
pub(crate) fn integer(text: &str) -> Option<i64> {
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let split = |(prefix, radix)| Some((text.strip_prefix(prefix).filter(|rest| !rest.is_empty())?, radix));
    let (digits, radix) = prefixes.into_iter().find_map(split)?;
    i64::from_str_radix(digits, radix).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_in_path_and_query_are_read() {
        let uri: Uri =
            "/api/v0/pin/add/a%20b?arg=c&s&type=direct&arg=%2Fipfs%2Fd&recursive=f&x=".parse().unwrap();
        let arguments = Arguments::of(&uri);
        assert_eq!(arguments.plain(), ["a b", "c", "/ipfs/d"]);
        assert_eq!(arguments.switch(&["stream", "s"]), Some(true));
        assert_eq!(arguments.switch(&["recursive"]), Some(false));
        assert_eq!((arguments.text(&["type", "t"]), arguments.text(&["x"])), (Some("direct"), None));
        assert!(arguments.has("x") && !arguments.has("y"));
        assert!(Arguments::of(&"/api/v0/pin/ls/".parse().unwrap()).plain().is_empty());
    }
}
