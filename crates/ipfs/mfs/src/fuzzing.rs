//! The fuzz target: edits whatever a user may have copied into a file system.

use crate::{FileEdit, FilePath, Format, Result, Tree, memory::Memory};
use bytes::Bytes;
use cluster_unixfs::{Mtime, cid_format::DAG_PB};
use futures_util::FutureExt;

/// A fuzz target, with its name.
pub type Target = (&'static str, fn(&[u8]));

/// All fuzz targets in this crate.
pub const TARGETS: [Target; 1] = [("files", |bytes| _ = edit(bytes).now_or_never())];

/// Takes `bytes` as a path, and as a block. Its links reach further blocks by inlining them.
async fn edit(bytes: &[u8]) -> Result<()> {
    let _ = String::from_utf8_lossy(bytes).parse::<FilePath>();
    let memory = Memory::default();
    let format = Format::Version0;
    let cid = format.cid(DAG_PB, bytes);
    memory.0.lock().blocks.insert(cid, Bytes::copy_from_slice(bytes));
    let mut tree = Tree::lock(memory.dag()).await?;
    let (link, node) = tree.dag.load(&cid).await?;
    let _ = tree.dag.fetch(&cid, true).await;
    if node.is_folder() {
        tree.merge(link, None).await?;
        tree.make_folder(&"/a/b".parse()?, format, true).await?;
        tree.rename(&"/a".parse()?, &"/c".parse()?).await?;
        return tree.merge(link, None).await;
    }
    for (offset, truncates) in [(node.size(), false), (node.size() / 2, false), (1, true)] {
        let mut file =
            FileEdit::open(&mut tree.dag, Some(&node), format, None, Mtime { seconds: 1, nanos: 0 })?;
        if truncates {
            file.truncate().await?;
        }
        file.start_at(offset).await?;
        file.write(bytes).await?;
        file.finish().await?;
    }
    Ok(())
}
