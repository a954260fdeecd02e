//! Finds and changes the entries of a folder, and shards it while it is large.

use crate::{Dag, Node, Result, node::Entry, shard};
use cluster_unixfs::{Link, LongCid, node::Kind};

/// A folder is sharded if the names and CIDs of its entries have more bytes.
const MAX_PLAIN: usize = 256 << 10;

pub(crate) async fn find(dag: &mut Dag, folder: &Node, name: &[u8]) -> Result<Option<LongCid>> {
    match folder.message.kind {
        Kind::Shard => shard::find(dag, folder, name).await,
        _ => Ok(folder.entries.iter().find(|entry| entry.name == name).map(Entry::cid)),
    }
}

/// Adds or replaces an entry, or removes it if there is no `link`.
pub(crate) async fn set(dag: &mut Dag, folder: &mut Node, name: &[u8], link: Option<&Link>) -> Result<()> {
    let entry = link.map(|link| Entry::new(name, link));
    let attributes = folder.message.attributes;
    if folder.message.kind == Kind::Shard {
        let may_be_small = entry.is_none() && !shard::is_huge(dag, folder, name).await?;
        shard::set(dag, folder, 0, name, entry).await?;
        if may_be_small && let Some(entries) = shard::entries_within(dag, folder, MAX_PLAIN).await? {
            *folder = Node { entries, ..Node::empty(Kind::Folder, folder.format) };
        }
    } else {
        folder.entries.retain(|entry| entry.name != name);
        folder.entries.extend(entry);
        if link.is_some() && folder.entries.iter().map(Entry::weight).sum::<usize>() > MAX_PLAIN {
            *folder = shard::of(dag, std::mem::take(&mut folder.entries), folder.format)?;
        }
    }
    folder.entries.sort_by(|one, other| one.name.cmp(&other.name));
    folder.message.attributes = attributes;
    Ok(())
}
