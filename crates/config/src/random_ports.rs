//! Changes the listen addresses to use unused ports (reference/cluster-service.md#init, `--randomports`).

use crate::{environment::Environment, http_api::HttpApiConfig, sections::Config};
use cluster_core::Multiaddr;
use multiaddr::Protocol;
use std::{
    io,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
};

impl Config {
    /// Assigns a distinct, currently free port to each TCP and UDP listener of the swarm and of the APIs.
    /// Addresses set by environment variables are left unchanged.
    ///
    /// # Errors
    /// The system has no free port for an address.
    pub fn randomize_ports(&mut self, environment: &Environment) -> io::Result<()> {
        // Keep the sockets bound until all ports are chosen, so that the OS cannot hand out the same port twice.
        let mut taken = Taken::default();

        let proxy = self.ipfsproxy.as_mut().map(|proxy| &mut proxy.listen_multiaddress);
        let public = self.embedded.as_mut().filter(|node| node.public);
        let public = public.map(|node| &mut node.public_listen_multiaddress);
        // The defaults name IPv6, which not every machine has.
        let has_ipv6 = TcpListener::bind("[::]:0").is_ok();
        let lists = [
            ("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", public),
            ("CLUSTER_LISTENMULTIADDRESS", Some(&mut self.cluster.listen_multiaddress)),
            ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", http_list(&mut self.restapi)),
            ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", http_list(&mut self.pinsvcapi)),
            ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", proxy),
            (
                "CLUSTER_GATEWAY_LISTENMULTIADDRESS",
                self.gateway.as_mut().map(|gateway| &mut gateway.listen_multiaddress),
            ),
        ];
        for (variable, list) in lists {
            if let Some(list) = list.filter(|_| environment.get(variable).is_none()) {
                list.retain(|address| has_ipv6 || !matches!(address.iter().next(), Some(Protocol::Ip6(_))));
                for address in list {
                    *address = taken.with_free_ports(address)?;
                }
            }
        }
        Ok(())
    }
}

fn http_list(api: &mut Option<HttpApiConfig>) -> Option<&mut Vec<Multiaddr>> {
    api.as_mut().map(|api| &mut api.http_listen_multiaddress)
}

#[derive(Default)]
struct Taken {
    tcp: Vec<TcpListener>,
    udp: Vec<UdpSocket>,
}

impl Taken {
    fn with_free_ports(&mut self, address: &Multiaddr) -> io::Result<Multiaddr> {
        let mut ip = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        let mut changed = Multiaddr::empty();
        for part in address {
            changed.push(match part {
                Protocol::Ip4(v4) => {
                    ip = v4.into();
                    part
                }
                Protocol::Ip6(v6) => {
                    ip = v6.into();
                    part
                }
                Protocol::Tcp(_) => {
                    let listener = TcpListener::bind((ip, 0))?;
                    let port = listener.local_addr()?.port();
                    self.tcp.push(listener);
                    Protocol::Tcp(port)
                }
                Protocol::Udp(_) => {
                    let socket = UdpSocket::bind((ip, 0))?;
                    let port = socket.local_addr()?.port();
                    self.udp.push(socket);
                    Protocol::Udp(port)
                }
                other => other,
            });
        }
        Ok(changed)
    }
}
