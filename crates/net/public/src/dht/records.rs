//! The records that a server of the DHT keeps for others. They are on disk, because their owners renew them only once a day.

use super::{
    COPIES, Key,
    message::{read_peer, write_peer},
};
use cluster_core::{
    PeerId, UnixMillis,
    ports::{
        Datastore,
        datastore::{Batch, Cursor, Durability, StoreError, Tree},
    },
};
use cluster_ipns::{FoundPeer, IpnsRecord};
use parking_lot::Mutex;
use rand::seq::SliceRandom;
use std::{collections::HashMap, net::IpAddr, sync::Arc};

type Result<T> = std::result::Result<T, StoreError>;

/// Place of a block and ID of its provider → nothing.
const PROVIDERS: Tree = Tree::Elements;
/// ID of a provider → its addresses.
const ADDRESSES: Tree = Tree::ByPeer;
/// IPNS name → its record.
const NAMES: Tree = Tree::ByName;

/// Each value begins with the time of its arrival and its [`Source`].
const STAMP: usize = 16;

const HOUR: u64 = 3_600_000;

/// How long a record is kept, in milliseconds.
const LIFETIME: u64 = 48 * HOUR;

/// The providers in a reply are drawn from this many.
const MAX_READ: usize = 200;

const PAGE: usize = 1024;

/// The network from which a record came.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Source(u64);

impl From<IpAddr> for Source {
    fn from(ip: IpAddr) -> Self {
        Self(match ip {
            IpAddr::V4(ip) => u64::from(ip.to_bits() >> 8),
            IpAddr::V6(ip) => (ip.to_bits() >> 80) as u64,
        })
    }
}

/// Bytes of the rows.
#[derive(Default)]
struct Usage {
    all: u64,
    by_source: HashMap<Source, u64>,
}

impl Usage {
    fn add(&mut self, source: Source, bytes: u64) {
        self.all += bytes;
        *self.by_source.entry(source).or_default() += bytes;
    }
}

/// The records that this peer keeps as a server of the DHT. All calls block.
pub struct DhtRecords {
    store: Arc<dyn Datastore>,
    max_bytes: u64,
    /// Held by whoever writes.
    usage: Mutex<Usage>,
}

impl DhtRecords {
    /// Keeps up to `max_bytes` of records in `store`.
    pub fn new(store: Arc<dyn Datastore>, max_bytes: u64) -> Self {
        Self { store, max_bytes, usage: Mutex::default() }
    }

    /// Writes all to disk. Blocks.
    ///
    /// # Errors
    /// When the store fails.
    pub fn close(&self) -> Result<()> {
        self.store.close()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.usage.lock().all
    }

    pub(super) fn add_provider(
        &self,
        multihash: &[u8],
        peer: &FoundPeer,
        from: Source,
        now: UnixMillis,
    ) -> Result<()> {
        let mut usage = self.usage.lock();
        let id = peer.id.to_bytes();
        if self.put(&mut usage, (ADDRESSES, &id), &write_peer(peer), from, now)? {
            let key = [&Key::of(multihash).0.to_be_bytes()[..], &id].concat();
            self.put(&mut usage, (PROVIDERS, &key), &[], from, now)?;
        }
        Ok(())
    }

    pub(super) fn providers(&self, multihash: &[u8], now: UnixMillis) -> Result<Vec<FoundPeer>> {
        let place = Key::of(multihash).0.to_be_bytes();
        let mut rows = self.store.snapshot()?.prefix(PROVIDERS, &place, MAX_READ)?;
        rows.retain(|(_, value)| read(value, now).is_some());
        rows.shuffle(&mut rand::rng());
        let ids =
            rows.iter().take(COPIES).filter_map(|(key, _)| PeerId::from_bytes(&key[place.len()..]).ok());
        ids.filter_map(|id| self.peer(id, now).transpose()).collect()
    }

    pub(super) fn peer(&self, id: PeerId, now: UnixMillis) -> Result<Option<FoundPeer>> {
        Ok(self.get(ADDRESSES, &id.to_bytes(), now)?.as_deref().and_then(read_peer))
    }

    /// Returns whether the record is kept. It is not if a newer one is.
    pub(super) fn add_name(&self, record: &IpnsRecord, from: Source, now: UnixMillis) -> Result<bool> {
        let mut usage = self.usage.lock();
        if self.name(record.name(), now)?.is_some_and(|kept| kept.is_newer_than(record)) {
            return Ok(false);
        }
        self.put(&mut usage, (NAMES, &record.name().to_bytes()), record.bytes(), from, now)
    }

    pub(super) fn name(&self, name: PeerId, now: UnixMillis) -> Result<Option<IpnsRecord>> {
        Ok(self
            .get(NAMES, &name.to_bytes(), now)?
            .and_then(|bytes| IpnsRecord::verify(name, &bytes, now).ok()))
    }

