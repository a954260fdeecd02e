//! Turns new and earlier shards into a manifest that covers a root, and nothing else.
//!
//! A shard of which the root needs everything is kept. What it needs of the others, and what is in no shard, gets new lists
//! on the peers that have those blocks, so that hardly any block moves.

use super::{Sharding, builder::Builder, impossible};
use cluster_core::{
    Cid, PeerId, PinKey,
    ports::{
        add_api::{CANNOT_ASSEMBLE, MAX_OFFERED},
        cluster_api::ApiError,
        content::SMALL_PIN,
    },
    shards::{Layout, Part, PartKind, State},
};
use cluster_import::malformed;
use cluster_shards::{Cover, Entry, List, Manifest, Shard, Stray, ToRead};
use cluster_unixfs::{Block, LongCid, cid_format::lengthen, links::stated_size};
use futures_util::{StreamExt, future::try_join_all, stream};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The size of an interior shard. An upload collects it in memory, and followers keep these shards first.
const INTERIOR_SIZE: u64 = 4 << 20;

const READS_AT_ONCE: usize = 16;

/// What the error says if no holder sends a block of a shard.
pub(super) const CANNOT_READ: &str = "read a shard";

pub(super) fn size_limit(kind: PartKind, shard_size: u64) -> u64 {
    if kind == PartKind::Data { shard_size } else { shard_size.min(INTERIOR_SIZE) }
}

/// A shard that may be kept.
struct Known {
    part: Part,
    is_new: bool,
    entries: usize,
    is_small: bool,
    has_root: bool,
}

/// What a new shard may combine: its kind, and the peers that have the blocks.
type Group = (PartKind, Vec<PeerId>);

/// The result of [`Builder::complete`].
pub(super) struct Completed {
    pub(super) layout: Layout,
    /// The shards that were kept, or have given entries to new ones.
    pub(super) used: BTreeSet<Cid>,
}

struct Repacker<'a> {
    builder: &'a mut Builder,
    root: LongCid,
    /// The open lists, each with the first shard that it replaces.
    open: BTreeMap<Group, (List, Option<Cid>)>,
    top: Option<Cid>,
}

impl Sharding {
    pub(super) async fn read_part(&self, part: &Cid, block: LongCid) -> Result<bytes::Bytes, ApiError> {
        let read = self.content.session(Some(lengthen(part))).uncached().get(block).await;
        read.or_else(|failure| impossible(CANNOT_READ, format!("{part}: {failure}")))
    }

    async fn read_list(&self, shard: Cid) -> Result<List, ApiError> {
        List::decode(&self.read_part(&shard, lengthen(&shard)).await?).map_err(malformed)
    }
}

impl Builder {
    /// Stores the manifest of `root`. When this returns, all its parts are claimed, and have their minimum of copies.
    pub(super) async fn complete(&mut self, root: Cid, earlier: Vec<Part>) -> Result<Completed, ApiError> {
        let sharding = self.sharding.clone();
        let limit = self.record.options.shard_size;
        // A changed folder may be smaller than a shard, and still have unchanged files that must not move.
        let descends = self.record.state == State::Splitting && self.record.options.pin_update.is_some();
        let mut cover = Cover::new(if descends { limit.min(SMALL_PIN) } else { limit });
        let known = self.load(&mut cover, &root, earlier).await?;
        let mut repacker =
            Repacker { builder: self, root: lengthen(&root), open: BTreeMap::new(), top: None };
        repacker.walk(&mut cover, &known).await?;
        let (kept, top) = repacker.keep_or_repack(&cover, &known).await?;
        let mut unconfirmed = self.take_stored().await?;

        let reused = Vec::from_iter(kept.iter().filter(|it| !it.is_new).map(|it| it.part));
        sharding.claim_stored(&self.record, &reused, &mut self.rooms).await?;
        unconfirmed.extend(reused);
        let parts = BTreeSet::from_iter(kept.iter().map(|it| it.part).chain(unconfirmed.iter().copied()));
        let manifest = self.store_manifest(root, &parts).await?;
        self.take_stored().await?;
        sharding.await_copies(&self.record, &unconfirmed).await?;

        let bytes = parts.iter().fold(manifest.size, |sum, part| sum.saturating_add(part.size));
        let top = top.unwrap_or(manifest.cid);
        let count = parts.len() as u64 + 1;
        let used = known.iter().enumerate().filter(|(number, _)| cover.used_count(*number) > 0);
        let used = used.map(|(_, it)| it.part.cid).collect();
        Ok(Completed { layout: Layout { manifest: manifest.cid, top, parts: count, bytes }, used })
    }

