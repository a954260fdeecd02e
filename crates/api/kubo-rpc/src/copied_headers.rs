//! Headers copied from the IPFS daemon into responses to intercepted calls (`extract_headers_extra`).

use crate::upstream::Upstream;
use http::{HeaderMap, HeaderName, header::AUTHORIZATION, uri::PathAndQuery};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Timeout for refreshing the headers from the daemon. If it expires, the stale headers are used.
const LIMIT: Duration = Duration::from_secs(2);

/// How long to wait before retrying after a failed attempt to fetch the IPFS daemon's headers.
const DELAY: Duration = Duration::from_secs(10);

/// The headers to copy, cached from the daemon's last response.
pub(crate) struct CopiedHeaders {
    path: PathAndQuery,
    names: Vec<HeaderName>,
    ttl: Duration,
    /// The cached headers; `None` until they are first requested from the IPFS daemon.
    cached: Mutex<Option<Cached>>,
}

struct Cached {
    headers: HeaderMap,
    /// When the cached headers expire; `None` means never.
    until: Option<Instant>,
}

impl CopiedHeaders {
    /// Creates a cache of the headers `names`, fetched by requesting `path` from the daemon. A zero `ttl` never
    /// expires.
    pub(crate) fn new(path: String, names: &[String], ttl: Duration) -> Self {
        let names = names.iter().filter_map(|name| {
            let parsed = name.parse();
            if parsed.is_err() {
                tracing::warn!(
                    target: "ipfsproxy", name,
                    "ignoring an invalid header name in the setting api.ipfsproxy.extract_headers_extra"
                );
            }
            parsed.ok()
        });
        let names = names.collect();
        let path = path.parse().unwrap_or_else(|_| {
            tracing::warn!(
                target: "ipfsproxy", path,
                "the setting api.ipfsproxy.extract_headers_path is not a valid path; using /api/v0/version \
                 instead"
            );
            PathAndQuery::from_static("/api/v0/version")
        });
        Self { path, names, ttl, cached: Mutex::default() }
    }

    /// Returns the IPFS daemon's headers to copy into the proxy's own responses, refreshing the cache if it has
    /// expired.
    pub(crate) async fn read(&self, daemon: &Upstream, client: &HeaderMap) -> HeaderMap {
        if self.names.is_empty() {
            return HeaderMap::new();
        }
        if let Some(headers) = self.current() {
            return headers;
        }
        let client = client.get(AUTHORIZATION).map(|value| (AUTHORIZATION, value.clone()));
        let call = daemon.call(self.path.clone(), client.into_iter().collect());
        let (headers, until) = match tokio::time::timeout(LIMIT, call).await {
            Ok(Ok(reply)) => {
                let until = (!self.ttl.is_zero()).then(|| Instant::now() + self.ttl);
                (Some(self.pick(reply.headers())), until)
            }
            failed => {
                let cause = match failed {
                    Ok(answered) => answered.err().map(|error| error.to_string()).unwrap_or_default(),
                    Err(_) => "no answer in time".to_owned(),
                };
                tracing::warn!(
                    target: "ipfsproxy", cause,
                    "cannot fetch HTTP headers from the IPFS daemon; the proxy's responses will use the \
                     previously fetched headers, if any"
                );
                (None, Some(Instant::now() + DELAY))
            }
        };
        let mut cached = self.cached.lock();
        let before = cached.take().map(|cached| cached.headers);
        cached.insert(Cached { headers: headers.or(before).unwrap_or_default(), until }).headers.clone()
    }

    /// Returns the cached headers, or `None` if the caller should refresh them. After expiry, only the first caller
    /// gets `None`; the others get the stale headers during the refresh.
    fn current(&self) -> Option<HeaderMap> {
        let mut cached = self.cached.lock();
        let now = Instant::now();
        let cached = cached.as_mut()?;
        if cached.until.is_some_and(|until| now >= until) {
            cached.until = Some(now + DELAY);
            return None;
        }
        Some(cached.headers.clone())
    }

    fn pick(&self, headers: &HeaderMap) -> HeaderMap {
        let mut picked = HeaderMap::new();
        for name in &self.names {
            for value in headers.get_all(name) {
                picked.append(name, value.clone());
            }
        }
        picked
    }
}
