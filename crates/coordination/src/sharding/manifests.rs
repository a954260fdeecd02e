//! Reads manifests. A follower has no claims, and learns from them which pins are shards.

use super::Sharding;
use cluster_core::{
    Cid, PinKey,
    pinset::{self, TrackedState},
    ports::{
        cluster_api::ApiError,
        datastore::{MAX_PAGE, Snapshot, StoreError},
    },
    shards::{Part, PartKind, Record},
    tables::{Audience, stored},
};
use cluster_import::malformed;
use cluster_shards::{ManifestHead, Shard};
use cluster_unixfs::{cid_format::lengthen, links::stated_size};
use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};
use tokio::time::Instant;

/// How soon a follower tries again to read a manifest.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// What a follower knows of shards.
#[derive(Default)]
pub(crate) struct KnownShards {
    /// The manifests, each with the name for its shards.
    wanted: Vec<(Cid, Arc<str>)>,
    /// Set if one could not be read.
    retry_at: Option<Instant>,
    /// The parts of each of those manifests that could be read.
    parts: HashMap<Cid, Arc<[Part]>>,
    /// The place in `wanted` of the newest root that has a part.
    places: HashMap<PinKey, usize>,
    /// The manifests and interior shards, the newest root's first.
    connecting: Vec<(PinKey, u64)>,
}

impl KnownShards {
    /// Returns the name for the shards of each root, which says how many of them this peer holds.
    pub(super) fn names(&self, view: &dyn Snapshot) -> Result<Vec<String>, StoreError> {
        let mut names = Vec::new();
        for (manifest, name) in &self.wanted {
            let parts = self.parts.get(manifest).cloned().unwrap_or_default();
            let mut held = 0;
            for page in parts.chunks(MAX_PAGE) {
                let keys = Vec::from_iter(page.iter().map(|part| PinKey::from_cid(&part.cid)));
                let rows = pinset::read::tracker_rows(view, &keys)?;
                held += rows.iter().flatten().filter(|row| row.state == TrackedState::Pinned).count();
            }
            names.push(format!("{name} ({held} of {} here)", parts.len()));
        }
        Ok(names)
    }

    /// Returns which of the [`KnownShards::names`] a shard has.
    pub(super) fn place_of(&self, key: &PinKey) -> Option<usize> {
        self.places.get(key).copied()
    }

    /// Lists the pins that a share takes before all others, as far as they fit into `bytes`. Without them, no shard can be found.
    pub(crate) fn first_within(&self, mut bytes: u64) -> BTreeSet<PinKey> {
        let fits = |(_, size): &&(PinKey, u64)| bytes.checked_sub(*size).map(|rest| bytes = rest).is_some();
        self.connecting.iter().filter(fits).map(|(key, _)| key.clone()).collect()
    }
}

fn shard_name(record: &Record) -> Arc<str> {
    match &*record.options.name {
        "" => format!("shard of {}", record.root.unwrap_or_default()).into(),
        name => format!("shard of {name}").into(),
    }
}

impl Sharding {
    /// Returns the manifest itself, and its shards.
    pub(super) async fn read_manifest(&self, manifest: &Cid) -> Result<Vec<Part>, ApiError> {
        let block = self.read_part(manifest, lengthen(manifest)).await?;
        let head = ManifestHead::decode(&block).map_err(malformed)?;
        let size = stated_size(&lengthen(manifest), &block);
        let mut parts = vec![Part { kind: PartKind::Manifest, cid: *manifest, size }];
        for (number, page) in head.pages.iter().enumerate() {
            let shards =
                head.decode_page(number, &self.read_part(manifest, *page).await?).map_err(malformed)?;
            parts.extend(shards.into_iter().map(|Shard { cid, size, is_interior }| Part {
                kind: if is_interior { PartKind::Interior } else { PartKind::Data },
                cid,
                size,
            }));
        }
        Ok(parts)
    }

    pub(crate) fn known_shards(&self) -> Arc<KnownShards> {
        self.local.known.load_full()
    }

    /// Brings [`Sharding::known_shards`] up to date.
    pub(super) async fn read_manifests(&self) -> Result<(), ApiError> {
        let old = self.known_shards();
        let is_retry_due = old.retry_at.is_some_and(|at| Instant::now() >= at);
        let digest = self.pinset.view(|view| stored::summary(view, Audience::Public)).await?;
        if self.local.read_digest.load(Relaxed) == digest && !is_retry_due {
            return Ok(());
        }
        let mut records = self.records().await?;
        self.local.read_digest.store(digest, Relaxed);
        records.retain(Record::is_live);
        records.sort_by_key(|record| std::cmp::Reverse(record.created));
        let wanted =
            Vec::from_iter(records.iter().filter_map(|it| Some((it.layout?.manifest, shard_name(it)))));
        if wanted == old.wanted && !is_retry_due {
            return Ok(());
        }
        let mut known = KnownShards::default();
        for (place, (manifest, _)) in wanted.iter().enumerate() {
            let parts = match old.parts.get(manifest) {
                Some(parts) => Ok(parts.clone()),
                None => self.read_manifest(manifest).await.map(Arc::<[Part]>::from),
            };
            let Ok(parts) = parts else {
                known.retry_at.get_or_insert_with(|| Instant::now() + RETRY_AFTER);
                continue;
            };
            for &Part { kind, cid, size } in &*parts {
                let key = PinKey::from_cid(&cid);
                if !known.places.contains_key(&key) {
                    known.connecting.extend((kind != PartKind::Data).then(|| (key.clone(), size)));
                    known.places.insert(key, place);
                }
            }
            known.parts.insert(*manifest, parts);
        }
        self.local.known.store(Arc::new(KnownShards { wanted, ..known }));
        Ok(())
    }
}
