//! Fetches content block by block, checks each against its CID, and writes files or a CAR file
//! (reference/cluster-ctl.md#get).

mod blocks;
mod car;
mod error;
mod files;
mod in_order;
mod journal;
mod plan;
mod retry;
mod staged_file;
mod staging;
mod tree_stream;

pub use error::DownloadError;

use crate::transfer::{Events, Transfer};
use blocks::Blocks;
use cluster_client::{Client, ClientError, IpfsPath, parse_cid};
use cluster_unixfs::{
    LongCid, cid_format,
    read::{Resolver, Step},
};
use error::{cannot_write, malformed, writing_to};
use files::Tree;
use plan::Plan;
use retry::Retry;
use staged_file::StagedFile;
use staging::Staging;
use std::{
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    time::Duration,
};

/// What to download, and how. Its transfer writes on the task that polls it.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Download {
    /// The content. For an `/ipns/` path, the peer says which CID that is.
    pub path: IpfsPath,
    /// Whether to write a CAR file with all blocks, and not files and folders.
    pub as_car: bool,
    /// Whether to replace existing files, and to begin even if the disk seems too small.
    pub force: bool,
    /// How long to retry after the connection is lost. The default is 5 minutes.
    pub retry_for: Duration,
}

/// A download that is whole, verified and on the disk.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Downloaded {
    /// The CID of what was written.
    pub cid: LongCid,
    /// Where it is.
    pub path: PathBuf,
}

/// What a download reports while it runs.
#[derive(Debug)]
#[non_exhaustive]
pub enum DownloadEvent {
    /// The peer has resolved a name. All content is checked against that CID.
    Resolved {
        /// The IPNS name or domain.
        name: String,
        /// What the peer says that it stands for.
        cid: String,
    },
    /// So many bytes are received and verified. The first of these events has 0.
    Received(u64),
    /// An earlier run has left so many bytes, which were verified and are not fetched again.
    Resumed(u64),
    /// The connection is lost, and the download retries.
    Interrupted(ClientError),
    /// Not all permissions and times could be set. The content is whole anyway.
    AttributesRefused {
        /// The first entry that has not got them.
        path: PathBuf,
        /// Why not.
        error: io::Error,
    },
    /// Files do not get set-user-ID or set-group-ID back. This is the first that had one.
    SetIdDropped(PathBuf),
    /// The download has ended early, and has left these folders. The same download resumes from them.
    LeftUnfinished(Vec<PathBuf>),
}

/// The parts of an IPFS path.
struct PathParts<'a> {
    is_name: bool,
    root: &'a str,
    below: &'a str,
}

impl Download {
    /// Prepares the download of the files and folders at `path`.
    pub fn new(path: IpfsPath) -> Self {
        Self { path, as_car: false, force: false, retry_for: Duration::from_mins(5) }
    }

    /// Returns the name that the content gets in an existing folder: the last part of its path.
    ///
    /// # Errors
    /// When that is `.` or `..`.
    pub fn file_name(&self) -> Result<String, DownloadError> {
        let last_part = self.path.as_str().rsplit('/').next().unwrap_or_default();
        let name = format!("{last_part}{}", self.extension());
        if matches!(name.as_str(), "." | "..") { Err(DownloadError::NoName) } else { Ok(name) }
    }

    /// Writes the content to `destination`, which gets nothing before all is verified. If that is a folder, a folder's
    /// entries go into it, and anything else gets its [name](Download::file_name) there.
    pub fn to_disk(
        self,
        client: &Client,
        destination: impl Into<PathBuf>,
    ) -> Transfer<DownloadEvent, Result<Downloaded, DownloadError>> {
        let client = client.clone();
        let destination = destination.into();
        Transfer::new(|events| async move { self.save(&client, &destination, events).await })
    }

    /// Writes one file, or the CAR file, to `out`. Each byte is verified before it is written.
    pub fn to_writer(
        self,
        client: &Client,
        out: Box<dyn Write + Send>,
    ) -> Transfer<DownloadEvent, Result<(), DownloadError>> {
        let client = client.clone();
        Transfer::new(|events| async move { self.stream(&client, out, events).await })
    }

