//! Adds the entries of one folder to another. It removes none.

use crate::{
    Dag,
    FilesError::{Clash, Refused},
    Node, Result, folder,
};
use cluster_unixfs::{
    Link, LongCid,
    node::Kind,
    read::{FolderEntry, FolderReader},
};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// The most entries that are looked at.
const MAX_ENTRIES: usize = 1_000_000;
/// Deeper folders are compared as a whole, because each level takes stack.
const MAX_DEPTH: usize = 24;

pub(crate) struct Merge<'a> {
    dag: &'a mut Dag,
    path: Vec<String>,
    entries: usize,
}

impl<'a> Merge<'a> {
    pub(crate) fn new(dag: &'a mut Dag) -> Self {
        Self { dag, path: Vec::new(), entries: 0 }
    }

    /// Puts those entries of `theirs` into `ours` that differ from an `earlier` state of `theirs`. If that state cannot be read
    /// any more, all differ.
    pub(crate) fn folder(
        &mut self,
        mut ours: Node,
        theirs: LongCid,
        earlier: Option<LongCid>,
    ) -> BoxFuture<'_, Result<Link>> {
        Box::pin(async move {
            let mut reader = FolderReader::new(&theirs);
            let earlier = self.as_folder(earlier).await;
            if earlier.as_ref().is_some_and(|earlier| earlier.message.attributes == ours.message.attributes) {
                ours.message.attributes = self.dag.load(&theirs).await?.1.message.attributes;
            }
            while let Some(FolderEntry { name, link }) = self.dag.next_entry(&mut reader).await? {
                self.entries += 1;
                if self.entries > MAX_ENTRIES {
                    return Err(Refused("the folder has too many entries to be merged: use `ipfs files cp`"));
                }
                let before = match &earlier {
                    Some(earlier) => folder::find(self.dag, earlier, &name).await.unwrap_or(None),
                    None => None,
                };
                let own = folder::find(self.dag, &ours, &name).await?;
                if ![before, own].contains(&Some(link.cid)) {
                    self.path.push(String::from_utf8_lossy(&name).into_owned());
                    let link = Box::pin(self.entry(own, link, before)).await?;
                    self.path.pop();
                    Box::pin(folder::set(self.dag, &mut ours, &name, Some(&link))).await?;
                }
            }
            self.dag.save(ours).await
        })
    }

    /// Returns what an entry becomes that is new or changed on their side.
    async fn entry(&mut self, own: Option<LongCid>, theirs: Link, before: Option<LongCid>) -> Result<Link> {
        let may_enter = own.or(before).is_some() && self.path.len() < MAX_DEPTH;
        let their_folder = self.as_folder(may_enter.then_some(theirs.cid)).await;
        let our_folder = match own {
            Some(cid) => Some(self.dag.take(&cid).await?).filter(Node::is_folder),
            None => their_folder.as_ref().map(|folder| Node::empty(Kind::Folder, folder.format)),
        };
        match our_folder {
            Some(ours) if their_folder.is_some() => self.folder(ours, theirs.cid, before).await,
            None if own.is_none() || own == before => Ok(theirs),
            _ => Err(Clash(self.path.join("/"))),
        }
    }

    async fn as_folder(&mut self, cid: Option<LongCid>) -> Option<Arc<Node>> {
        Some(self.dag.load(&cid?).await.ok()?.1).filter(|node| node.is_folder())
    }
}
