//! The system's current settings for resolving host names.
//!
//! Each resolver is used once and has no cache. Otherwise a stale DNS record would be used until its TTL expired, and
//! changes to the system's name servers would go unnoticed.

use cluster_core::ports::BoxFuture;
use hickory_resolver::{
    TokioResolver,
    config::{ResolverConfig, ResolverOpts},
    net::{NetError, runtime::TokioRuntimeProvider},
    system_conf,
};
use parking_lot::Mutex;
use std::{fs, net::IpAddr};

/// The file that lists the name servers. It may appear after the start, when the network comes up late, and it
/// changes with the network.
const RESOLV_CONF: &str = "/etc/resolv.conf";

/// Leaves time for one retry, and for dialling a peer's other addresses.
const LIMIT: std::time::Duration = std::time::Duration::from_secs(7);

/// The cached resolver settings and the contents of [`RESOLV_CONF`] that they came from. The settings are reloaded when
/// the file changes.
static CACHE: Mutex<Option<(Option<Vec<u8>>, Settings)>> = Mutex::new(None);

type Settings = (ResolverConfig, ResolverOpts);

/// Returns the current settings. Without name servers, only `/etc/hosts` resolves names.
pub fn settings() -> Settings {
    let text = fs::read(RESOLV_CONF).ok();
    let mut last = CACHE.lock();
    if let Some((_, settings)) = last.as_ref().filter(|(known, _)| *known == text) {
        return settings.clone();
    }
    let (config, mut options) = system_conf::read_system_conf().unwrap_or_else(|error| {
        tracing::warn!(
            target: "swarm",
            %error,
            "cannot resolve the host names of peers: no name servers found; add one to {RESOLV_CONF}"
        );
        Settings::default()
    });
    options.cache_size = 0;
    let settings = (config, options);
    *last = Some((text, settings.clone()));
    settings
}

/// Makes a resolver with the current settings.
///
/// # Errors
/// When the settings are not valid.
pub fn resolver() -> Result<TokioResolver, NetError> {
    let (config, options) = settings();
    TokioResolver::builder_with_config(config, TokioRuntimeProvider::default()).with_options(options).build()
}

/// Returns the IP addresses of a host name; none if it cannot be resolved.
pub fn ips(name: &str) -> BoxFuture<'_, Vec<IpAddr>> {
    Box::pin(async move {
        let Ok(resolver) = resolver() else { return Vec::new() };
        let Ok(Ok(found)) = tokio::time::timeout(LIMIT, resolver.lookup_ip(name)).await else {
            return Vec::new();
        };
        // The versions of IP alternate: callers try only the first few, and the machine may lack one.
        let mut counts = [0.., 0..];
        let mut ranked =
            Vec::from_iter(found.iter().map(|ip| (counts[usize::from(ip.is_ipv6())].next(), ip)));
        ranked.sort_unstable();
        ranked.into_iter().map(|(_, ip)| ip).collect()
    })
}
