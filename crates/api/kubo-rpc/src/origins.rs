//! The web pages and extensions that the proxy admits by itself: its own origin, and `cors_allowed_origins`.

use cluster_api_server::{
    CorsRules, ServerConfig,
    admission::{
        cors::Cors,
        web_pages::{Effect, WebPages},
    },
};
use http::{
    HeaderValue,
    header::{ORIGIN, REFERER, USER_AGENT},
    request::Parts,
};
use multiaddr::Protocol;

pub(crate) struct Origins {
    admitted: WebPages,
    pub(crate) cors: Cors,
}

impl Origins {
    pub(crate) fn new(config: &ServerConfig) -> Self {
        let mut config = config.clone();
        let origins = &mut config.cors.allowed_origins;
        origins.retain(|origin| origin != "*");
        for part in config.listen.iter().flatten() {
            if let Protocol::Tcp(port) = part {
                origins
                    .extend(["127.0.0.1", "[::1]", "localhost"].map(|host| format!("http://{host}:{port}")));
            }
        }
        let rules = CorsRules {
            allowed_methods: vec!["POST".to_owned()],
            allowed_headers: vec!["*".to_owned()],
            ..config.cors.clone()
        };
        Self { admitted: WebPages::new(&config), cors: Cors::new(rules) }
    }

    /// Returns the origin of a request that is admitted.
    pub(crate) fn admit(&self, head: &Parts) -> Option<HeaderValue> {
        head.headers.get(ORIGIN).filter(|_| self.admitted.check(head, Effect::Changes).is_ok()).cloned()
    }
}

/// Makes an admitted request look like a program's, or the IPFS daemon would apply its own list too.
pub(crate) fn remove_signs_of_browser(head: &mut Parts) {
    for name in [ORIGIN.as_str(), REFERER.as_str(), USER_AGENT.as_str(), "sec-fetch-site"] {
        head.headers.remove(name);
    }
}
