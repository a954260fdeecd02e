//! Uploads and downloads files and folders, as `cluster-ctl add`, `publish` and `get` do (guides/rust-programs.md).
//!
//! An [`Upload`] sends only what the cluster lacks. A [`Download`] checks each block against its CID. Both outlast a lost
//! connection, and go on where they were if they are started again. Each runs as a [`Transfer`], which reports events.

#![allow(
    clippy::field_reassign_with_default,
    reason = "only the feature `exhaustive` of the client allows literals"
)]

mod download;
mod platform;
mod transfer;
mod upload;

pub use cluster_unixfs::LongCid;
pub use download::{Download, DownloadError, DownloadEvent, Downloaded};
pub use reqwest::Url;
pub use transfer::Transfer;
pub use upload::{
    Hidden, LeftOut, RuleError, Selection, Source, Unfit, UnfitEntries, UnfitEntry, Upload, UploadError,
    UploadEvent, UploadProgress, Uploaded,
};
