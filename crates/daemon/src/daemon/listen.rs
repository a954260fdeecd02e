//! Converts the configuration into the settings of the HTTP servers.

use super::DaemonError;
use cluster_api_server::{
    ByteStream, ConnectionLimits, CorsRules, Credentials, HttpServer, HttpStreams, ServerConfig, TlsFiles,
};
use cluster_config::{Config, HttpApiConfig, HttpLimits, ProxyConfig, SecretText};
use cluster_core::PeerId;
use cluster_kubo_rpc::ProxyConfig as ProxySettings;
use cluster_net::BoxedStream;
use cluster_runtime::Tasks;
use cluster_transport::{HttpHost, HttpHostConfig};
use rustix::process::{Resource, getrlimit};
use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};
use tokio::sync::{Mutex, mpsc};
use tokio_util::compat::FuturesAsyncReadCompatExt;

/// Maximum number of incoming libp2p streams queued for the HTTP server. Any more are dropped.
const WAITING_STREAMS: usize = 64;

/// If configured, starts a separate libp2p host that also serves the API (reference/rest-api.md#over-libp2p). The host
/// runs in `tasks`, which must be stopped after the server so that the final responses are still delivered.
pub(super) async fn with_libp2p(
    server: HttpServer,
    api: &HttpApiConfig,
    tasks: &Tasks,
) -> Result<HttpServer, DaemonError> {
    let Some(identity) = api.private_key.as_ref().filter(|_| !api.libp2p_listen_multiaddress.is_empty())
    else {
        return Ok(server);
    };
    let (sender, incoming) = mpsc::channel::<Box<dyn ByteStream>>(WAITING_STREAMS);
    let take = move |stream: BoxedStream| sender.try_send(Box::new(stream.compat())).is_ok();
    let listen = api.libp2p_listen_multiaddress.clone();
    let config = HttpHostConfig { keypair: identity.keypair().clone(), secret: None, listen };
    let host = HttpHost::serve(config, Arc::new(take), tasks).await?;
    let addresses: Vec<String> = host.addresses().iter().map(ToString::to_string).collect();
    Ok(server.with_streams(HttpStreams { name: addresses.join(", "), incoming: Mutex::new(incoming) }))
}

/// Builds an HTTP server's settings and connection limits from `api`, resolving file paths against `base`.
pub(super) fn server_config(api: &HttpApiConfig, base: &Path) -> (ServerConfig, ConnectionLimits) {
    let tls = api.ssl_cert_file.as_ref().zip(api.ssl_key_file.as_ref());
    let settings = ServerConfig {
        listen: api.http_listen_multiaddress.clone(),
        tls: tls.map(|(cert, key)| TlsFiles { cert: base.join(cert), key: base.join(key) }),
        read_header_timeout: head_timeout(&api.limits),
        max_header_bytes: api.limits.max_header_bytes,
        credentials: credentials(api.basic_auth_credentials.as_ref()),
        log_file: api.http_log_file.as_ref().map(|file| base.join(file)),
        headers: api.headers.clone(),
        cors: CorsRules {
            allowed_origins: api.cors_allowed_origins.clone(),
            allowed_methods: api.cors_allowed_methods.clone(),
            allowed_headers: api.cors_allowed_headers.clone(),
            exposed_headers: api.cors_exposed_headers.clone(),
            allow_credentials: api.cors_allow_credentials,
            max_age: api.cors_max_age,
        },
    };
    (settings, connection_limits(&api.limits))
}

