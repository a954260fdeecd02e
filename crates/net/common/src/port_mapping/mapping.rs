//! One port that the router forwards to this machine.

use super::route::Route;
use crab_nat::{
    InternetProtocol, MappingFailure, PortMapping, PortMappingOptions, PortMappingType, TimeoutConfig, natpmp,
};
use igd_next::{
    AddAnyPortError, AddPortError, GetExternalIpError, PortMappingProtocol, SearchError, SearchOptions,
    aio::{Gateway, tokio::Tokio},
};
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4},
    num::NonZeroU16,
    time::Duration,
};
use tokio::time::timeout;

/// The lease duration requested from the router. Mappings are renewed halfway through the lease. Permanent mappings are
/// renewed on the same schedule, in case the router has restarted and lost them.
const LIFETIME: Duration = Duration::from_secs(20 * 60);

/// How many times to repeat a PCP or NAT-PMP request that gets no reply, and how long to wait before the first
/// repetition.
const RETRIES: TimeoutConfig =
    TimeoutConfig { initial_timeout: Duration::from_millis(250), max_retries: 3, max_retry_timeout: None };

/// How long the search for a UPnP router may take.
const SEARCH_LIMIT: Duration = Duration::from_secs(4);

/// Timeout for mapping a port. It applies separately to PCP/NAT-PMP and to the UPnP fallback.
const LIMIT: Duration = Duration::from_secs(15);

/// The name of the mapping in the router's list.
const DESCRIPTION: &str = "IPFS Cluster";

