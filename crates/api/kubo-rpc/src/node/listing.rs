//! `ls`: the entries of a folder, or the links of any other block.

use super::{
    attributes::go_mode,
    error::CallError,
    files,
    output::{Output, produced},
    request::Request,
};
use crate::answer::line;
use cluster_api_server::upload::reports::WHOLE_LIMIT;
use cluster_api_types::{
    Timestamp,
    kubo::content::{ListedEntry, ListedFolder, Listing},
};
use cluster_core::ports::content::DagScope;
use cluster_unixfs::{
    cid_format::{DAG_PB, RAW},
    links,
    read::{Content, FolderEntry, FolderReader, Inspected, Step, inspect},
};

/// The numbers that UnixFS has for the types.
const FOLDER: u8 = 1;
const FILE: u8 = 2;
const SYMLINK: u8 = 4;

/// About how many bytes an entry takes besides its name and target.
const ENTRY_BYTES: usize = 200;

pub(super) async fn list(mut request: Request) -> Result<Output, CallError> {
    let paths = request.all("ipfs-path").await?;
    let reads_entries = [request.switch(&["resolve-type"])?, request.switch(&["size"])?] != [Some(false); 2];
    if request.is_on(&["stream", "s"])? {
        return Ok(Output::Lines(produced(|sink| async move {
            for path in paths {
                let mut entries = Entries::at(&path, reads_entries, &mut request).await?;
                while let Some(entry) = entries.next(&mut request).await? {
                    let links = vec![describe(entry, reads_entries, &mut request).await?];
                    sink.send(line(&Listing { objects: vec![ListedFolder { hash: path.clone(), links }] }))
                        .await;
                }
            }
            Ok(())
        })));
    }
    let mut objects = Vec::new();
    let mut bytes = 0;
    for path in paths {
        let mut entries = Entries::at(&path, reads_entries, &mut request).await?;
        let mut links = Vec::new();
        while let Some(entry) = entries.next(&mut request).await? {
            let entry = describe(entry, reads_entries, &mut request).await?;
            bytes += ENTRY_BYTES + entry.name.len() + entry.target.len();
            CallError::check_limit(bytes, WHOLE_LIMIT, "bytes of entries to sort; use --stream")?;
            links.push(entry);
        }
        links.sort_by(|one, other| one.name.cmp(&other.name));
        objects.push(ListedFolder { hash: path, links });
    }
    Ok(Output::object(&Listing { objects }))
}

enum Entries {
    Folder(FolderReader),
    Links(std::vec::IntoIter<FolderEntry>),
}

impl Entries {
    async fn at(path: &str, reads_entries: bool, request: &mut Request) -> Result<Self, CallError> {
        let (cid, block) = request.block_at(path).await?;
        request.blocks.read_ahead(&cid, if reads_entries { DagScope::Entries } else { DagScope::Shards });
        Ok(match inspect(&cid, &block) {
            Ok(Inspected { content: Content::Folder, .. }) => Self::Folder(FolderReader::new(&cid)),
            _ => Self::Links(links::entries(&cid, &block)?.into_iter()),
        })
    }

    async fn next(&mut self, request: &mut Request) -> Result<Option<FolderEntry>, CallError> {
        match self {
            Self::Links(links) => Ok(links.next()),
            Self::Folder(reader) => loop {
                match reader.step()? {
                    Step::Need(cid) => reader.supply(request.block(&cid).await?)?,
                    Step::Ready(entry) => return Ok(Some(entry)),
                    Step::End => return Ok(None),
                }
            },
        }
    }
}

async fn describe(
    FolderEntry { name, link }: FolderEntry,
    reads_it: bool,
    request: &mut Request,
) -> Result<ListedEntry, CallError> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let known =
        ListedEntry { name: text(&name), hash: request.text_of(&link.cid).into(), ..ListedEntry::default() };
    let Inspected { content, attributes } = match link.cid.codec() {
        RAW => return Ok(ListedEntry { r#type: FILE, size: link.cumulative_size, ..known }),
        DAG_PB if reads_it => inspect(&link.cid, &request.block(&link.cid).await?)?,
        _ => return Ok(known),
    };
    let (r#type, target) = match &content {
        Content::Folder => (FOLDER, String::new()),
        Content::File(_) => (FILE, String::new()),
        Content::Symlink(target) => (SYMLINK, text(target)),
    };
    Ok(ListedEntry {
        r#type,
        target,
        size: files::size_of(&content).unwrap_or(0),
        mode: attributes.mode.filter(|mode| *mode != 0).map_or(0, |mode| go_mode(mode, &content)),
        mod_time: attributes
            .mtime
            .map_or(Timestamp::ZERO, |time| Timestamp::from_unix(time.seconds, time.nanos)),
        ..known
    })
}
