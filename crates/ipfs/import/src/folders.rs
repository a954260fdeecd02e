//! Builds the UnixFS directories of an upload.

use super::malformed;
use cluster_core::ports::cluster_api::ApiError;
use cluster_unixfs::{Attributes, Block, FinishedFolder, FolderOutput, Link, Options, Tree};

/// Builds the directory tree of one top-level item, or of the whole upload if the client asked for a wrapping
/// directory.
///
/// The tree always has a wrapping directory as its root, because `Tree` needs the root's attributes up front, whereas
/// an item's attributes may arrive after its children. Unless the client asked for the wrapper, it is omitted from the
/// output.
pub(super) struct Folders {
    /// Name of the top-level item; `None` if this tree wraps the whole upload.
    item: Option<Vec<u8>>,
    tree: Tree,
}

/// An item produced while building an upload's directory tree: an encoded block or a completed folder.
pub(super) enum Made {
    Block(Block),
    Folder(FinishedFolder),
}

impl Folders {
    /// Creates a tree that wraps the whole upload in one directory.
    pub(super) fn around_all(options: &Options, attributes: Attributes) -> Self {
        Self { item: None, tree: Tree::new(options, attributes) }
    }

    /// Creates a tree for the top-level item that contains `path`.
    pub(super) fn of_item(path: &[u8], options: &Options) -> Self {
        Self { item: Some(item_of(path).to_vec()), ..Self::around_all(options, Attributes::default()) }
    }

    /// Returns whether `path` belongs in this tree.
    pub(super) fn takes(&self, path: &[u8]) -> bool {
        self.item.as_ref().is_none_or(|item| item_of(path) == item)
    }

    pub(super) fn add(&mut self, path: &[u8], link: &Link) -> Result<(), ApiError> {
        self.tree.add(path, link).map_err(malformed)
    }

    pub(super) fn add_folder(&mut self, path: &[u8], attributes: Attributes) -> Result<(), ApiError> {
        self.tree.add_folder(path, attributes).map_err(malformed)
    }

    /// Builds the folders, the deepest first, and returns them with their blocks.
    pub(super) fn finish(self) -> impl Iterator<Item = Result<Made, ApiError>> + Send {
        let is_around_all = self.item.is_none();
        let mut outputs = self.tree.finish();
        // The wrapping directory's block must be omitted unless the client asked for a wrapper. The tree yields a
        // directory's blocks before naming the directory, so buffer each block until the next output shows whether the
        // block belongs to the wrapper.
        let mut held = None;
        std::iter::from_fn(move || {
            loop {
                return Some(Ok(match outputs.next()? {
                    Err(error) => return Some(Err(malformed(error))),
                    Ok(FolderOutput::Block(block)) if is_around_all => Made::Block(block),
                    Ok(FolderOutput::Block(block)) => match held.replace(block) {
                        Some(before) => Made::Block(before),
                        None => continue,
                    },
                    Ok(FolderOutput::Folder(folder)) if folder.path.is_empty() && !is_around_all => {
                        Made::Block(held.take().filter(|block| block.cid != folder.link.cid)?)
                    }
                    Ok(FolderOutput::Folder(folder)) => Made::Folder(folder),
                }));
            }
        })
    }
}

fn item_of(path: &[u8]) -> &[u8] {
    path.split(|byte| *byte == b'/').next().unwrap_or_default()
}