/// Why a port was not mapped.
#[derive(Debug, thiserror::Error)]
pub(super) enum MappingError {
    /// Both PCP/NAT-PMP and UPnP failed.
    #[error("port forwarding failed with PCP and NAT-PMP ({direct}) and with UPnP ({upnp})")]
    BothFailed {
        /// The error of PCP and NAT-PMP.
        direct: Box<Self>,
        /// The error of UPnP.
        upnp: Box<Self>,
    },
    /// PCP or NAT-PMP failed.
    #[error("{0}")]
    Direct(#[from] MappingFailure),
    /// UPnP found no router.
    #[error("{0}")]
    Search(#[from] SearchError),
    /// The router refused to map the requested port by UPnP.
    #[error("{0}")]
    Refused(#[from] AddPortError),
    /// The router refused to map any port by UPnP.
    #[error("{0}")]
    NoPort(#[from] AddAnyPortError),
    /// The router did not report its external address by UPnP.
    #[error("{0}")]
    External(#[from] GetExternalIpError),
    /// The router has no external IPv4 address, or none that others could use.
    #[error("the router has no usable external IPv4 address")]
    NoExternalAddress,
    /// The router granted a mapping that expires at once.
    #[error("the router granted a port mapping that expires immediately (lifetime 0s)")]
    ZeroLifetime,
    /// The attempt took longer than [`LIMIT`].
    #[error("no answer within {}s", LIMIT.as_secs())]
    Timeout,
}

/// A port of this machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Port {
    pub(super) number: NonZeroU16,
    pub(super) is_udp: bool,
}

/// A port mapping on the router. It lasts until it is released or its lease, if any, expires.
#[derive(Debug)]
pub(super) struct Mapping {
    external: SocketAddrV4,
    lifetime: Duration,
    protocol: Protocol,
}

/// The protocol that mapped the port.
#[derive(Debug)]
enum Protocol {
    /// By PCP or NAT-PMP.
    Direct(PortMapping),
    /// By UPnP.
    Upnp(Box<Gateway<Tokio>>, SocketAddr, PortMappingProtocol),
}

impl Mapping {
    /// Asks the router to forward `port`, preferably from the same external port. Tries PCP, NAT-PMP and UPnP in turn.
    pub(super) async fn request(route: Route, port: Port) -> Result<Self, MappingError> {
        match within_limit(Self::request_directly(route, port)).await {
            Ok(mapping) => Ok(mapping),
            Err(direct) => within_limit(Self::request_by_upnp(route, port))
                .await
                .map_err(|upnp| MappingError::BothFailed { direct: Box::new(direct), upnp: Box::new(upnp) }),
        }
    }

    async fn request_directly(route: Route, port: Port) -> Result<Self, MappingError> {
        let options = PortMappingOptions {
            external_port: Some(port.number),
            lifetime_seconds: u32::try_from(LIFETIME.as_secs()).ok(),
            timeout_config: Some(RETRIES),
        };
        let router = route.router.into();
        let local = route.local.into();
        let kind = if port.is_udp { InternetProtocol::Udp } else { InternetProtocol::Tcp };
        Self::granted(PortMapping::new(router, local, kind, port.number, options).await?).await
    }

    async fn granted(granted: PortMapping) -> Result<Self, MappingError> {
        if granted.lifetime() == 0 {
            return Err(MappingError::ZeroLifetime);
        }
        let outside = match granted.mapping_type() {
            PortMappingType::Pcp { external_ip, .. } => external_ip.to_canonical(),
            PortMappingType::NatPmp => {
                let address = natpmp::external_address(granted.gateway(), Some(RETRIES)).await;
                address.map_err(MappingFailure::from)?.into()
            }
        };
        Ok(Self {
            external: SocketAddrV4::new(usable(outside)?, granted.external_port().get()),
            lifetime: Duration::from_secs(granted.lifetime().into()),
            protocol: Protocol::Direct(granted),
        })
    }

    async fn request_by_upnp(route: Route, port: Port) -> Result<Self, MappingError> {
        let mut options = SearchOptions::default();
        options.bind_addr = (route.local, 0).into();
        options.timeout = Some(SEARCH_LIMIT);
        let gateway = igd_next::aio::tokio::search_gateway(options).await?;
        let kind = if port.is_udp { PortMappingProtocol::UDP } else { PortMappingProtocol::TCP };
        Self::add(Box::new(gateway), (route.local, port.number.get()).into(), kind, port.number.get()).await
    }

    async fn add(
        gateway: Box<Gateway<Tokio>>,
        local: SocketAddr,
        kind: PortMappingProtocol,
        wanted: u16,
    ) -> Result<Self, MappingError> {
        let outside = usable(gateway.get_external_ip().await?)?;
        let lifetime = u32::try_from(LIFETIME.as_secs()).unwrap_or(u32::MAX);
        let port = match gateway.add_port(kind, wanted, local, lifetime, DESCRIPTION).await {
            Ok(()) => wanted,
            // Some routers support only permanent mappings, which last until they are released.
            Err(AddPortError::OnlyPermanentLeasesSupported) => {
                gateway.add_port(kind, wanted, local, 0, DESCRIPTION).await?;
                wanted
            }
            Err(AddPortError::PortInUse) => gateway.add_any_port(kind, local, lifetime, DESCRIPTION).await?,
            Err(error) => return Err(error.into()),
        };
        Ok(Self {
            external: SocketAddrV4::new(outside, port),
            lifetime: LIFETIME,
            protocol: Protocol::Upnp(gateway, local, kind),
        })
    }

    /// Requests the same mapping again, so that its lifetime starts anew.
    pub(super) async fn renew(&self) -> Result<Self, MappingError> {
        match &self.protocol {
            Protocol::Direct(granted) => {
                let mut granted = granted.clone();
                within_limit(async move {
                    granted.renew().await?;
                    Self::granted(granted).await
                })
                .await
            }
            Protocol::Upnp(gateway, local, kind) => {
                within_limit(Self::add(gateway.clone(), *local, *kind, self.external.port())).await
            }
        }
    }

    /// Asks the router to remove the mapping. On failure, the mapping remains until its lease, if any, expires.
    pub(super) async fn release(&self) {
        let given = match &self.protocol {
            Protocol::Direct(granted) => {
                granted.clone().try_drop().await.map_err(|(error, _)| error.to_string())
            }
            Protocol::Upnp(gateway, _, kind) => {
                gateway.remove_port(*kind, self.external.port()).await.map_err(|error| error.to_string())
            }
        };
        if let Err(error) = given {
            tracing::debug!(target: "swarm", %error, "the router did not release a port mapping");
        }
    }

    pub(super) fn external(&self) -> SocketAddrV4 {
        self.external
    }

    /// Returns how long the router keeps the mapping; [`LIFETIME`] if it is permanent.
    pub(super) fn lifetime(&self) -> Duration {
        self.lifetime
    }
}

async fn within_limit(
    request: impl Future<Output = Result<Mapping, MappingError>>,
) -> Result<Mapping, MappingError> {
    timeout(LIMIT, request).await.unwrap_or(Err(MappingError::Timeout))
}

fn usable(outside: IpAddr) -> Result<Ipv4Addr, MappingError> {
    match outside {
        IpAddr::V4(ip) if !ip.is_unspecified() && !ip.is_loopback() => Ok(ip),
        _ => Err(MappingError::NoExternalAddress),
    }
}
