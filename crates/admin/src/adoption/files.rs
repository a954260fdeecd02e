//! Adds what is intact of Kubo's file system to the operator's. `id` is always that of this peer.

use super::{
    AdoptError, Adoption,
    copier::{Loss, verified},
    pins::{PATIENCE, POLL},
};
use crate::progress::Progress;
use cluster_client::{FilesSource, IpfsPath};
use cluster_core::{Cid, PinMode, parse_cid, ports::datastore::Durability};
use cluster_kubo::NamedPin;
use cluster_mfs::{Dag, FilePath, FilesError, Memory, Tree};
use cluster_runtime::say;
use cluster_unixfs::{
    Block,
    cid_format::{lengthen, shorten},
    read::FolderReader,
};
use std::time::Instant;

const WHAT: &str = "the file system of Kubo";
const STEP: &str = "files ";

/// Lists a folder; `None` if it is none, or has a block or an entry that cannot be used.
async fn entries(dag: &Dag, path: &FilePath, cid: &Cid) -> Option<Vec<(FilePath, Cid)>> {
    let mut folder = FolderReader::new(&lengthen(cid));
    let mut entries = Vec::new();
    while let Some(entry) = dag.next_entry(&mut folder).await.ok()? {
        let name = str::from_utf8(&entry.name).ok()?;
        entries.push((
            path.join(name).ok().filter(|path| path.name() == Some(name))?,
            shorten(&entry.link.cid)?,
        ));
    }
    Some(entries)
}

impl Adoption<'_> {
    pub(super) async fn adopt_files(&self, root: &str, id: &str) -> Result<(), AdoptError> {
        let since = self.journal.last(STEP).and_then(|cid| parse_cid(cid).ok());
        let Ok(whole) = parse_cid(root).inspect_err(|error| self.problem(WHAT, error)) else { return Ok(()) };
        let pin =
            |cid: Cid| NamedPin { cid: cid.to_string(), name: WHAT.to_owned(), mode: PinMode::Recursive };
        // The cluster may also have found what Kubo has lost.
        let intact = if self.holds_all_of(&whole, id).await? {
            Some(whole)
        } else {
            Box::pin(self.intact_part(whole)).await?
        };
        if self.options.fetch_lost && intact != Some(whole) {
            Box::pin(self.hold_for_a_while(&pin(whole), id)).await?;
        }
        let Some(root) = intact else { return Ok(()) };
        let source = since.map_or(FilesSource::Root(root), |since| FilesSource::Changes { root, since });
        if Box::pin(self.hold_for_a_while(&pin(root), id)).await?
            && let Some(taken) = self.unless_refused(WHAT, self.peer.take_files(source).await)?
        {
            if since != Some(root) {
                self.journal.note(&[format!("{STEP}{root}")])?;
            }
            if since.is_some() {
                Box::pin(self.count_removed(&root, &taken.cid)).await;
            }
            self.wait_for_claim(&taken.cid).await?;
            say!("adopted the file system {root}.");
        }
        Ok(())
    }

    /// Counts the entries of Kubo's top folder that the file system with the root `ours` has no more.
    async fn count_removed(&self, root: &Cid, ours: &str) {
        let dag = self.dag_of_kubo(&Memory::default());
        for (path, _) in entries(&dag, &FilePath::default(), root).await.unwrap_or_default() {
            if let Ok(path) = IpfsPath::parse(&format!("/ipfs/{ours}{path}"))
                && self.peer.resolve(&path).await.is_err()
            {
                self.removed.update(|count| count + 1);
            }
        }
    }

    /// Another peer can take the files over only from a claim. If programs change them meanwhile, a later root gets it.
    async fn wait_for_claim(&self, root: &str) -> Result<(), AdoptError> {
        let began = Instant::now();
        while began.elapsed() < PATIENCE / 4
            && self.peer.files(None).await?.iter().all(|kept| *kept.cid != *root)
        {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    fn dag_of_kubo(&self, memory: &Memory) -> Dag {
        let kubo = self.kubo.clone();
        memory.over(Box::new(move |cid| {
            let kubo = kubo.clone();
            Box::pin(async move {
                let block = verified(&kubo, cid).await.map_err(|error| FilesError::Source(error.into()))?;
                Ok(block.map_err(|fault| FilesError::Source(format!("the block {cid} {fault}").into()))?.data)
            })
        }))
    }

    /// Copies the file system, reports each entry that lacks blocks, and returns a root without those. They are common, because
    /// Kubo's `files cp` fetches nothing.
    async fn intact_part(&self, root: Cid) -> Result<Option<Cid>, AdoptError> {
        let memory = Memory::default();
        let dag = self.dag_of_kubo(&memory);
        let losses = self.find_losses(&dag, root).await?;
        losses.iter().for_each(|(path, loss)| {
            self.problem(&format!("{:?} of the file system", path.to_string()), loss)
        });
        if losses.iter().any(|(path, _)| path.name().is_none()) {
            return Ok(None);
        }
        let rest = async {
            let mut tree = Tree::at(dag, Some(root));
            for (path, _) in &losses {
                tree.set(path, None, None).await?;
            }
            tree.commit(Durability::Lazy).await
        };
        let rest = Box::pin(rest).await.inspect_err(|error| self.problem(WHAT, error)).ok();
        self.copier
            .made
            .borrow_mut()
            .extend(memory.take().into_iter().map(|(cid, data)| (cid, Block { cid, data })));
        Ok(rest)
    }

    async fn find_losses(&self, dag: &Dag, root: Cid) -> Result<Vec<(FilePath, Loss)>, AdoptError> {
        let progress = Progress::of_pins_to_store("reading", 1);
        let mut waiting = vec![(FilePath::default(), root)];
        let mut losses = Vec::new();
        while let Some((path, cid)) = waiting.pop() {
            if let Some(loss) = self.copier.copy(&cid, PinMode::Recursive, &progress).await? {
                match entries(dag, &path, &cid).await {
                    Some(below) => waiting.extend(below.into_iter().rev()),
                    None => losses.push((path, loss)),
                }
            }
        }
        Ok(losses)
    }
}