    /// The new shards come first: an earlier one may have lost its copies, which is why the client has sent its blocks.
    async fn load(
        &mut self,
        cover: &mut Cover,
        root: &Cid,
        earlier: Vec<Part>,
    ) -> Result<Vec<Known>, ApiError> {
        let mut all = Vec::from_iter(self.take_stored().await?.into_iter().map(|part| (part, true)));
        all.extend(earlier.into_iter().map(|part| (part, false)));
        let mut seen = BTreeSet::new();
        all.retain(|(part, _)| part.kind != PartKind::Manifest && seen.insert(part.cid));
        let sharding = &self.sharding;
        let mut known = Vec::new();
        let read =
            |(part, is_new): (Part, bool)| async move { (part, is_new, sharding.read_list(part.cid).await) };
        let mut lists = stream::iter(all).map(read).buffered(READS_AT_ONCE);
        while let Some((part, is_new, list)) = lists.next().await {
            let list = if is_new { list? } else { list.unwrap_or_default() };
            cover.add_shard(&list);
            let is_small = list.is_small(size_limit(part.kind, self.record.options.shard_size));
            let has_root = has_block(&list, &lengthen(root));
            known.push(Known { part, is_new, entries: list.entries().len(), is_small, has_root });
        }
        Ok(known)
    }

    async fn store_manifest(&mut self, root: Cid, parts: &BTreeSet<Part>) -> Result<Part, ApiError> {
        let shard =
            |it: &Part| Shard { cid: it.cid, size: it.size, is_interior: it.kind == PartKind::Interior };
        let manifest = Manifest { root, shards: parts.iter().map(shard).collect() };
        let mut blocks =
            manifest.encode().map_err(|error| malformed(format!("{error}: raise the shard size")))?;
        let head = blocks.pop().ok_or(ApiError::Stopping)?;
        let size = stated_size(&head.cid, &head.data);
        let mut open = self.open(size, &[], true).await?;
        for page in blocks {
            open.send(page).await?;
        }
        self.close_with(open, (PartKind::Manifest, head, size), None).await
    }
}

fn has_block(list: &List, cid: &LongCid) -> bool {
    list.entries().iter().any(|entry| entry.cid.hash() == cid.hash())
}

fn not_stored<T>(cid: &LongCid) -> Result<T, ApiError> {
    impossible(CANNOT_ASSEMBLE, format!("the block {cid} was not sent, and no peer has it"))
}

