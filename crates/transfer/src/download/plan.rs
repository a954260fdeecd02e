//! Works out before the download where its parts go, and whether they can be written there.

use super::{Download, DownloadError, blocks::Blocks, cannot_write, files};
use crate::platform;
use cluster_unixfs::{
    Attributes, LongCid,
    read::{Content, Inspected},
};
use futures_util::future::try_join_all;

use std::{
    io,
    path::{Path, PathBuf},
};

/// How many entries that exist already are looked at at once.
const AT_ONCE: usize = 16;

/// What goes where.
#[derive(Default)]
pub(super) struct Plan {
    /// The path of the whole.
    pub(super) root: PathBuf,
    /// The entries to fetch. Their paths are free, or have a file that may be replaced.
    pub(super) new: Vec<(LongCid, PathBuf)>,
    /// The folders that exist already, each before those in it.
    pub(super) filled: Vec<(PathBuf, Attributes)>,
    /// About how many bytes the new entries have.
    bytes: u64,
}

impl Plan {
    /// If `path` is a folder, a folder's entries go into it, and anything else gets the `name` there.
    pub(super) async fn make(
        blocks: &Blocks,
        cid: LongCid,
        path: &Path,
        name: &str,
        download: &Download,
    ) -> Result<Self, DownloadError> {
        let content = if download.as_car { None } else { Some(files::open(blocks, &cid).await?.content) };
        let is_into = path.is_dir() || platform::ipfs_path(path).ends_with(b"/");
        let root = if is_into && content != Some(Content::Folder) {
            path.join(name)
        } else {
            path.components().collect()
        };
        let mut plan = Self { root: root.clone(), ..Self::default() };
        // The user may name a folder by a link. No link in it is followed.
        let start = if content == Some(Content::Folder) && root.is_dir() { root.join("") } else { root };
        let size = if start.is_dir() { 0 } else { size_in_bytes(blocks, &cid, content).await? };
        let mut open = vec![(cid, start, size)];
        while !open.is_empty() {
            let mut taken = Vec::new();
            let next = open.split_off(open.len().saturating_sub(AT_ONCE));
            for (cid, path, size) in next {
                if !download.as_car && path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
                    taken.push(async move {
                        Ok::<_, DownloadError>((files::open(blocks, &cid).await?, cid, path))
                    });
                } else {
                    check_free(&path, download.force)?;
                    check_writable(&path)?;
                    plan.bytes = size.saturating_add(plan.bytes);
                    plan.new.push((cid, path));
                }
            }
            for (Inspected { content, attributes }, cid, path) in try_join_all(taken).await? {
                match content {
                    Content::Folder if path.symlink_metadata().is_ok_and(|found| found.is_dir()) => {
                        let entries = files::list(blocks, &cid).await?.into_iter();
                        open.extend(
                            entries.map(|(name, link)| (link.cid, path.join(name), link.cumulative_size)),
                        );
                        plan.filled.push((path, attributes));
                    }
                    Content::Symlink(target)
                        if path.read_link().is_ok_and(|old| platform::ipfs_path(&old) == target) => {}
                    _ => return Err(DownloadError::NeverReplaced(path)),
                }
            }
        }
        Ok(plan)
    }

    /// Fails if the disk cannot take what is not `staged` yet.
    pub(super) fn check_space(&self, staged: u64) -> Result<(), DownloadError> {
        self.new.first().map_or(Ok(()), |(_, path)| check_space(path, self.bytes.saturating_sub(staged)))
    }

    /// Returns the name of the destination in the folder in which its content is staged. It is empty for that folder itself.
    pub(super) fn name(&self) -> &[u8] {
        self.root.file_name().filter(|_| self.filled.is_empty()).unwrap_or_default().as_encoded_bytes()
    }
}

/// Returns about how many bytes `content` has.
async fn size_in_bytes(
    blocks: &Blocks,
    cid: &LongCid,
    content: Option<Content>,
) -> Result<u64, DownloadError> {
    Ok(match content {
        Some(Content::File(size)) => size,
        Some(Content::Folder) => {
            let entries = files::list(blocks, cid).await?;
            entries.iter().fold(0, |sum, (_, link)| link.cumulative_size.saturating_add(sum))
        }
        _ => 0,
    })
}

/// Fails unless `path` is free, or an ordinary file that may be replaced. Returns whether it is such a file.
pub(super) fn check_free(path: &Path, force: bool) -> Result<bool, DownloadError> {
    match path.symlink_metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(cannot_write(path)(error)),
        Ok(found) if !found.is_file() => Err(DownloadError::NeverReplaced(path.to_owned())),
        Ok(_) if force => Ok(true),
        Ok(_) => Err(DownloadError::Exists(path.to_owned())),
    }
}

pub(super) fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))
}

/// Returns the folder in which `path`, or the first of its missing parents, is made.
fn nearest_folder(path: &Path) -> &Path {
    folder_of(path).ancestors().find(|folder| folder.exists()).unwrap_or(Path::new("."))
}

fn check_writable(path: &Path) -> Result<(), DownloadError> {
    platform::check_writable(nearest_folder(path)).map_err(cannot_write(path))
}

fn check_space(path: &Path, bytes: u64) -> Result<(), DownloadError> {
    let folder = nearest_folder(path);
    match platform::free_bytes(folder).filter(|free| *free < bytes) {
        None => Ok(()),
        Some(free) => Err(DownloadError::NoSpace { bytes, folder: folder.to_owned(), free }),
    }
}
