//! `ipfs backup verify`: checks every block in a copy of the content, and which of this peer's pins are whole in it
//! (reference/backup.md#content).

use crate::{BesideGo, OpenedState, StateError, content::open_index, progress::Progress, running_peer};
use cluster_api_types::{GlobalPinInfo, Timestamp};
use cluster_blockstore::CheckedCopy;
use cluster_client::{Client, ClientError, Scope};
use cluster_config::{Config, Environment, Prepared};
use cluster_core::{
    Cid, PinDepth, TrackerStatus, UnixMillis,
    pinset::{
        TrackedState,
        read::{Tracked, TrackedCursor},
    },
    ports::{datastore::MAX_PAGE, ipfs_connector::IpfsError},
};
use cluster_runtime::{READABLE, replace_file, say};
use indicatif::HumanBytes;
use std::{
    collections::{BTreeSet, HashSet},
    fs::{self, File},
    io::{self, BufRead, BufReader, BufWriter, Seek, Write},
    path::{Path, PathBuf},
    time::Duration,
};

/// The file in a copy that says when the copying began, in milliseconds since 1970.
const BEGAN: &str = "copied-at";

const CONTACT_LIMIT: Duration = Duration::from_secs(10);

/// Why a copy of the content cannot be relied on.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The folder is something else, or the copying broke off.
    #[error("{} has no folder packs: it is no finished copy of `ipfs backup`", .0.display())]
    NoCopy(PathBuf),
    /// The check has found something.
    #[error("the copy is not whole (damaged packs: {packs}, incomplete pins: {pins})")]
    NotWhole {
        /// The number of packs with damage.
        packs: usize,
        /// The number of pins that it should have, and lacks in part.
        pins: u64,
    },
    /// A file cannot be read.
    #[error(transparent)]
    Node(#[from] IpfsError),
    /// The pins cannot be read from the store.
    #[error(transparent)]
    State(#[from] StateError),
    /// The list of the running peer broke off.
    #[error("listing the pins: {0}")]
    Listing(#[from] ClientError),
    /// There is no room for the index or the list of pins.
    #[error("cannot use a temporary file; TMPDIR chooses their place: {0}")]
    Scratch(#[source] io::Error),
}

/// Where the pins of this peer come from.
pub enum PinSource<'a> {
    /// Its store.
    Stopped(&'a Prepared),
    /// Its REST API.
    Running(&'a Config, &'a Environment),
}

/// Notes in a finished copy when the copying `began`, so that a check does not ask it for later pins.
pub fn note_copy_time(folder: &Path, began: UnixMillis) {
    // Without it, the check goes by the time of the folder.
    _ = replace_file(&folder.join(BEGAN), READABLE, format!("{}\n", began.0).as_bytes());
}

/// Checks the copy in `folder`, and prints what it finds. Without `pins`, it checks only the blocks.
///
/// # Errors
/// The copy is damaged, lacks a part of a pin that the peer had when it was made, or cannot be read.
pub fn verify_content_backup(folder: &Path, pins: Option<PinSource<'_>>) -> Result<(), CopyError> {
    let copied_at = copy_time(folder).ok_or_else(|| CopyError::NoCopy(folder.to_owned()))?;
    let scratch = tempfile::tempdir().map_err(CopyError::Scratch)?;
    let index = open_index(scratch.path()).map_err(|error| CopyError::Scratch(io::Error::other(error)))?;
    let progress = Progress::of_input("checking");
    let copy = CheckedCopy::read(folder, index, |bytes| progress.advance(bytes))?;
    drop(progress);
    say!(
        "intact blocks: {} ({}) | damaged packs: {}",
        copy.blocks,
        HumanBytes(copy.bytes),
        copy.damaged.len()
    );
    for (pack, bytes) in &copy.damaged {
        say!("  > {} | DAMAGED: {bytes} bytes", pack.display());
    }
    let mut tally = Tally { copy: &copy, copied_at, whole: 0, incomplete: 0, later: 0 };
    let is_listed = match pins {
        Some(PinSource::Stopped(prepared)) => tally.check_stored_pins(prepared)?,
        Some(PinSource::Running(config, environment)) => tally.check_running_peer(config, environment)?,
        None => false,
    };
    let Tally { whole, incomplete, later, .. } = tally;
    if is_listed {
        say!(
            "pins of this peer | whole: {whole} | incomplete: {incomplete} | not on this peer at the time: {later}"
        );
    } else {
        say!("the pins are not checked, because there is neither a store nor a peer that answers");
    }
    let packs = copy.damaged.len();
    if packs > 0 || incomplete > 0 { Err(CopyError::NotWhole { packs, pins: incomplete }) } else { Ok(()) }
}

fn copy_time(folder: &Path) -> Option<UnixMillis> {
    let finished = folder.join("packs").metadata().ok()?.modified().ok()?;
    let finished = finished.duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    let noted = fs::read_to_string(folder.join(BEGAN)).ok().and_then(|text| text.trim().parse().ok());
    Some(UnixMillis(noted.unwrap_or(finished)))
}

/// Counts the pins by what the copy has of them. A shard counts as a pin.
struct Tally<'a> {
    copy: &'a CheckedCopy,
    copied_at: UnixMillis,
    whole: u64,
    incomplete: u64,
    later: u64,
}

impl Tally<'_> {
    /// `pinned_since` is `None` if the peer itself has no complete copy.
    fn count(&mut self, cid: &Cid, is_whole: bool, pinned_since: Option<UnixMillis>) {
        if is_whole {
            self.whole += 1;
        } else if pinned_since.is_some_and(|since| since <= self.copied_at) {
            self.incomplete += 1;
            say!("  > {cid} | INCOMPLETE");
        } else {
            self.later += 1;
            say!("  > {cid} | not in the copy: this peer did not have it at the time");
        }
    }

    /// Returns false if there is no store. None is created.
    fn check_stored_pins(&mut self, prepared: &Prepared) -> Result<bool, CopyError> {
        if !prepared.base.join(&prepared.config.datastore.folder).exists() {
            return Ok(false);
        }
        let opened = OpenedState::open(prepared, BesideGo::Ignore)?;
        let is_own = |state: &TrackedState| *state == TrackedState::Pinned || state.wants_pin();
        let states = Vec::from_iter(TrackedState::ALL.into_iter().filter(is_own));
        let mut cursor = TrackedCursor::of(&states, BTreeSet::new());
        loop {
            let page = cursor.next_page(&*opened.store, MAX_PAGE).map_err(StateError::from)?;
            if page.is_empty() {
                opened.store.close().map_err(StateError::from)?;
                return Ok(true);
            }
            for Tracked { pin, row, .. } in page {
                let Some(pin) = pin else { continue };
                let pinned_since = (row.state == TrackedState::Pinned).then_some(row.since);
                self.count(&pin.cid, self.copy.has_whole(&pin.cid, pin.depth)?, pinned_since);
            }
        }
    }

    /// Returns false if the peer does not answer.
    fn check_running_peer(&mut self, config: &Config, environment: &Environment) -> Result<bool, CopyError> {
        let Some(builder) = running_peer::client(config, environment) else { return Ok(false) };
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(StateError::Thread)?;
        runtime.block_on(async {
            let Ok(client) = builder.build().await else { return Ok(false) };
            // Only the first answer has a limit, because the lists grow with the pinset.
            if !matches!(tokio::time::timeout(CONTACT_LIMIT, client.version()).await, Ok(Ok(_))) {
                return Ok(false);
            }
            self.check_listed_pins(&client).await.map(|()| true)
        })
    }

    async fn check_listed_pins(&mut self, client: &Client) -> Result<(), CopyError> {
        let mut roots = client.allocations("meta-pin").await?;
        let mut sharded = HashSet::new();
        while let Some(root) = roots.next().await {
            sharded.insert(root?.cid.as_str().to_owned());
        }
        for line in save_own_statuses(client).await?.lines() {
            let line = line.map_err(CopyError::Scratch)?;
            let status: GlobalPinInfo =
                serde_json::from_str(&line).map_err(|error| CopyError::Scratch(error.into()))?;
            self.check_listed_pin(client, &status, sharded.contains(status.cid.as_str())).await?;
        }
        Ok(())
    }

    async fn check_listed_pin(
        &mut self,
        client: &Client,
        status: &GlobalPinInfo,
        is_sharded: bool,
    ) -> Result<(), CopyError> {
        let Ok(cid) = status.cid.as_str().parse::<Cid>() else { return Ok(()) };
        let Some((local, own)) = status.peers().next() else { return Ok(()) };
        let pinned_since = (own.status == TrackerStatus::Pinned).then(|| millis(own.timestamp));
        if is_sharded {
            let mut shards = client.shards(&cid).await?;
            let mut own_shards = Vec::new();
            while let Some(shard) = shards.next().await {
                let shard = shard?;
                if shard.holders.contains(local) {
                    own_shards.extend(shard.cid.as_str().parse::<Cid>());
                }
            }
            for shard in own_shards {
                self.count(&shard, self.copy.has_whole(&shard, PinDepth::RECURSIVE)?, pinned_since);
            }
            return Ok(());
        }
        // A status has no depth, so the peer is asked for it where that decides.
        let is_whole = self.copy.has_whole(&cid, PinDepth::RECURSIVE)?
            || (self.copy.has_whole(&cid, PinDepth::DIRECT)?
                && client.allocation(&cid).await.is_ok_and(|pin| pin.max_depth == 0));
        self.count(&cid, is_whole, pinned_since);
        Ok(())
    }
}

/// Saves the statuses in a temporary file, so that the peer need not wait while a large pin is walked.
async fn save_own_statuses(client: &Client) -> Result<BufReader<File>, CopyError> {
    let filter = "pinned,pin_queued,pinning,pin_error,unexpectedly_unpinned";
    let mut statuses = client.status_all(filter, Scope::Local).await?;
    let mut out = BufWriter::new(tempfile::tempfile().map_err(CopyError::Scratch)?);
    while let Some(status) = statuses.next().await {
        serde_json::to_writer(&mut out, &status?).map_err(|error| CopyError::Scratch(error.into()))?;
        out.write_all(b"\n").map_err(CopyError::Scratch)?;
    }
    let mut file = out.into_inner().map_err(|error| CopyError::Scratch(error.into_error()))?;
    file.rewind().map_err(CopyError::Scratch)?;
    Ok(BufReader::new(file))
}

fn millis(time: Timestamp) -> UnixMillis {
    UnixMillis(
        u64::try_from(time.unix_seconds()).unwrap_or(0) * 1000 + u64::from(time.subsec_nanos() / 1_000_000),
    )
}
