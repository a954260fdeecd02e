//! Imports a test case (a pair of content and options) with `cluster-unixfs`.

use crate::unixfs_pairs::{
    Imported,
    pair::{Content, Entry, Pair},
};
use cluster_unixfs::{Attributes, Block, FileImport, FolderOutput, Link, Options, Tree, cid_format, symlink};

/// Imports the content as `ipfs add` does. On failure, returns the error message from `cluster-unixfs`.
pub(crate) fn import(pair: &Pair) -> Result<Imported, String> {
    let options = pair.options().map_err(|error| error.to_string())?;
    let attributes = |own: Attributes| if pair.preserve { own } else { pair.attributes };
    let mut imported = Imported::default();
    let mut wrapping = Tree::new(&options, attributes(Attributes::default()));
    let is_file = !matches!(pair.entries[0].content, Content::Folder);
    for Entry { path, attributes: own, content } in &pair.entries {
        let own = attributes(*own);
        let is_top = !path.contains('/');
        let link = match content {
            Content::Folder if is_top && !pair.wrap => {
                wrapping = Tree::new(&options, own);
                continue;
            }
            Content::Folder => {
                wrapping.add_folder(below(path, pair), own).unwrap();
                continue;
            }
            Content::File(bytes) => file(&mut imported, &options, own, bytes)?,
            Content::Symlink(target) => {
                let (block, link) =
                    symlink(&options, target.as_bytes(), own).map_err(|error| error.to_string())?;
                store(&mut imported, block);
                link
            }
        };
        line(&mut imported, path.clone(), &link);
        if !is_file || pair.wrap {
            wrapping.add(below(path, pair), &link).unwrap();
        }
    }
    if is_file && !pair.wrap {
        return Ok(imported);
    }
    let top = if pair.wrap { "" } else { &pair.entries[0].path };
    for output in wrapping.finish() {
        match output.map_err(|error| error.to_string())? {
            FolderOutput::Block(block) => store(&mut imported, [block]),
            FolderOutput::Folder(folder) => {
                let path = format!("{top}/{}", String::from_utf8(folder.path).unwrap());
                line(&mut imported, path.trim_matches('/').to_owned(), &folder.link);
            }
        }
    }
    Ok(imported)
}

/// Returns `path` relative to the root folder of the import.
fn below<'a>(path: &'a str, pair: &Pair) -> &'a str {
    if pair.wrap { path } else { path.split_once('/').unwrap().1 }
}

fn file(
    imported: &mut Imported,
    options: &Options,
    attributes: Attributes,
    mut bytes: &[u8],
) -> Result<Link, String> {
    let mut file = FileImport::new(options, attributes);
    while !bytes.is_empty() {
        bytes = &bytes[file.write(bytes).map_err(|error| error.to_string())?..];
        store(imported, std::iter::from_fn(|| file.next_block()));
    }
    let (blocks, root) = file.finish().map_err(|error| error.to_string())?;
    store(imported, blocks);
    Ok(root)
}

fn store(imported: &mut Imported, blocks: impl IntoIterator<Item = Block>) {
    for block in blocks {
        assert_eq!(cid_format::matches(&block.cid, &block.data), Some(true));
        imported.blocks.insert(block.cid.to_string(), block.data.to_vec());
    }
}

fn line(imported: &mut Imported, name: String, link: &Link) {
    imported.lines.push((name, link.cid.to_string(), link.cumulative_size));
}
