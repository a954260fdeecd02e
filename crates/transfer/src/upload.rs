//! Uploads that send only what the cluster lacks, and resume after a failure
//! (reference/cluster-ctl.md#sending-only-what-is-missing).

mod adding;
mod attempts;
mod batches;
mod cache;
mod disk_reader;
mod error;
mod events;
mod known_blocks;
mod offers;
mod pieces;
mod publishing;
mod retry;
mod selection;
mod sender;
mod source;
mod survey;
mod web;

pub use error::{Unfit, UnfitEntries, UnfitEntry, UploadError};
pub use events::{LeftOut, UploadEvent, UploadProgress};
pub use selection::{Hidden, RuleError, Selection};
pub use source::Source;

use crate::Transfer;
use cluster_client::{
    AddOptions, Client, NameSettings,
    api_types::{AddedOutput, Name},
};
use cluster_unixfs::LongCid;
use std::{path::PathBuf, time::Duration};

/// What to upload, and how it travels.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Upload {
    /// The files, folders and streams. Several need [`AddOptions::wrap`].
    pub sources: Vec<Source>,
    /// Which entries of folders are uploaded.
    pub selection: Selection,
    /// An earlier version of the content. Its holders are preferred, and its shards reused. The default is the last root in
    /// the cache.
    pub base: Option<LongCid>,
    /// Where the CIDs of files are remembered, so that the next upload reads only the changed ones. Nothing else may be in
    /// this folder: files that were not used for 90 days are deleted.
    pub cache_folder: Option<PathBuf>,
    /// Whether to read and send everything, also what is cached or in the cluster already.
    pub is_full: bool,
    /// How long to retry after a peer is lost. The default is a minute.
    pub retry_for: Duration,
}

/// An upload that has succeeded.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Uploaded<T> {
    /// What the peer has made of it.
    pub answer: T,
    /// The final counts of bytes.
    pub progress: UploadProgress,
}

impl Upload {
    /// Prepares the upload of `sources`, without the hidden entries of folders.
    pub fn new(sources: impl IntoIterator<Item = Source>) -> Self {
        Self {
            sources: sources.into_iter().collect(),
            selection: Selection::default(),
            base: None,
            cache_folder: None,
            is_full: false,
            retry_for: Duration::from_mins(1),
        }
    }

    /// Adds the content to the cluster, and pins its root, which is the answer.
    pub fn add(
        self,
        client: &Client,
        options: AddOptions,
    ) -> Transfer<UploadEvent, Result<Uploaded<AddedOutput>, UploadError>> {
        let client = client.clone();
        Transfer::new(|events| adding::add(self, client, options, events))
    }

    /// Publishes one file or folder as the next version of `name`, which is the caller's own, or that of `tenant`.
    pub fn publish(
        self,
        client: &Client,
        tenant: Option<&str>,
        name: &str,
        settings: NameSettings,
    ) -> Transfer<UploadEvent, Result<Uploaded<Name>, UploadError>> {
        let target = publishing::Publishing { names: client.names(tenant), name: name.to_owned(), settings };
        let client = client.clone();
        Transfer::new(|events| target.publish(self, client, events))
    }
}
