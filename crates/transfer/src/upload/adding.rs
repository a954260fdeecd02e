//! The upload that pins its root (`POST /add`).

use super::{
    Upload, UploadError, UploadEvent, Uploaded,
    attempts::{Content, Form, PieceStream, Target},
};
use crate::transfer::Events;
use cluster_client::{
    AddFormat, AddOptions, Client,
    api_types::{AddedOutput, PeerText},
};
use cluster_unixfs::cid_format;
use parking_lot::Mutex;

pub(super) async fn add(
    upload: Upload,
    client: Client,
    mut options: AddOptions,
    events: Events<UploadEvent>,
) -> Result<Uploaded<AddedOutput>, UploadError> {
    if upload.sources.len() != 1 && !options.wrap {
        return Err(UploadError::NotOneRoot);
    }
    let content = Content { upload, options: options.clone(), is_version: false, events: events.clone() };
    let is_sharded = content.is_sharded();
    if is_sharded && !client.knows_shards().await? {
        return Err(UploadError::CannotShard);
    }
    let checked = content.check().await?;
    if is_sharded && options.pin.pin_update.is_none() {
        let earlier_root = checked.earlier_root().as_ref().and_then(cid_format::shorten);
        options.pin.pin_update = earlier_root.as_ref().map(Into::into);
    }

    let adding = Adding { client, options, events, imported: Mutex::default() };
    let (mut uploaded, imported_root) = Box::pin(checked.run(&adding.client, &adding)).await?;
    // The peer has got a CAR file, so only this side knows the root's name.
    if let Some(imported) = imported_root {
        let root = &mut uploaded.answer;
        root.name = imported.name;
        root.bytes = imported.bytes;
        if adding.options.format != AddFormat::Car {
            root.size = imported.size;
        }
        adding.events.send(UploadEvent::Added(root.clone()));
    }
    Ok(uploaded)
}

struct Adding {
    client: Client,
    options: AddOptions,
    events: Events<UploadEvent>,
    imported: Mutex<Imported>,
}

/// The entries that this side has imported are reported with the allocations, so they wait for those.
#[derive(Default)]
struct Imported {
    allocations: Option<Vec<PeerText>>,
    waiting: Vec<AddedOutput>,
}

impl Adding {
    fn report_imported(&self) {
        let Imported { allocations: Some(allocations), waiting } = &mut *self.imported.lock() else { return };
        for mut entry in waiting.drain(..) {
            entry.allocations = Some(allocations.clone());
            self.events.send(UploadEvent::Added(entry));
        }
    }
}

impl Target for Adding {
    /// The peer's line about the root.
    type Answer = AddedOutput;

    async fn request(
        &self,
        form: Form,
        size: Option<u64>,
        body: PieceStream,
    ) -> Result<AddedOutput, UploadError> {
        let mut options = self.options.clone();
        options.size = size;
        let mut lines = match form {
            Form::Incremental(upload) => self.client.add_incremental(&options, upload, body).await?,
            Form::Plain | Form::Changes => self.client.add(&options, body).await?,
        };
        let mut root = None;
        while let Some(line) = lines.next().await {
            let line = line?;
            if line.cid.is_defined() {
                root = (!line.name.contains('/')).then(|| line.clone());
                if form == Form::Plain {
                    self.events.send(UploadEvent::Added(line));
                }
            } else if line.allocations.is_some() && form != Form::Plain {
                self.imported.lock().allocations = line.allocations;
                self.report_imported();
            }
        }
        root.ok_or(UploadError::NoRoot)
    }

    fn on_entry(&self, entry: AddedOutput) {
        self.imported.lock().waiting.push(entry);
        self.report_imported();
    }

    fn on_retry(&self) {
        self.imported.lock().waiting.clear();
    }
}
