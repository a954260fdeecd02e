//! Edits a sharded folder. The name of a link is its slot, followed by the entry's name unless it leads to another shard.

use crate::{
    Dag,
    FilesError::{self, Refused},
    Format, Node, Result,
    node::Entry,
};
use cluster_core::ports::BoxFuture;
use cluster_unixfs::{Fanout, LongCid, hamt, node::Kind};
use std::collections::{BTreeMap, VecDeque};

const USUAL_FANOUT: usize = 256;
/// The least that the entries below a link weigh: there are two, each with a hash and a name.
const LEAST_BELOW: usize = 2 * 35;
const MALFORMED: FilesError = Refused("the folder has a malformed shard");

fn fanout_of(shard: &Node) -> Result<Fanout> {
    let is_shard = shard.message.kind == Kind::Shard && shard.message.hash_type == Some(hamt::HASH_TYPE);
    shard
        .message
        .fanout
        .filter(|_| is_shard)
        .and_then(|slots| Fanout::new(slots.try_into().ok()?).ok())
        .ok_or(MALFORMED)
}

fn prefix_of(name: &[u8], depth: u32, fanout: Fanout) -> Result<Vec<u8>> {
    let slot =
        hamt::slot(hamt::name_hash(name), depth, fanout).ok_or(Refused("sharded directory too deep"))?;
    Ok(hamt::prefix(slot, fanout).into())
}

/// Returns the links of a shard without their slots. Those to other shards have no name.
fn contents(shard: &Node) -> Result<Vec<Entry>> {
    let digits = hamt::prefix(0, fanout_of(shard)?).len();
    let bare = |link: &Entry| {
        (link.name.len() >= digits).then(|| link.renamed(link.name.slice(digits..))).ok_or(MALFORMED)
    };
    shard.entries.iter().map(bare).collect()
}

/// Returns what is in the slot of `name`, as in [`contents`].
fn occupant(shard: &Node, depth: u32, name: &[u8]) -> Result<Option<Entry>> {
    let prefix = prefix_of(name, depth, fanout_of(shard)?)?;
    let link = shard.entries.iter().find(|link| link.name.starts_with(&prefix));
    Ok(link.map(|link| link.renamed(link.name.slice(prefix.len()..))))
}

pub(crate) async fn find(dag: &mut Dag, top: &Node, name: &[u8]) -> Result<Option<LongCid>> {
    let mut found = occupant(top, 0, name)?;
    let mut depth = 0;
    while let Some(below) = found.take_if(|found| found.name.is_empty()) {
        depth += 1;
        found = occupant(&dag.load(&below.cid()).await?.1, depth, name)?;
    }
    Ok(found.filter(|found| found.name == name).map(|found| found.cid()))
}

pub(crate) fn set<'a>(
    dag: &'a mut Dag,
    shard: &'a mut Node,
    depth: u32,
    name: &'a [u8],
    entry: Option<Entry>,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let fanout = fanout_of(shard)?;
        let new = match occupant(shard, depth, name)? {
            Some(link) if link.name.is_empty() => {
                let mut below = dag.take(&link.cid()).await?;
                set(dag, &mut below, depth + 1, name, entry).await?;
                match &contents(&below)?[..] {
                    [] => None,
                    [only] if !only.name.is_empty() => Some(only.clone()),
                    _ => Some(Entry::new(&[], &dag.save(below).await?)),
                }
            }
            Some(other) if other.name != name => Some(gather(
                dag,
                entry.into_iter().chain([other]).collect(),
                depth + 1,
                fanout,
                shard.format,
            )?),
            _ => entry,
        };
        let prefix = prefix_of(name, depth, fanout)?;
        shard.entries.retain(|link| !link.name.starts_with(&prefix));
        shard.entries.extend(new.map(|new| new.renamed([&prefix[..], &new.name].concat())));
        finish(shard, fanout)
    })
}

