//! Serves the DHT to others (reference/public-network.md#serving-the-dht).

use super::{
    COPIES, Dht, DhtRecords,
    message::{Incoming, Reply, Request, name_in},
    records::Source,
    table,
};
use crate::{holdings::Offered, host::Host};
use cid::{Cid, multihash::Multihash};
use cluster_core::{ErrorChain, PeerId, ports::datastore::StoreError};
use cluster_ipns::{FoundPeer, IpnsRecord};
use cluster_net_common::{
    addresses::ip, bitswap::FrameReader, open_streams::BoxedStream, stream_io::write_all,
};
use cluster_runtime::now;
use cluster_unixfs::cid_format::RAW;
use futures_util::future::ready;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// An IPNS record with its key fits into this many bytes.
const MAX_REQUEST: usize = IpnsRecord::MAX_BYTES + 1024;

/// How long a stream may wait for its next request, or for its reply to be read.
const IDLE_LIMIT: Duration = Duration::from_secs(30);

/// How many requests use the disk at once. The other threads stay free for Bitswap.
const ON_DISK_AT_ONCE: usize = 2;

const SWEEP_EVERY: Duration = Duration::from_hours(1);

pub(crate) struct Service {
    host: Host,
    dht: Arc<Dht>,
    pub(crate) records: Arc<DhtRecords>,
    offered: Offered,
    turns: Semaphore,
}

impl Service {
    pub(crate) fn new(host: Host, dht: Arc<Dht>, records: Arc<DhtRecords>, offered: Offered) -> Self {
        Self { host, dht, records, offered, turns: Semaphore::new(ON_DISK_AT_ONCE) }
    }

    /// A server that others cannot reach would slow down their lookups.
    pub(crate) fn is_open(&self) -> bool {
        self.host.is_direct()
    }

    /// Notes a connected peer that serves the DHT. It is dropped again when it fails in a lookup.
    pub(crate) fn on_server(&self, server: FoundPeer) {
        table::diverse(vec![server]).iter().for_each(|server| self.dht.table.lock().add(server));
    }

    /// Answers the requests on a stream in their order. Anything wrong ends the stream.
    pub(crate) async fn serve(self: Arc<Self>, peer: PeerId, stream: BoxedStream) -> Option<()> {
        let from = Source::from(ip(&self.host.stranger(&peer)?.remote)?);
        let mut frames = FrameReader::limited(stream, MAX_REQUEST);
        loop {
            let (bytes, ()) = timeout(IDLE_LIMIT, frames.next(|_| ready(()))).await.ok()?.ok()??;
            match Incoming::decode(&bytes)? {
                Incoming::AddProvider(key, provider)
                    if provider.id == peer && !provider.addresses.is_empty() =>
                {
                    self.on_disk(move |records, _| records.add_provider(&key, &provider, from, now()))
                        .await?;
                }
                Incoming::AddProvider(..) => {}
                Incoming::Request(request) => {
                    let mut reply = self.answer(&request, from).await?;
                    reply.closer.retain(|other| other.id != peer);
                    write_all(frames.stream(), &reply.encode(&request), IDLE_LIMIT).await.ok()?;
                }
            }
        }
    }

    /// Answers a request of this host itself, whose lookups reach only the other servers.
    pub(crate) async fn answer_own(&self, request: &Request) -> Option<Reply> {
        self.answer(request, Source::default()).await
    }

    async fn answer(&self, request: &Request, from: Source) -> Option<Reply> {
        let mut reply = Reply { closer: self.dht.nearest(request.key(), COPIES), ..Reply::default() };
        match request.clone() {
            Request::FindNode(key) => {
                if let Some(peer) = self.find_peer(&key).await {
                    reply.closer.retain(|other| other.id != peer.id);
                    reply.closer.insert(0, peer);
                }
            }
            Request::GetProviders(key) => {
                let own = self.host.announced();
                let read = self.on_disk(move |records, Offered { holdings, denylist }| {
                    let is_offered =
                        |cid| !denylist.denies_block(&cid) && holdings.has(&cid).unwrap_or(false);
                    let has =
                        Multihash::from_bytes(&key).is_ok_and(|hash| is_offered(Cid::new_v1(RAW, hash)));
                    Ok(has.then_some(own).into_iter().chain(records.providers(&key, now())?).collect())
                });
                reply.providers = read.await?;
            }
            Request::GetValue(key) => {
                if let Some(name) = name_in(&key) {
                    let record = self.on_disk(move |records, _| records.name(name, now())).await?;
                    reply.value = record.map(|record| record.bytes().to_vec());
                }
            }
            Request::PutValue(key, value) => {
                let record = IpnsRecord::verify(name_in(&key)?, &value, now()).ok()?;
                self.on_disk(move |records, _| records.add_name(&record, from, now())).await?.then_some(())?;
                reply = Reply { value: Some(value), ..Reply::default() };
            }
        }
        Some(reply)
    }

    async fn find_peer(&self, key: &[u8]) -> Option<FoundPeer> {
        let id = PeerId::from_bytes(key).ok()?;
        match self.host.stranger(&id).filter(|known| !known.addresses.is_empty()) {
            _ if id == self.host.id => Some(self.host.announced()),
            Some(known) => Some(FoundPeer { id, addresses: known.addresses }),
            None => self.on_disk(move |records, _| records.peer(id, now())).await?,
        }
    }

    /// Runs the job that removes expired records.
    pub(crate) async fn sweep(self: Arc<Self>, stop: CancellationToken) {
        loop {
            let records = self.records.clone();
            let stop = stop.clone();
            if let Ok(Err(error)) =
                cluster_runtime::blocking(move || records.sweep(now(), || stop.is_cancelled())).await
            {
                tracing::warn!(target: "public", error = %ErrorChain(&error), "cannot remove expired records of the DHT");
            }
            sleep(SWEEP_EVERY).await;
        }
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&DhtRecords, &Offered) -> Result<T, StoreError> + Send + 'static,
    ) -> Option<T> {
        let _turn = self.turns.acquire().await;
        let records = self.records.clone();
        let offered = self.offered.clone();
        let done = cluster_runtime::blocking(move || work(&records, &offered)).await.ok()?;
        done.inspect_err(
            |error| tracing::debug!(target: "public", error = %ErrorChain(error), "cannot serve the DHT"),
        )
        .ok()
    }
}
