//! `id`, `swarm/peers`, `swarm/connect` and `stats/bw`.

use super::{
    error::CallError,
    multicodec::LIBP2P_KEY,
    output::{Output, produced},
    request::Request,
};
use crate::{answer::line, cid_base::base_named};
use cid::multibase;
use cluster_api_server::admission::auth::CheckedToken;
use cluster_api_types::kubo::network::{Bandwidth, Connection, Connections, Identity, Outcomes};
use cluster_core::{
    Cid, Multiaddr, PeerId, go_duration,
    ports::{PublicConnection, ipfs_connector::IpfsId},
};
use cluster_ipns::IpnsName;
use cluster_unixfs::cid_format::inlined;
use multiaddr::Protocol;
use std::{collections::BTreeMap, time::Duration};

/// Kubo's numbers for who has opened a connection.
const INBOUND: u8 = 1;
const OUTBOUND: u8 = 2;

pub(super) async fn id(Request { service, node, arguments, .. }: Request) -> Result<Output, CallError> {
    let own = service.cluster.peers.id().await;
    let IpfsId { id, mut addresses } = own.ipfs.map_err(std::io::Error::other)?;
    // To clients, a node without an address is offline. A private one has the ID and the addresses of its peer.
    if id == own.id {
        addresses = own.addresses;
    }
    addresses.extend(addresses.is_empty().then(|| Protocol::P2p(id).into()));
    if let Some(text) = arguments.plain().first()
        && IpnsName::key(text).ok_or(CallError::Usage("invalid peer id"))? != id
    {
        return Err(CallError::LeftOut("id <another peer>".to_owned()));
    }
    let cid = Cid::new_v1(LIBP2P_KEY, id.into());
    let mut identity = Identity {
        id: match arguments.text(&["peerid-base"]) {
            None | Some("b58mh" | "v0") => id.to_string(),
            Some(name) => multibase::encode(base_named(name)?, cid.to_bytes()),
        },
        // An ID holds its key, unless that is one of RSA.
        public_key: data_encoding::BASE64.encode(inlined(&cid).unwrap_or_default()),
        addresses: addresses.iter().map(ToString::to_string).collect(),
        agent_version: node.parts.agent.to_owned(),
        protocols: node.swarm().map(|swarm| swarm.protocols()).unwrap_or_default(),
    };
    identity.addresses.sort();
    identity.protocols.sort();
    Ok(Output::object(&identity))
}

pub(super) fn peers(request: &Request) -> Result<Output, CallError> {
    let is_verbose = request.is_on(&["verbose", "v"])?;
    let wants = |name| request.is_on(&[name]).map(|is_on| is_on || is_verbose);
    let latency = wants("latency")?;
    let direction = wants("direction")?;
    let identify = wants("identify")?;
    let connections = request.node.parts.swarm.iter().flat_map(|swarm| swarm.connections());
    let mut peers = Vec::from_iter(connections.map(|(id, known)| Connection {
        addr: known.remote.to_string(),
        peer: id.to_string(),
        latency: latency.then(|| known.latency.map_or("n/a".to_owned(), go_duration::print)),
        direction: direction.then_some(if known.is_incoming { INBOUND } else { OUTBOUND }),
        identify: identify.then(|| identity_of(id, &known)),
    }));
    peers.sort_by(|one, other| one.addr.cmp(&other.addr));
    Ok(Output::object(&Connections { peers }))
}

fn identity_of(id: PeerId, PublicConnection { addresses, introduction, .. }: &PublicConnection) -> Identity {
    // A stranger's text may end up in a terminal.
    let printable = |text: &String| text.replace(char::is_control, "\u{fffd}");
    let mut identity = Identity {
        id: id.to_string(),
        public_key: data_encoding::BASE64.encode(&introduction.public_key),
        addresses: addresses.iter().map(|address| format!("{address}/p2p/{id}")).collect(),
        agent_version: printable(&introduction.agent),
        protocols: introduction.protocols.iter().map(printable).collect(),
    };
    identity.addresses.sort();
    identity.protocols.sort();
    identity
}

pub(super) async fn connect(request: Request) -> Result<Output, CallError> {
    let swarm = request.node.swarm()?;
    let mut peers = BTreeMap::<_, Vec<_>>::new();
    for text in request.all("address").await? {
        let mut address: Multiaddr = text.parse().map_err(|_| CallError::invalid("multiaddress", &text))?;
        let Some(Protocol::P2p(id)) = address.pop() else {
            return Err(CallError::invalid("address, which must end with /p2p/<peer ID>", &text));
        };
        peers.entry(id).or_default().extend((!address.is_empty()).then_some(address));
    }
    let mut strings = Vec::new();
    for (id, addresses) in peers {
        swarm.connect(id, addresses).await.map_err(|cause| CallError::Connect(id.into(), cause))?;
        strings.push(format!("connect {id} success"));
    }
    Ok(Output::object(&Outcomes { strings }))
}

pub(super) fn bandwidth(request: Request) -> Result<Output, CallError> {
    let interval = request.duration(&["interval", "i"])?.unwrap_or(Duration::from_secs(1));
    if !request.is_on(&["poll"])? {
        return Ok(Output::object(&traffic(&request)));
    }
    Ok(Output::Lines(produced(|sink| async move {
        while request.head.extensions.get().is_none_or(CheckedToken::still_works) {
            sink.send(line(&traffic(&request))).await;
            tokio::time::sleep(interval).await;
        }
        Ok(())
    })))
}

/// Content travels on the cluster's network too, so both count.
fn traffic(Request { service, node, .. }: &Request) -> Bandwidth {
    let of_cluster = service
        .cluster
        .optional
        .health
        .iter()
        .flat_map(|health| health.traffic())
        .map(|(_, traffic)| traffic);
    of_cluster.chain(node.swarm().map(|swarm| swarm.traffic())).fold(Bandwidth::default(), |sum, part| {
        Bandwidth {
            total_in: sum.total_in + part.received,
            total_out: sum.total_out + part.sent,
            rate_in: sum.rate_in + part.rate_received,
            rate_out: sum.rate_out + part.rate_sent,
        }
    })
}