/// Makes the top shard of a folder with these entries.
pub(crate) fn of(dag: &mut Dag, entries: Vec<Entry>, format: Format) -> Result<Node> {
    if entries.iter().any(|entry| entry.name.is_empty()) {
        return Err(Refused("a folder that has an entry without a name cannot be sharded"));
    }
    build(dag, entries, 0, Fanout::new(USUAL_FANOUT).or(Err(MALFORMED))?, format)
}

fn build(dag: &mut Dag, entries: Vec<Entry>, depth: u32, fanout: Fanout, format: Format) -> Result<Node> {
    let mut shard = Node::empty(Kind::Shard, format);
    let mut slots = BTreeMap::<_, Vec<_>>::new();
    for entry in entries {
        slots.entry(prefix_of(&entry.name, depth, fanout)?).or_default().push(entry);
    }
    for (prefix, entries) in slots {
        let occupant = gather(dag, entries, depth + 1, fanout, format)?;
        shard.entries.push(occupant.renamed([&prefix[..], &occupant.name].concat()));
    }
    finish(&mut shard, fanout).map(|()| shard)
}

/// Returns the occupant of a slot that has these entries.
fn gather(dag: &mut Dag, entries: Vec<Entry>, depth: u32, fanout: Fanout, format: Format) -> Result<Entry> {
    if let [only] = &entries[..] {
        return Ok(only.clone());
    }
    let below = build(dag, entries, depth, fanout, format)?;
    Ok(Entry::new(&[], &dag.add_node(below)))
}

/// Sorts the links, and notes the occupied slots as the bits of a big-endian number.
fn finish(shard: &mut Node, fanout: Fanout) -> Result<()> {
    shard.entries.sort_by(|one, other| one.name.cmp(&other.name));
    let mut bits = vec![0_u8; fanout.get() / 8];
    let digits = hamt::prefix(0, fanout).len();
    for link in &shard.entries {
        let slot =
            link.name.get(..digits).and_then(|hex| usize::from_str_radix(str::from_utf8(hex).ok()?, 16).ok());
        let slot = slot.filter(|slot| *slot < fanout.get()).ok_or(MALFORMED)?;
        bits[slot / 8] |= 1 << (slot % 8);
    }
    shard.message.data = Some(bits.into_iter().rev().skip_while(|byte| *byte == 0).collect());
    shard.message.hash_type = Some(hamt::HASH_TYPE);
    shard.message.fanout = Some(fanout.get() as u64);
    Ok(())
}

/// Judges by the shards on the way to `name` whether a folder is far too large for one block. Names spread evenly, so of a
/// folder that fits, each of 256 shards has about 30. One with 80 is as good as impossible.
pub(crate) async fn is_huge(dag: &mut Dag, top: &Node, name: &[u8]) -> Result<bool> {
    match occupant(top, 0, name)? {
        Some(below) if below.name.is_empty() && top.entries.len() >= USUAL_FANOUT => {
            Ok(dag.load(&below.cid()).await?.1.entries.len() >= 80)
        }
        _ => Ok(false),
    }
}

/// Returns all entries, unless they weigh more than `limit`. It stops reading as soon as that is certain.
pub(crate) async fn entries_within(dag: &mut Dag, top: &Node, limit: usize) -> Result<Option<Vec<Entry>>> {
    let mut entries = Vec::new();
    let mut unread = VecDeque::new();
    let mut weight = 0;
    let mut links = contents(top)?;
    // Only a malformed folder has more shards.
    for _ in 0..limit / 8 {
        for link in links {
            if link.name.is_empty() {
                unread.push_back(link.cid());
            } else {
                weight += link.weight();
                // Copied, so that it does not keep its whole block in memory.
                entries.push(Entry::new(&link.name, &link.link()));
            }
        }
        if weight + unread.len() * LEAST_BELOW > limit {
            break;
        }
        let Some(next) = unread.pop_front() else { return Ok(Some(entries)) };
        links = contents(&dag.load(&next).await?.1)?;
    }
    Ok(None)
}
