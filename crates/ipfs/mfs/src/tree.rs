//! The commands on paths. Each writes the folders from its path up to the root anew.

use crate::{
    Dag, FilePath,
    FilesError::{Exists, Missing, NoFolder, Refused, Taken, ThroughFile},
    Format, Node, Result, folder,
    merge::Merge,
};
use cluster_core::{Cid, ports::datastore::Durability};
use cluster_unixfs::{
    Attributes, Link, LongCid,
    cid_format::{lengthen, shorten},
    node::Kind,
    read::{FolderEntry, FolderReader},
};
use std::sync::Arc;

/// One state of a file system. After a method has failed, it must not be committed.
pub struct Tree {
    /// Its blocks.
    pub dag: Dag,
    root: LongCid,
    /// The cumulative size of the root, if that was written here.
    size: Option<u64>,
}

fn empty_root() -> Node {
    Node::empty(Kind::Folder, Format::Version0)
}

/// Returns whether this is the root of a file system that has never been changed.
pub fn is_empty_root(cid: &Cid) -> bool {
    empty_root().encode().0.cid == lengthen(cid)
}

impl Tree {
    /// Opens the file system for reading. Without a root, it is empty.
    pub fn at(mut dag: Dag, root: Option<Cid>) -> Self {
        let root = root.map_or_else(|| dag.add_node(empty_root()).cid, |cid| lengthen(&cid));
        Self { dag, root, size: None }
    }

    /// Opens the file system for the change that `dag` has. Other changes wait meanwhile.
    pub async fn lock(mut dag: Dag) -> Result<Self> {
        let root = dag.lock().await?;
        Ok(Self::at(dag, root))
    }

    /// Makes this the state of the file system, and returns its root.
    pub async fn commit(mut self, durability: Durability) -> Result<Cid> {
        let size = match self.size {
            Some(size) => size,
            None => self.dag.load(&self.root).await?.0.cumulative_size,
        };
        let cid = shorten(&self.root).ok_or(Refused("the CID of the top folder is too long to be pinned"))?;
        self.dag.commit((cid, size), durability).await.map(|()| cid)
    }

    /// Returns the CIDs from the root along `names`, as far as these exist.
    async fn trail(&mut self, names: &[String]) -> Result<Vec<LongCid>> {
        let mut trail = vec![self.root];
        for (depth, name) in names.iter().enumerate() {
            let (_, folder) = self.dag.load(&trail[depth]).await?;
            if !folder.is_folder() {
                return Err(ThroughFile(names[..=depth].join("/")));
            }
            let Some(below) = folder::find(&mut self.dag, &folder, name.as_bytes()).await? else { break };
            trail.push(below);
        }
        Ok(trail)
    }

    /// Returns the CID at `path`, without reading its block.
    pub async fn cid_at(&mut self, path: &FilePath) -> Result<Option<LongCid>> {
        Ok(self.trail(&path.names).await?.get(path.names.len()).copied())
    }

    /// Reads what is at `path`.
    pub async fn find(&mut self, path: &FilePath) -> Result<Option<(Link, Arc<Node>)>> {
        let Some(cid) = self.cid_at(path).await? else { return Ok(None) };
        self.dag.load(&cid).await.map(Some)
    }

    /// Checks that the folder above `path` exists.
    pub async fn check_parent(&mut self, path: &FilePath) -> Result<()> {
        let (_, parent) = self.find(&path.parent()).await?.ok_or(Missing)?;
        if parent.is_folder() { Ok(()) } else { Err(NoFolder(path.parent().to_string())) }
    }

    /// Puts `link` at `path`, or removes what is there. Missing folders are made if `parents` gives their format.
    pub async fn set(
        &mut self,
        path: &FilePath,
        mut link: Option<Link>,
        parents: Option<Format>,
    ) -> Result<()> {
        let trail = self.trail(&path.names).await?;
        for (depth, name) in path.names.iter().enumerate().rev() {
            let mut folder = match trail.get(depth) {
                Some(cid) => self.dag.take(cid).await?,
                None => Node::empty(Kind::Folder, parents.ok_or(Missing)?),
            };
            Box::pin(folder::set(&mut self.dag, &mut folder, name.as_bytes(), link.as_ref())).await?;
            link = Some(self.dag.save(folder).await?);
        }
        let root = link.ok_or(Refused("cannot delete root"))?;
        self.root = root.cid;
        self.size = Some(root.cumulative_size);
        Ok(())
    }

