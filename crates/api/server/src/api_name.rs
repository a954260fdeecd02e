//! The names of the APIs in the configuration and in the log.

/// An API that a peer serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApiName {
    /// The REST API.
    Rest,
    /// The Pinning Service API.
    Pinning,
    /// The IPFS proxy.
    Proxy,
    /// The gateway.
    Gateway,
    /// The gateway over HTTPS, without a proxy before it.
    Https,
    /// The port that leads from HTTP to HTTPS.
    Redirect,
    /// The metrics for Prometheus.
    Metrics,
}

impl ApiName {
    /// Returns the name of the API in the log and in traces.
    pub(crate) fn log_name(self) -> &'static str {
        match self {
            Self::Rest => "restapi",
            Self::Pinning => "pinsvcapi",
            Self::Proxy => "ipfsproxy",
            Self::Gateway | Self::Https | Self::Redirect => "gateway",
            Self::Metrics => "cluster",
        }
    }

    /// Returns the name of this API's configuration section.
    pub(crate) fn section(self) -> &'static str {
        match self {
            Self::Rest => "api.restapi",
            Self::Pinning => "api.pinsvcapi",
            Self::Proxy => "api.ipfsproxy",
            Self::Gateway => "api.gateway",
            Self::Https | Self::Redirect => "api.https",
            Self::Metrics => "observations.metrics",
        }
    }

    /// Returns the configuration key for this API's listen addresses.
    pub(crate) fn listen_setting(self) -> &'static str {
        match self {
            Self::Rest => "api.restapi.http_listen_multiaddress",
            Self::Pinning => "api.pinsvcapi.http_listen_multiaddress",
            Self::Proxy => "api.ipfsproxy.listen_multiaddress",
            Self::Gateway => "api.gateway.listen_multiaddress",
            Self::Https => "api.https.listen_multiaddress",
            Self::Redirect => "api.https.redirect_listen_multiaddress",
            Self::Metrics => "observations.metrics.prometheus_endpoint",
        }
    }

    /// Returns the configuration key for this API's access log file.
    pub(crate) fn log_file_setting(self) -> String {
        let key = if matches!(self, Self::Rest | Self::Pinning) { "http_log_file" } else { "log_file" };
        format!("{}.{key}", self.section())
    }

    /// Returns whether strangers connect directly, so that each of them can be told by its address.
    pub(crate) fn faces_strangers(self) -> bool {
        matches!(self, Self::Gateway | Self::Https | Self::Redirect)
    }

    /// Returns whether this API's access log is enabled at the current log level.
    pub(crate) fn logs_requests(self) -> bool {
        match self {
            Self::Rest => tracing::enabled!(target: "restapilog", tracing::Level::INFO),
            Self::Pinning => tracing::enabled!(target: "pinsvcapilog", tracing::Level::INFO),
            Self::Proxy => tracing::enabled!(target: "ipfsproxylog", tracing::Level::INFO),
            // One web page makes dozens of requests, which would crowd out the rest of the log.
            Self::Gateway | Self::Https | Self::Redirect => {
                tracing::enabled!(target: "gateway", tracing::Level::DEBUG)
            }
            Self::Metrics => false,
        }
    }

    /// Writes a line about a request to this API into the peer's log.
    pub(crate) fn log_request(self, line: &str) {
        match self {
            Self::Rest => tracing::info!(target: "restapilog", "{line}"),
            Self::Pinning => tracing::info!(target: "pinsvcapilog", "{line}"),
            Self::Proxy => tracing::info!(target: "ipfsproxylog", "{line}"),
            Self::Gateway | Self::Https | Self::Redirect => tracing::debug!(target: "gateway", "{line}"),
            Self::Metrics => {}
        }
    }
}

/// Logs with the API's name as the `tracing` target: `log!(name, warn, %error, "text")`. The target must be a literal,
/// hence one match arm per API.
macro_rules! log {
    ($name:expr, $level:ident, $($event:tt)+) => {
        match $name {
            $crate::ApiName::Rest => tracing::$level!(target: "restapi", $($event)+),
            $crate::ApiName::Pinning => tracing::$level!(target: "pinsvcapi", $($event)+),
            $crate::ApiName::Proxy => tracing::$level!(target: "ipfsproxy", $($event)+),
            $crate::ApiName::Metrics => tracing::$level!(target: "cluster", $($event)+),
            _ => tracing::$level!(target: "gateway", $($event)+),
        }
    };
}

pub(crate) use log;