impl Repacker<'_> {
    /// Only `pin add` may fetch from outside the cluster. The client of an upload has the rest, and is waiting.
    fn may_fetch(&self) -> bool {
        self.builder.record.state == State::Splitting
    }

    async fn walk(&mut self, cover: &mut Cover, known: &[Known]) -> Result<(), ApiError> {
        let sharding = self.builder.sharding.clone();
        let may_fetch = self.may_fetch();
        let mut strays = Vec::new();
        let session = &sharding.content.session(Some(self.root)).uncached();
        let sharding = &sharding;
        let read = |ToRead { cid, shard }| async move {
            sharding.roster.takedowns.check(&cid)?;
            let data = match shard {
                Some(number) => sharding.read_part(&known[number].part.cid, cid).await?,
                None => match session.get(cid).await {
                    Ok(data) => data,
                    Err(_) if may_fetch => sharding.ipfs.fetch_block(cid).await?,
                    Err(_) => return not_stored(&cid),
                },
            };
            Ok((Block { cid, data }, shard.is_some()))
        };
        cover.start(self.root).map_err(malformed)?;
        loop {
            let reads = cover.next_reads(READS_AT_ONCE);
            strays.extend(cover.take_strays());
            if reads.is_empty() || strays.len() >= MAX_OFFERED {
                for batch in std::mem::take(&mut strays).chunks(MAX_OFFERED) {
                    self.add_strays(batch).await?;
                }
            }
            if reads.is_empty() {
                return Ok(());
            }
            for (block, is_in_shard) in try_join_all(reads.into_iter().map(read)).await? {
                cover.on_block(&block, is_in_shard).map_err(malformed)?;
            }
        }
    }

    async fn add_strays(&mut self, strays: &[Stray]) -> Result<(), ApiError> {
        let sharding = self.builder.sharding.clone();
        let cids = Vec::from_iter(strays.iter().map(|stray| stray.entry.cid));
        for (Stray { entry, is_interior }, mut holders) in strays.iter().zip(sharding.locate(&cids).await) {
            sharding.roster.takedowns.check(&entry.cid)?;
            if holders.is_empty() && !self.may_fetch() {
                // A peer with Kubo looks only at a sample of many blocks.
                holders = sharding.locate(&[entry.cid]).await.concat();
                if holders.is_empty() {
                    return not_stored(&entry.cid);
                }
            }
            holders.sort_unstable();
            let kind = if *is_interior { PartKind::Interior } else { PartKind::Data };
            self.add(&(kind, holders), *entry, None).await?;
        }
        Ok(())
    }

    /// Returns the shards that stay as they are, and the one with the root block.
    async fn keep_or_repack<'k>(
        mut self,
        cover: &Cover,
        known: &'k [Known],
    ) -> Result<(Vec<&'k Known>, Option<Cid>), ApiError> {
        let sharding = self.builder.sharding.clone();
        let is_whole = |number: usize| cover.used_count(number) == known[number].entries;
        let used = (0..known.len()).filter(|number| cover.used_count(*number) > 0);
        let (mut kept, loose): (Vec<_>, Vec<_>) = used.partition(|it| is_whole(*it) && !known[*it].is_small);
        let pins =
            sharding.pinset.pins_of(loose.iter().map(|it| PinKey::from_cid(&known[*it].part.cid)).collect());
        let mut holders: HashMap<_, _> =
            pins.await?.into_iter().map(|(pin, _)| (pin.cid, pin.allocations)).collect();
        let mut groups = BTreeMap::<Group, Vec<usize>>::new();
        for number in loose {
            let Part { kind, cid, .. } = known[number].part;
            let mut holders = holders.remove(&cid).unwrap_or_default();
            holders.sort_unstable();
            groups.entry((kind, holders)).or_default().push(number);
        }
        // Small shards with the same holders merge. Otherwise each version would add some.
        for (group, members) in groups {
            if let [only] = members[..]
                && is_whole(only)
                && !self.open.contains_key(&group)
            {
                kept.push(only);
                continue;
            }
            for number in members {
                let cid = known[number].part.cid;
                for entry in cover.used_entries(number, &sharding.read_list(cid).await?).entries() {
                    self.add(&group, *entry, Some(cid)).await?;
                }
            }
        }
        while let Some((group, (list, replaces))) = self.open.pop_first() {
            self.store(&group, &list, replaces).await?;
        }
        let kept = Vec::from_iter(kept.into_iter().map(|number| &known[number]));
        let top = kept.iter().find(|it| it.has_root).map(|it| it.part.cid).or(self.top);
        Ok((kept, top))
    }

    async fn add(&mut self, group: &Group, entry: Entry, from: Option<Cid>) -> Result<(), ApiError> {
        let limit = size_limit(group.0, self.builder.record.options.shard_size);
        let (mut list, mut replaces) = self.open.remove(group).unwrap_or_default();
        if list.is_full_before(&entry, limit) {
            self.store(group, &std::mem::take(&mut list), replaces.take()).await?;
        }
        list.push(entry);
        self.open.insert(group.clone(), (list, replaces.or(from)));
        Ok(())
    }

    async fn store(
        &mut self,
        (kind, holders): &Group,
        list: &List,
        replaces: Option<Cid>,
    ) -> Result<(), ApiError> {
        let open = self.builder.open(list.bytes(), holders, false).await?;
        let part = self.builder.close(open, (*kind, list), replaces).await?;
        self.top = self.top.or(has_block(list, &self.root).then_some(part.cid));
        Ok(())
    }
}
