//! Permissions and times as Kubo's RPC has them: `mode` and `mtime` of `add`, and the modes in `ls`.

use super::error::CallError;
use crate::arguments::Arguments;
use cluster_api_server::upload::pieces::KeptAttributes;
use cluster_core::ports::{
    BoxStream,
    add_api::{AddInputError, AddPiece, AddReport, EntryAttributes},
};
use cluster_unixfs::read::Content;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc};

/// The bits for set-user-ID, set-group-ID and sticky: in Unix, and in Go's `FileMode`.
const SPECIAL_BITS: [(u32, u32); 3] = [(0o4000, 1 << 23), (0o2000, 1 << 22), (0o1000, 1 << 20)];

type Upload = BoxStream<'static, Result<AddPiece, AddInputError>>;

pub(super) fn go_mode(mode: u32, content: &Content) -> u32 {
    let kind = match content {
        Content::Folder => 1 << 31,
        Content::Symlink(_) => 1 << 27,
        Content::File(_) => 0,
    };
    SPECIAL_BITS
        .iter()
        .filter(|(unix, _)| mode & unix != 0)
        .fold(kind | mode & 0o777, |all, (_, go)| all | go)
}

pub(super) fn unix_mode(mode: u32) -> u32 {
    SPECIAL_BITS.iter().filter(|(_, go)| mode & go != 0).fold(mode & 0o777, |all, (unix, _)| all | unix)
}

/// Reads those options of `add` that a peer with Kubo leaves to it. Returns the attributes that every entry gets.
pub(crate) fn of_add(arguments: &Arguments) -> Result<EntryAttributes, CallError> {
    let refused = [
        ("nocopy", arguments.switch(&["nocopy"]) == Some(true)),
        ("empty-dirs=false", arguments.switch(&["empty-dirs", "E"]) == Some(false)),
    ];
    if let Some((option, _)) = refused.iter().find(|(_, is_asked)| *is_asked) {
        return Err(CallError::left_out("add", option));
    }
    // For Kubo, 0 means that the option is not given.
    let given = |name| arguments.number(&[name]).map(|number| number.filter(|number| *number != 0));
    let mode =
        given("mode")?.map(u32::try_from).transpose().or(Err(CallError::Usage("mode is out of range")))?;
    let mtime = match (given("mtime")?, given("mtime-nsecs")?.unwrap_or(0)) {
        (None, 0) => None,
        (None, _) => {
            return Err(CallError::Usage(r#"option "mtime-nsecs" requires "mtime" to be provided as well"#));
        }
        (Some(seconds), nanos @ 0..1_000_000_000) => Some((seconds, nanos as u32)),
        _ => return Err(CallError::Usage("mtime nanoseconds must be in range [1, 999999999]")),
    };
    Ok(EntryAttributes { mode: mode.map(unix_mode), mtime })
}

/// What the client has sent with the top entries of an upload, until they are reported. Kubo's answer repeats it, stored or not.
#[derive(Default)]
pub(crate) struct SentAttributes(Arc<Mutex<HashMap<Vec<u8>, EntryAttributes>>>);

impl SentAttributes {
    /// Notes the attributes as they pass, and leaves only the `kept` ones in the upload.
    pub(crate) fn note(&self, upload: Upload, kept: KeptAttributes) -> Upload {
        let by_path = self.0.clone();
        Box::pin(upload.map_ok(move |mut piece| {
            if let Some((path, attributes)) = entry_of(&mut piece) {
                if *attributes != EntryAttributes::default() && !path.contains(&b'/') {
                    by_path.lock().insert(path.to_vec(), *attributes);
                }
                *attributes = kept.of(*attributes);
            }
            piece
        }))
    }

    pub(crate) fn take(&self, report: &AddReport) -> Option<EntryAttributes> {
        let AddReport::Added(entry) = report else { return None };
        // An entry without a name is named after its CID.
        self.0.lock().remove(if entry.path == entry.cid.as_bytes() { &[][..] } else { &entry.path[..] })
    }
}

fn entry_of(piece: &mut AddPiece) -> Option<(&[u8], &mut EntryAttributes)> {
    match piece {
        AddPiece::File { path, attributes }
        | AddPiece::Folder { path, attributes }
        | AddPiece::Symlink { path, attributes, .. } => Some((path, attributes)),
        AddPiece::Bytes(_) => None,
    }
}

/// Gives all entries these attributes, also the folders that are only named in the paths of others.
pub(crate) fn applied(given: EntryAttributes, upload: Upload) -> Upload {
    if given == EntryAttributes::default() {
        return upload;
    }
    let mut last = Vec::new();
    let with_folders = upload.map_ok(move |mut piece| {
        let mut whole = Vec::new();
        let mut known = 0;
        if let Some((path, attributes)) = entry_of(&mut piece) {
            *attributes = EntryAttributes {
                mode: given.mode.or(attributes.mode),
                mtime: given.mtime.or(attributes.mtime),
            };
            known = path.iter().zip(&last).take_while(|(new, old)| new == old).count();
            whole = path.to_vec();
            last = [path, b"/"].concat();
        }
        let ends = known..whole.len();
        let folder = move |end: usize| {
            (whole[end] == b'/').then(|| AddPiece::Folder { path: whole[..end].to_vec(), attributes: given })
        };
        stream::iter(ends.filter_map(folder).chain([piece]).map(Ok))
    });
    with_folders.try_flatten().boxed()
}
