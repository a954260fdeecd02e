//! Reads and writes the path of a URL.

use crate::headers::in_path;
use http::request::Parts;
use percent_encoding::percent_decode_str;

/// Decodes a path, and returns its names without `.` and `..`. So a path has one form, which denylists rely on.
pub(crate) fn names_of(path: &str) -> Vec<Vec<u8>> {
    let mut names = Vec::new();
    for name in percent_decode_str(path).collect::<Vec<u8>>().split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => drop(names.pop()),
            _ => names.push(name.to_vec()),
        }
    }
    names
}

/// Returns `/a/b` for two names, and nothing for none.
pub(crate) fn path_of(names: &[Vec<u8>]) -> String {
    names.iter().map(|name| format!("/{}", in_path(name))).collect()
}

/// Returns the path of `names` with the request's final slash and query.
pub(crate) fn rest_of_url(head: &Parts, names: &[Vec<u8>]) -> String {
    let slash = if head.uri.path().ends_with('/') { "/" } else { "" };
    let query = head.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    format!("{}{slash}{query}", path_of(names))
}