    fn extension(&self) -> &'static str {
        if self.as_car { ".car" } else { "" }
    }

    fn parts(&self) -> PathParts<'_> {
        let mut parts = self.path.as_str().splitn(4, '/').skip(1);
        let is_name = parts.next() == Some("ipns");
        let root = parts.next().unwrap_or_default();
        PathParts { is_name, root, below: parts.next().unwrap_or_default() }
    }

    /// Finds the CID to which the path leads.
    async fn open(
        &self,
        client: &Client,
        events: Events<DownloadEvent>,
    ) -> Result<(Blocks, LongCid), DownloadError> {
        let PathParts { is_name, root, below } = self.parts();
        let root = match is_name {
            true => {
                let link = IpfsPath::parse(&format!("/ipns/{root}")).map_err(malformed)?;
                let cid = client.resolve(&link).await?.cid;
                events.send(DownloadEvent::Resolved { name: root.to_owned(), cid: cid.to_string() });
                parse_cid(&cid)
            }
            false => parse_cid(root),
        };
        let root = cid_format::lengthen(&root.map_err(malformed)?);
        events.send(DownloadEvent::Received(0));
        let blocks = Blocks::new(client, root, Retry::new(self.retry_for, events.clone()), events);
        let target = resolve(&blocks, root, below).await?;
        Ok((blocks, target))
    }

    async fn stream(
        &self,
        client: &Client,
        out: Box<dyn Write + Send>,
        events: Events<DownloadEvent>,
    ) -> Result<(), DownloadError> {
        let (blocks, cid) = self.open(client, events).await?;
        let mut out = BufWriter::new(out);
        match self.as_car {
            true => car::write(&blocks, cid, None, &mut out).await?,
            false => files::write_content(&blocks, cid, &mut out).await?,
        }
        blocks.report_received();
        Ok(out.flush()?)
    }

    /// Fetches all, and only then puts it in its place.
    async fn save(
        &self,
        client: &Client,
        destination: &Path,
        events: Events<DownloadEvent>,
    ) -> Result<Downloaded, DownloadError> {
        let name = self.file_name()?;
        let (blocks, cid) = self.open(client, events.clone()).await?;
        let plan = Box::pin(Plan::make(&blocks, cid, destination, &name, self)).await?;
        let content = format!("{cid}{}", self.extension());
        let mut staging = Staging::new(plan.name(), content.as_bytes(), events.clone());
        let mut entries = Vec::new();
        for (cid, path) in &plan.new {
            entries.push(files::Entry { cid: *cid, staged: staging.place_for(path)?, path: path.clone() });
        }
        if !self.force {
            plan.check_space(staging.bytes())?;
        }

        let journal = staging.journal()?;
        let mut tree = Tree::default();
        match &entries[..] {
            [files::Entry { cid, staged, path }] if self.as_car => {
                let mut file = StagedFile::new(staged, staged.symlink_metadata().is_ok());
                Box::pin(car::write(&blocks, *cid, journal, &mut file)).await.map_err(writing_to(path))?;
                file.finish().map_err(cannot_write(path))?;
            }
            _ => Box::pin(tree.write(&blocks, entries.clone(), journal)).await?,
        }
        blocks.report_received();

        // This changes the time of the folder around them, so that is set afterwards.
        staging.finish(&entries, self.force)?;
        tree.finish(&plan.filled, &events);
        Ok(Downloaded { cid, path: plan.root })
    }
}

async fn resolve(blocks: &Blocks, root: LongCid, path: &str) -> Result<LongCid, DownloadError> {
    let mut resolver = Resolver::new(&root, path);
    let mut at = root;
    loop {
        match resolver.step().map_err(malformed)? {
            Step::Need(cid) => resolver.supply(blocks.get(cid).await?).map_err(malformed)?,
            Step::Ready(next) => at = next,
            Step::End if resolver.ends_inside() => return Err(DownloadError::InsideDocument),
            Step::End => return Ok(at),
        }
    }
}