    /// Removes what has expired, and counts the rest anew. It stops early once `is_stopping`.
    pub(super) fn sweep(&self, now: UnixMillis, is_stopping: impl Fn() -> bool) -> Result<()> {
        let mut counted = Usage::default();
        for tree in [PROVIDERS, ADDRESSES, NAMES] {
            let mut cursor = Cursor::all(tree);
            while !cursor.is_done() && !is_stopping() {
                let _writing = self.usage.lock();
                let mut expired = Batch::default();
                for (key, value) in cursor.next_page(&*self.store, PAGE)? {
                    match read(&value, now) {
                        Some((_, source, _)) => counted.add(source, (key.len() + value.len()) as u64),
                        None => expired.delete(tree, key),
                    }
                }
                if !expired.is_empty() {
                    self.store.commit(expired, Durability::Lazy)?;
                }
            }
        }
        *self.usage.lock() = counted;
        Ok(())
    }

    fn get(&self, tree: Tree, key: &[u8], now: UnixMillis) -> Result<Option<Vec<u8>>> {
        Ok(self.store.snapshot()?.get(tree, key)?.and_then(|value| Some(read(&value, now)?.2.to_vec())))
    }

    /// Returns whether there is room. A source gets no more than what stays free, so it cannot lock out the others.
    fn put(
        &self,
        usage: &mut Usage,
        (tree, key): (Tree, &[u8]),
        content: &[u8],
        from: Source,
        now: UnixMillis,
    ) -> Result<bool> {
        let old = self.store.snapshot()?.get(tree, key)?;
        // The addresses come with each of a provider's records.
        if old
            .as_deref()
            .and_then(|old| read(old, now))
            .is_some_and(|(age, _, old)| age < HOUR && old == content)
        {
            return Ok(true);
        }
        let growth = (key.len() + STAMP + content.len())
            .saturating_sub(old.map_or(0, |old| key.len() + old.len())) as u64;
        let own = usage.by_source.get(&from).copied().unwrap_or(0);
        if growth > 0 && own + usage.all + 2 * growth > self.max_bytes {
            return Ok(false);
        }
        let mut batch = Batch::default();
        batch.put(tree, key, [&now.0.to_be_bytes()[..], &from.0.to_be_bytes(), content].concat());
        self.store.commit(batch, Durability::Lazy)?;
        usage.add(from, growth);
        Ok(true)
    }
}

/// Returns the age, the source and the content of a value; `None` if it has expired.
fn read(value: &[u8], now: UnixMillis) -> Option<(u64, Source, &[u8])> {
    let (time, rest) = value.split_first_chunk()?;
    let (source, content) = rest.split_first_chunk()?;
    let age = now.0.abs_diff(u64::from_be_bytes(*time));
    (age < LIFETIME).then_some((age, Source(u64::from_be_bytes(*source)), content))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_datastore::MemoryStore;
    use libp2p::identity::Keypair;
    use std::time::Duration;

    fn provider() -> FoundPeer {
        FoundPeer { id: PeerId::random(), addresses: vec!["/ip6/3fff::1/tcp/1".parse().unwrap()] }
    }

    #[test]
    fn a_flood_leaves_room_for_others_also_after_a_restart_and_expires() {
        let store = Arc::new(MemoryStore::new());
        let now = UnixMillis(1);
        let flooder = provider();
        let other = provider();
        for round in 0..3u32 {
            let records = DhtRecords::new(store.clone(), 20_000);
            records.sweep(now, || false).unwrap();
            for number in 1000 * round..1000 * (round + 1) {
                records.add_provider(&number.to_be_bytes(), &flooder, Source(1), now).unwrap();
            }
            assert!((9_000..=10_000).contains(&records.bytes()), "{}", records.bytes());
        }
        let records = DhtRecords::new(store, 20_000);
        records.sweep(now, || false).unwrap();
        records.add_provider(b"key", &other, Source(2), UnixMillis(LIFETIME)).unwrap();
        assert_eq!(records.providers(&[0; 4], now).unwrap(), [flooder]);

        let later = UnixMillis(LIFETIME + 1);
        assert_eq!(records.providers(&[0; 4], later).unwrap(), []);
        records.sweep(later, || false).unwrap();
        assert!(records.bytes() < 300);
        assert_eq!(records.providers(b"key", later).unwrap(), [other]);
    }

    #[test]
    fn an_older_record_of_a_name_does_not_replace_a_newer_one() {
        let records = DhtRecords::new(Arc::new(MemoryStore::new()), 1 << 20);
        let key = Keypair::generate_ed25519();
        let now = UnixMillis(1);
        let name = key.public().to_peer_id();
        let kept = [2, 1, 3, 3].map(|sequence| {
            let bytes =
                IpnsRecord::sign(&key, "/ipfs/bafkqaaa", sequence, "2100-01-01T00:00:00Z", Duration::ZERO);
            records.add_name(&IpnsRecord::verify(name, &bytes, now).unwrap(), Source(1), now).unwrap()
        });
        assert_eq!(kept, [true, false, true, true]);
    }
}
