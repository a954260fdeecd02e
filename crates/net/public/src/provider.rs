//! One stranger that sends blocks, by Bitswap or over HTTPS.

use crate::{
    host::{Host, NamedBy, http_url},
    routing::Routing,
};
use cid::Cid;
use cluster_core::{
    Multiaddr, PeerId,
    ports::{BoxStream, ContentSource, content::MAX_BLOCK},
};
use cluster_ipns::FoundPeer;
use cluster_kubo::{GatewayUrl, TrustlessGateway};
use cluster_net_common::{
    addresses::is_public_ip,
    bitswap::{Answer, Bitswap, WantKind},
    names,
};
use cluster_unixfs::cid_format;
use futures_util::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use reqwest::{
    Client,
    dns::{Addrs, Name, Resolve, Resolving},
    redirect::Policy,
};
use std::{collections::VecDeque, net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::timeout;

/// How long a stranger may take to say whether it has a block.
const PROBE_LIMIT: Duration = Duration::from_secs(10);

/// How many of the last providers are asked first for other content.
const RECENT: usize = 8;

/// How many HTTP providers are remembered with their pauses.
const MAX_GATEWAYS: usize = 256;

#[derive(Debug, Clone)]
pub(crate) struct Provider {
    pub(crate) id: PeerId,
    http: Option<Arc<TrustlessGateway>>,
}

/// Reaches providers.
pub(crate) struct Providers {
    pub(crate) host: Host,
    pub(crate) bitswap: Bitswap,
    pub(crate) routing: Arc<Routing>,
    /// `None` on a machine without CA certificates.
    client: Option<Client>,
    recent: Mutex<VecDeque<Provider>>,
    /// The last used first.
    gateways: Mutex<VecDeque<Arc<TrustlessGateway>>>,
}

impl Providers {
    pub(crate) fn new(host: Host, bitswap: Bitswap, routing: Arc<Routing>) -> Self {
        cluster_runtime::choose_tls_cryptography();
        // A redirect or a proxy would lead past the check of the addresses.
        let client =
            Client::builder().redirect(Policy::none()).no_proxy().dns_resolver(Arc::new(PublicNames));
        let client = client
            .user_agent(cluster_runtime::USER_AGENT)
            .https_only(true)
            .pool_idle_timeout(Duration::from_secs(10))
            .build()
            .ok();
        Self { host, bitswap, routing, client, recent: Mutex::default(), gateways: Mutex::default() }
    }

    /// Returns those who last had what was searched for.
    pub(crate) fn recent(&self) -> Vec<Provider> {
        self.recent.lock().iter().cloned().collect()
    }

    fn remember(&self, provider: Provider) {
        let mut recent = self.recent.lock();
        recent.retain(|other| other.id != provider.id);
        recent.truncate(RECENT - 1);
        recent.push_front(provider);
    }

    /// Lets searches begin with a peer that the user has connected to. On a LAN, no DHT would name it.
    pub(crate) fn prefer(&self, id: PeerId) {
        self.remember(Provider { id, http: None });
    }

    /// Connects to a peer, and returns it if it has the block.
    pub(crate) async fn reach(&self, peer: FoundPeer, named_by: NamedBy, cid: Cid) -> Option<Provider> {
        let id = peer.id;
        let url = peer.addresses.iter().find_map(http_url);
        if id == self.host.id {
            return None;
        }
        let mut is_connected = self.host.connect(&peer, named_by).await.is_ok();
        // Records outlive the addresses in them.
        if !is_connected && url.is_none() {
            is_connected = self.host.connect(&self.routing.peer(id).await?, NamedBy::Stranger).await.is_ok();
        }
        if is_connected && let Some(provider) = self.probe(Provider { id, http: None }, cid).await {
            return Some(provider);
        }
        self.probe(Provider { id, http: Some(self.gateway(url?)?) }, cid).await
    }

    /// Fetches a block from one address of a peer, as a stranger would. The error says why that fails.
    pub(crate) async fn try_address(&self, id: PeerId, address: Multiaddr, cid: Cid) -> Result<(), String> {
        let http = http_url(&address).and_then(|url| self.gateway(url));
        match &http {
            Some(gateway) => {
                _ = gateway.fetch(&[cid_format::lengthen(&cid)]).await.map_err(|error| error.0)?
            }
            None => {
                let peer = FoundPeer { id, addresses: vec![address] };
                self.host.connect(&peer, NamedBy::Stranger).await.map_err(|error| error.to_string())?;
            }
        }
        // Bitswap is not asked for what a CID holds itself.
        if cid_format::inlined(&cid).is_some() {
            return Ok(());
        }
        match timeout(PROBE_LIMIT, self.ask(&Provider { id, http }, vec![cid], WantKind::Block).next()).await
        {
            Ok(Some((_, Answer::Block(_)))) => Ok(()),
            _ => Err(format!("it answers, but does not send the block {cid}")),
        }
    }

    /// Returns the same client to every search, so that a pause holds for all of them.
    fn gateway(&self, url: GatewayUrl) -> Option<Arc<TrustlessGateway>> {
        let mut all = self.gateways.lock();
        let gateway = match all.iter().position(|known| *known.url() == url) {
            Some(place) => all.remove(place)?,
            None => Arc::new(TrustlessGateway::of_provider(self.client.clone()?, url)),
        };
        all.truncate(MAX_GATEWAYS - 1);
        all.push_front(gateway.clone());
        Some(gateway)
    }

    /// Returns the provider if it says that it has the block.
    pub(crate) async fn probe(&self, provider: Provider, cid: Cid) -> Option<Provider> {
        let answer = timeout(PROBE_LIMIT, self.ask(&provider, vec![cid], WantKind::Have).next()).await;
        answer.ok()?.filter(|(_, answer)| *answer != Answer::Lacks)?;
        self.remember(provider.clone());
        Some(provider)
    }

    /// Yields verified answers with the places of their CIDs. Ends early if the provider fails.
    pub(crate) fn ask(
        &self,
        provider: &Provider,
        cids: Vec<Cid>,
        kind: WantKind,
    ) -> BoxStream<'static, (usize, Answer)> {
        let Some(gateway) = provider.http.clone() else {
            let bitswap = self.bitswap.clone();
            let id = provider.id;
            let answers = async move {
                let answers = bitswap.ask(id, &cids, kind).await;
                stream::unfold(answers, async |mut answers| Some((answers.as_mut()?.next().await?, answers)))
            };
            return answers.flatten_stream().boxed();
        };
        let some = stream::unfold((gateway, cids, 0, 0), async |(gateway, cids, done, bytes)| {
            let rest = cids.get(done..).filter(|rest| !rest.is_empty())?;
            let answers = if bytes < MAX_BLOCK {
                over_http(&gateway, rest).await?
            } else {
                vec![Answer::Has; rest.len()]
            };
            let size = |answer: &Answer| if let Answer::Block(data) = answer { data.len() } else { 0 };
            let next = (gateway, cids, done + answers.len(), bytes + answers.iter().map(size).sum::<usize>());
            Some((stream::iter((done..).zip(answers)), next))
        });
        some.flatten().boxed()
    }
}

/// Fetches the first few blocks; `None` if the provider fails or lies.
async fn over_http(gateway: &TrustlessGateway, cids: &[Cid]) -> Option<Vec<Answer>> {
    let long: Vec<_> = cids.iter().map(cid_format::lengthen).collect();
    let sent: Vec<_> = cids.iter().copied().zip(gateway.fetch(&long).await.ok()?).collect();
    let verified = |(cid, data): (Cid, Option<bytes::Bytes>)| match data {
        Some(data) => cid_format::matches(&cid, &data)?.then_some(Answer::Block(data)),
        None => Some(Answer::Lacks),
    };
    cluster_runtime::blocking(move || sent.into_iter().map(verified).collect()).await.ok()?
}

/// Resolves names to their public addresses only.
struct PublicNames;

impl Resolve for PublicNames {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let public = names::ips(name.as_str()).await.into_iter().filter(|ip| is_public_ip(*ip));
            Ok(Box::new(public.map(|ip| SocketAddr::new(ip, 0))) as Addrs)
        })
    }
}
