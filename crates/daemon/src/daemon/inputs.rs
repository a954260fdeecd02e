//! Reads and checks what a start needs besides its stores and ports. A start and the doctor both use it.

use super::{DaemonError, HttpsSettings, listen};
use cluster_api_server::ApiName;
use cluster_config::{Config, KeyringFile, TrustFiles};
use cluster_core::{PeerId, keyring::Keyring, ports::ContentSource, trust::TrustSet};
use cluster_ipns::{DenylistFolders, FixedLinks};
use cluster_kubo::TrustlessGateway;
use cluster_net::SwarmError;
use multiaddr::Protocol;
use std::{path::Path, sync::Arc};

/// All that was read.
pub(crate) struct Inputs {
    pub(crate) trust: TrustSet,
    pub(crate) keyring: Option<Keyring>,
    pub(crate) denylists: DenylistFolders,
    pub(super) links: FixedLinks,
    /// The gateways outside the cluster.
    pub(super) gateways: Vec<Arc<dyn ContentSource>>,
}

impl Inputs {
    /// Changes nothing. Fails with all that is wrong. `bootstrap` are the peers of `--bootstrap` that are to be trusted.
    pub(crate) fn read(
        base: &Path,
        config: &Config,
        id: PeerId,
        bootstrap: &[PeerId],
    ) -> Result<Self, Vec<DaemonError>> {
        let trust = TrustFiles::of(base).open(id, config, bootstrap);
        let keyring = KeyringFile::of(base).open(config.cluster.secret.as_ref());
        let access = trust.and_then(|trust| Ok((trust, keyring?))).map_err(DaemonError::from);
        let access = access.and_then(|(trust, keyring)| match config.consensus.raft() {
            Some(_) if trust.is_restricted() => Err(cluster_admin::StateError::PublicSecret.into()),
            _ => Ok((trust, keyring)),
        });
        let own = base.join(&config.cluster.denylist_folder);
        let denylists = DenylistFolders::open(&own, DenylistFolders::of_kubo()).map_err(DaemonError::from);
        let urls = config.embedded.iter().flat_map(|embedded| &embedded.gateways);
        let gateways = urls.map(|url| Ok(Arc::new(TrustlessGateway::new(url.clone())?) as _));
        let gateways = gateways.collect::<Result<_, _>>().map_err(DaemonError::Gateways);
        let mut errors = check_listeners(base, config, id);
        match (
            access,
            denylists,
            config.fixed_links.parse::<FixedLinks>().map_err(DaemonError::from),
            gateways,
        ) {
            (Ok((trust, keyring)), Ok(denylists), Ok(links), Ok(gateways)) if errors.is_empty() => {
                Ok(Self { trust, keyring, denylists, links, gateways })
            }
            (access, denylists, links, gateways) => {
                errors.extend(
                    [access.err(), denylists.err(), links.err(), gateways.err()].into_iter().flatten(),
                );
                Err(errors)
            }
        }
    }
}

fn check_listeners(base: &Path, config: &Config, id: PeerId) -> Vec<DaemonError> {
    let check = |api: &Option<_>, name| listen::server_config(api.as_ref()?, base).0.check(name).err();
    let proxy = config
        .ipfsproxy
        .iter()
        .find_map(|proxy| listen::proxy_config(proxy, base, config, id).0.check().err());
    let gateway = config
        .gateway
        .iter()
        .find_map(|_| listen::gateway_config(config, base).check(ApiName::Gateway).err());
    let https = HttpsSettings::of(config, base).and_then(|https| {
        let [secure, redirect] = https.servers(listen::gateway_config(config, base));
        secure
            .check(ApiName::Https)
            .and(redirect.check(ApiName::Redirect))
            .err()
            .filter(|_| gateway.is_none())
    });
    let has_tcp =
        config.cluster.listen_multiaddress.iter().flatten().any(|part| matches!(part, Protocol::Tcp(_)));
    let errors = [
        (!has_tcp).then(|| SwarmError::NoListenAddress.into()),
        check(&config.pinsvcapi, ApiName::Pinning).map(DaemonError::BindPinning),
        proxy.map(DaemonError::BindProxy),
        gateway.map(DaemonError::BindGateway),
        https.map(DaemonError::BindHttps),
        check(&config.restapi, ApiName::Rest).map(DaemonError::Bind),
    ];
    errors.into_iter().flatten().collect()
}