    /// Like [`Tree::set`], for a path that must be free.
    pub async fn insert(&mut self, path: &FilePath, link: Link, parents: Option<Format>) -> Result<()> {
        if parents.is_none() {
            self.check_parent(path).await?;
        }
        if self.cid_at(path).await?.is_some() {
            return Err(Taken);
        }
        self.set(path, Some(link), parents).await
    }

    /// Makes a folder. If it `makes_parents`, the folder may exist.
    pub async fn make_folder(&mut self, path: &FilePath, format: Format, makes_parents: bool) -> Result<()> {
        match self.find(path).await? {
            Some((_, found)) if found.is_folder() && makes_parents => Ok(()),
            Some(_) if path.name().is_none() => Err(Refused("cannot create directory '/': Already exists")),
            Some(_) => Err(Exists),
            None => {
                let folder = self.dag.save(Node::empty(Kind::Folder, format)).await?;
                self.set(path, Some(folder), makes_parents.then_some(format)).await
            }
        }
    }

    /// Moves an entry over the file, or into the folder, that `to` names.
    pub async fn rename(&mut self, from: &FilePath, to: &FilePath) -> Result<()> {
        let name = from.name().ok_or(Missing)?;
        let mut to = to.for_entry(name)?;
        self.check_parent(&to).await?;
        self.check_parent(from).await?;
        let (link, _) = self.find(from).await?.ok_or(Missing)?;
        if self.find(&to).await?.is_some_and(|(_, found)| found.is_folder()) {
            to = to.join(name)?;
            if self.cid_at(&to).await?.is_some() {
                return Err(Taken);
            }
        }
        if to.names == from.names {
            return Ok(());
        } else if to.names.starts_with(&from.names) {
            return Err(Refused("cannot move a directory into itself"));
        }
        self.set(&to, Some(link), None).await?;
        self.set(from, None, None).await
    }

    /// Changes the permissions or the modification time.
    pub async fn set_attributes(
        &mut self,
        path: &FilePath,
        edit: impl FnOnce(&mut Attributes),
    ) -> Result<()> {
        let mut node = Arc::unwrap_or_clone(self.find(path).await?.ok_or(Missing)?.1);
        edit(node.attributes_mut());
        self.replace(path, node).await
    }

    /// Gives a folder another kind of CID.
    pub async fn set_format(&mut self, path: &FilePath, format: Format) -> Result<()> {
        let node = Arc::unwrap_or_clone(self.find(path).await?.ok_or(Missing)?.1);
        if !node.is_folder() {
            return Err(Refused("can only update directories"));
        }
        self.replace(path, Node { format, ..node }).await
    }

    async fn replace(&mut self, path: &FilePath, node: Node) -> Result<()> {
        let link = self.dag.save(node).await?;
        self.set(path, Some(link), None).await
    }

    /// Returns the path of something in `folder` that is missing or different here.
    pub async fn first_lacking(&mut self, folder: LongCid) -> Result<Option<String>> {
        let mut open = vec![(String::new(), self.root, folder)];
        while let Some((path, ours, theirs)) = open.pop() {
            if ours == theirs {
                continue;
            }
            let (_, our_folder) = self.dag.load(&ours).await?;
            if !our_folder.is_folder() || !self.dag.load(&theirs).await?.1.is_folder() {
                return Ok(Some(path));
            }
            let mut reader = FolderReader::new(&theirs);
            while let Some(FolderEntry { name, link }) = self.dag.next_entry(&mut reader).await? {
                let path = format!("{path}/{}", String::from_utf8_lossy(&name));
                match folder::find(&mut self.dag, &our_folder, &name).await? {
                    None => return Ok(Some(path)),
                    Some(own) if own == link.cid => {}
                    Some(own) => open.push((path, own, link.cid)),
                }
            }
        }
        Ok(None)
    }

    /// Adds the entries of a [fetched](Dag::fetch) folder to the top folder. An empty file system becomes that folder.
    /// If an `earlier` state of it was merged before, only what has changed since counts.
    pub async fn merge(&mut self, other: Link, earlier: Option<LongCid>) -> Result<()> {
        if !self.dag.load(&other.cid).await?.1.is_folder() {
            return Err(NoFolder(other.cid.to_string()));
        }
        let top = self.dag.take(&self.root).await?;
        let merged = match (top.entries.is_empty() && earlier.is_none()) || other.cid == self.root {
            true => other,
            false => Merge::new(&mut self.dag).folder(top, other.cid, earlier).await?,
        };
        self.set(&FilePath::default(), Some(merged), None).await
    }
}
