//! The upload that becomes the next version of a name (`POST /names/{name}/upload`).

use super::{
    Upload, UploadError, UploadEvent, Uploaded,
    attempts::{Content, Form, PieceStream, Target},
    known_blocks::KnownBlocks,
};
use crate::transfer::Events;
use cluster_client::{AddFormat, AddOptions, Client, NameSettings, Names, api_types::Name};

pub(super) struct Publishing {
    pub(super) names: Names,
    pub(super) name: String,
    pub(super) settings: NameSettings,
}

impl Publishing {
    pub(super) async fn publish(
        self,
        upload: Upload,
        client: Client,
        events: Events<UploadEvent>,
    ) -> Result<Uploaded<Name>, UploadError> {
        if upload.sources.len() != 1 {
            return Err(UploadError::NotOneRoot);
        }
        // The peer imports a version in the same way.
        let mut options = AddOptions::default();
        options.import.cid_version = Some(1);
        let checked = Content { upload, options, is_version: true, events }.check().await?;
        if !checked.has_files() {
            return Err(UploadError::NoFiles);
        }
        let (uploaded, _) = Box::pin(checked.run(&client, &self)).await?;
        Ok(uploaded)
    }
}

impl Target for Publishing {
    type Answer = Name;

    async fn request(&self, form: Form, size: Option<u64>, body: PieceStream) -> Result<Name, UploadError> {
        let Self { names, name, settings } = self;
        Ok(match form {
            Form::Plain => names.upload(name, settings, AddFormat::Files, size, body).await?,
            Form::Changes => names.upload(name, settings, AddFormat::Car, size, body).await?,
            Form::Incremental(upload) => names.upload_incremental(name, settings, upload, size, body).await?,
        })
    }

    async fn known_blocks(&self) -> Result<Option<KnownBlocks>, UploadError> {
        Ok(Some(KnownBlocks::of(&self.names, &self.name).await?))
    }
}
