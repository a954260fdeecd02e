//! Redirects non-canonical paths such as `//pins` and `/pins/` to the canonical path (reference/rest-api.md#server).

use crate::reply::{Reply, empty};
use http::{HeaderValue, StatusCode, Uri, header};

/// Returns a redirect if the path is not canonical.
pub fn redirect(uri: &Uri) -> Option<Reply> {
    let path = uri.path();
    // Collapse double slashes before stripping the trailing slash. Otherwise `//host/` would redirect to `//host`,
    // which browsers treat as another host.
    if let Some(clean) = cleaned(path) {
        return Some(to(StatusCode::MOVED_PERMANENTLY, &clean, uri.query()));
    }
    // `/` is not redirected. (Go IPFS Cluster redirects it to itself, forever.) The web page needs its slash, because its
    // links are relative.
    let shorter = path.strip_suffix('/').filter(|shorter| !matches!(*shorter, "" | "/ui"))?;
    Some(to(StatusCode::TEMPORARY_REDIRECT, shorter, uri.query()))
}

fn to(status: StatusCode, path: &str, query: Option<&str>) -> Reply {
    let mut reply = empty(status);
    let target = query.map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    if let Ok(value) = HeaderValue::from_str(&target) {
        reply.headers_mut().insert(header::LOCATION, value);
    }
    reply
}

/// Removes double slashes and dot segments from a path, but not a slash at its end. Returns `None` if there is nothing
/// to remove.
fn cleaned(path: &str) -> Option<String> {
    let is_clean = !path.contains("//") && !path.split('/').any(|s| matches!(s, "." | ".."));
    if is_clean || !path.starts_with('/') {
        return None;
    }
    let mut clean: Vec<&str> = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => {
                clean.pop();
            }
            other => clean.push(other),
        }
    }
    let end = if path.ends_with('/') && !clean.is_empty() { "/" } else { "" };
    Some(format!("/{}{end}", clean.join("/")))
}

/// Leads from `/` or `/ui` to the web page.
pub fn to_page() -> Reply {
    let mut reply = empty(StatusCode::TEMPORARY_REDIRECT);
    // Relative, because a reverse proxy may serve the API below a path.
    reply.headers_mut().insert(header::LOCATION, HeaderValue::from_static("ui/"));
    reply
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redirected(uri: &str) -> Option<(u16, String)> {
        let reply = redirect(&uri.parse().unwrap())?;
        let location = reply.headers()[header::LOCATION].to_str().unwrap().to_owned();
        Some((reply.status().as_u16(), location))
    }

    #[test]
    fn only_unusual_paths_are_redirected() {
        for path in ["/", "/pins", "/pins/ipfs/a/b?x=//y/", "/a..b"] {
            assert_eq!(redirected(path), None, "{path}");
        }
        for (path, status, location) in [
            ("/pins/?local=true", 307, "/pins?local=true"),
            ("//pins", 301, "/pins"),
            ("//evil.example/", 301, "/evil.example/"),
            ("/pins/./x/../y", 301, "/pins/y"),
            ("/../..", 301, "/"),
            ("//", 301, "/"),
        ] {
            assert_eq!(redirected(path), Some((status, location.to_owned())), "{path}");
        }
    }
}