/// Makes the settings and limits of the IPFS proxy.
pub(super) fn proxy_config(
    proxy: &ProxyConfig,
    base: &Path,
    config: &Config,
    peer: PeerId,
) -> (ProxySettings, ConnectionLimits) {
    let ipfs = &config.ipfshttp;
    // `api_secret` belongs to the IPFS daemon configured in `ipfshttp`. Do not leak it if the proxy forwards to a
    // different daemon.
    let secret = ipfs.api_secret.as_ref().filter(|_| ipfs.node_multiaddress == proxy.node_multiaddress);
    let settings = ProxySettings {
        server: ServerConfig {
            listen: proxy.listen_multiaddress.clone(),
            tls: None,
            read_header_timeout: head_timeout(&proxy.limits),
            max_header_bytes: proxy.limits.max_header_bytes,
            credentials: credentials(proxy.basic_auth_credentials.as_ref()),
            log_file: proxy.log_file.as_ref().map(|file| base.join(file)),
            headers: BTreeMap::new(),
            cors: CorsRules { allowed_origins: proxy.cors_allowed_origins.clone(), ..CorsRules::default() },
        },
        node: config.embedded.is_none().then(|| proxy.node_multiaddress.clone()),
        node_https: proxy.node_https,
        node_authorization: secret.map(|(_, secret)| secret.header()),
        copied_headers: proxy.extract_headers_extra.clone(),
        copied_headers_path: proxy.extract_headers_path.clone(),
        copied_headers_ttl: proxy.extract_headers_ttl,
        peer,
    };
    (settings, connection_limits(&proxy.limits))
}

/// Strangers may use the gateway, so no client can hold on to much for long.
const GATEWAY_TIMEOUT: Option<Duration> = Some(Duration::from_secs(30));

/// Makes the limits of each port for strangers. The swarm must have raised the limit on open files.
pub(super) fn gateway_limits(config: &Config) -> ConnectionLimits {
    let gateway = config.gateway.clone().unwrap_or_default();
    // The stores and the swarm need files too.
    let affordable = getrlimit(Resource::Nofile).current.map_or(u64::MAX, |files| files / 2);
    if config.gateway.is_some() && affordable < gateway.max_connections.into() {
        tracing::info!(target: "gateway", connections = affordable, "the limit on open files lowers max_connections");
    }
    ConnectionLimits {
        read_timeout: GATEWAY_TIMEOUT,
        write_timeout: GATEWAY_TIMEOUT,
        idle_timeout: GATEWAY_TIMEOUT,
        max_connections: affordable.min(gateway.max_connections.into()) as usize,
        max_per_address: gateway.max_connections_per_address.map(|limit| limit as usize),
    }
}

/// Makes the settings of the gateway.
pub(super) fn gateway_config(config: &Config, base: &Path) -> ServerConfig {
    let gateway = config.gateway.clone().unwrap_or_default();
    ServerConfig {
        listen: gateway.listen_multiaddress,
        tls: None,
        read_header_timeout: GATEWAY_TIMEOUT,
        max_header_bytes: 16 << 10,
        credentials: None,
        log_file: gateway.log_file.map(|file| base.join(file)),
        headers: BTreeMap::new(),
        cors: CorsRules::default(),
    }
}

fn credentials(users: Option<&BTreeMap<String, SecretText>>) -> Option<Credentials> {
    let pairs = |users: &BTreeMap<String, SecretText>| {
        Credentials::new(users.iter().map(|(user, password)| (user.clone(), password.expose().to_owned())))
    };
    users.map(pairs)
}

fn head_timeout(limits: &HttpLimits) -> Option<Duration> {
    [limits.read_header_timeout, limits.read_timeout].into_iter().flatten().min()
}

fn connection_limits(limits: &HttpLimits) -> ConnectionLimits {
    ConnectionLimits {
        read_timeout: limits.read_timeout,
        write_timeout: limits.write_timeout,
        // Without `idle_timeout`, `read_timeout` limits idle connections too, as in Go IPFS Cluster.
        idle_timeout: limits.idle_timeout.or(limits.read_timeout),
        ..ConnectionLimits::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_config::{ConfigFormat, Environment};

    #[test]
    fn the_api_gets_what_is_configured() {
        let text = "[consensus.crdt]\ntrusted_peers = [\"*\"]\n[api.restapi]\nread_timeout = \"7s\"\n\
                    write_timeout = \"8s\"\nidle_timeout = \"9s\"\n";
        let file = Path::new("/nowhere/service.toml");
        let (config, _) = Config::from_text(text, file, ConfigFormat::Toml, &Environment::default()).unwrap();
        let (_, limits) = server_config(config.restapi.as_ref().unwrap(), Path::new("/nowhere"));
        let seconds = |seconds| Some(Duration::from_secs(seconds));
        assert_eq!(
            [limits.read_timeout, limits.write_timeout, limits.idle_timeout],
            [seconds(7), seconds(8), seconds(9)]
        );
    }
}
