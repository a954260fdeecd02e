//! The upload of `add` and `publish`. It sends only what the cluster lacks, and resumes after a failure
//! (reference/cluster-ctl.md#sending-only-what-is-missing).

mod batches;
mod cache;
mod disk_reader;
mod download;
mod known_blocks;
mod offers;
mod pieces;
mod retry;
mod selection;
mod sender;
mod source;
mod survey;

pub(super) use known_blocks::KnownBlocks;
pub(super) use selection::{Selection, SelectionArgs};
pub(super) use source::Source;

use crate::{
    failure::Failure, global_flags::seconds_or_duration, output::Output, platform, progress::UploadMeter,
};
use batches::{BATCHES_AHEAD, Item};
use cache::Cache;
use clap::Args;
use cluster_client::{
    AddFormat, AddOptions, AddPiece, Client, ClientError,
    api_types::{AddedOutput, core::ports::upload_failure::Remedy},
};
use cluster_unixfs::{LongCid, cid_format};
use disk_reader::Found;
use futures_util::{StreamExt, future::try_join3, stream::BoxStream};
use offers::{ANSWER_LIMIT, Lookup, Offers};
use retry::Attempts;
use sender::Sender;
use std::{
    cell::{Cell, RefCell},
    io,
    sync::{Arc, OnceLock, atomic::AtomicBool},
    time::{Duration, Instant},
};
use survey::Survey;
use tokio::sync::mpsc;

/// `add` sends less than this without offers, which would take longer than they can save.
const MIN_INCREMENTAL: u64 = 2 << 20;

/// The first batch is at most 3 % of so many bytes.
const LARGE: u64 = 64 << 20;

/// Below the user's cache folder.
const CACHE_FOLDER: &str = "ipfs-cluster-ctl/uploads";

pub(super) type PieceStream = BoxStream<'static, io::Result<AddPiece>>;

/// Flags about how the content travels.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct TransferArgs {
    /// Read and send everything, also what is cached or in the cluster already
    #[arg(long)]
    pub(super) full: bool,
    /// How long to retry after a peer is lost, in seconds or as a duration; 0 means not at all
    #[arg(long, value_name = "duration", default_value = "1m", value_parser = seconds_or_duration)]
    retry_for: Duration,
}

/// What is uploaded, and how it becomes blocks.
#[derive(Clone)]
pub(super) struct Content {
    pub(super) sources: Vec<Source>,
    pub(super) selection: Selection,
    pub(super) options: AddOptions,
    /// A root with mostly the same content.
    pub(super) base: Option<LongCid>,
    pub(super) transfer: TransferArgs,
    /// Whether it is a version of a name.
    pub(super) is_version: bool,
    pub(super) is_sharded: bool,
}

/// The form of a request's body.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// The sources as they are.
    Plain,
    /// An incremental upload with this ID.
    Incremental(u64),
    /// A CAR file that ends with its root, and lacks the [`KnownBlocks`].
    Changes,
}

/// The command that uploads.
pub(super) trait Command {
    type Answer;

    /// Makes the request. `size` is about how many bytes need room.
    async fn request(
        &self,
        form: Form,
        size: Option<u64>,
        body: PieceStream,
    ) -> Result<Self::Answer, Failure>;

    /// Returns the blocks that can be left out if there are no offers; `None` if all must be sent.
    async fn known_blocks(&self) -> Result<Option<KnownBlocks>, Failure> {
        Ok(None)
    }

    /// Takes a file or folder below the root, unless the form is plain.
    fn on_entry(&self, _entry: AddedOutput) -> Result<(), Failure> {
        Ok(())
    }

    /// Says that the entries begin anew.
    fn on_retry(&self) {}
}

/// An upload that has succeeded.
pub(super) struct Uploaded<T> {
    pub(super) answer: T,
    /// `None` if the form was plain.
    pub(super) root: Option<AddedOutput>,
    pub(super) meter: UploadMeter,
}

/// Why an attempt has ended early.
#[derive(Debug)]
enum Stop {
    /// The peer or the sources allow none.
    NoOffers,
    Failed(Box<Failure>),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure.into())
    }
}

impl From<ClientError> for Stop {
    fn from(error: ClientError) -> Self {
        Failure::from(error).into()
    }
}

enum Mode {
    Offers,
    Changes(Arc<KnownBlocks>),
    Plain,
}

/// An upload whose sources have been checked.
pub(super) struct Upload {
    content: Content,
    cache: Arc<Cache>,
    pub(super) survey: Survey,
    mode: Mode,
    has_offers: Arc<AtomicBool>,
    is_first_attempt: bool,
    /// The size that the last attempt has announced, and whether it was counted and not estimated.
    announced: (Option<u64>, bool),
}

impl Content {
    fn doing(&self) -> &'static str {
        if self.is_version { "reading what to publish" } else { "reading what to add" }
    }

    fn unreadable(&self, problem: &impl std::fmt::Display) -> Failure {
        Failure::client(self.doing(), problem)
    }

    /// Returns whether the sources can be read a second time.
    fn is_repeatable(&self) -> bool {
        self.sources.iter().all(|source| matches!(source, Source::Disk { .. }))
    }

    /// Checks the sources, and prints the notes about them.
    pub(super) async fn check(self, output: &mut Output) -> Result<Upload, Failure> {
        output.progress().set_message("checking the files");
        let doing = if self.is_version { self.doing() } else { "" };
        let checked = tokio::task::spawn_blocking(move || {
            let cache = Cache::open(
                platform::cache_folder().map(|it| it.join(CACHE_FOLDER)),
                &self.sources,
                &self.options,
            );
            if self.transfer.full {
                cache.clear();
            }
            survey::survey(&self.sources, &self.selection, &cache).map(|survey| (self, cache, survey))
        });
        let checked = checked.await.map_err(|error| Failure::client(doing, error))?;
        let (content, cache, survey) = checked.map_err(|text| Failure::client(doing, text))?;
        survey.notes.iter().for_each(|note| output.note(note));
        let is_worth_it =
            content.is_version || content.base.is_some() || survey.total >= Some(MIN_INCREMENTAL);
        let mode = if is_worth_it && content.is_repeatable() && !content.transfer.full {
            Mode::Offers
        } else {
            Mode::Plain
        };
        let cache = Arc::new(cache);
        let has_offers = Arc::default();
        Ok(Upload {
            content,
            cache,
            survey,
            mode,
            has_offers,
            is_first_attempt: true,
            announced: (None, false),
        })
    }
}

impl Upload {
    /// Returns the root that the content probably has most in common with.
    pub(super) fn earlier_root(&self) -> Option<LongCid> {
        self.content.base.or(self.cache.root())
    }

    /// Makes attempts until one succeeds, or a failure is final.
    pub(super) async fn run<C: Command>(
        mut self,
        client: &Client,
        output: &RefCell<&mut Output>,
        command: &C,
    ) -> Result<Uploaded<C::Answer>, Failure> {
        let mut attempts = Attempts::new(self.content.transfer.retry_for);
        let mut has_reread = false;
        let meter = output.borrow_mut().progress().upload_meter();
        let note = |text: &str| output.borrow_mut().note(&text);
        loop {
            let error = match self.attempt(client, command, &meter).await {
                Ok((answer, root)) => return Ok(Uploaded { answer, root, meter }),
                Err(Stop::Failed(failure)) => match *failure {
                    Failure::Call(error) => error,
                    failure => return Err(failure),
                },
                Err(Stop::NoOffers) => {
                    self.mode = command
                        .known_blocks()
                        .await?
                        .map_or(Mode::Plain, |known| Mode::Changes(known.into()));
                    command.on_retry();
                    continue;
                }
            };
            let delay = attempts.retry_after(&error, meter.handled(), Instant::now());
            let remedy = error.to_object().remedy.filter(|_| matches!(self.mode, Mode::Offers));
            // Waiting comes first: while a holder is away, its blocks seem to be gone, and its room too.
            if let Some(delay) = delay.filter(|_| self.content.is_repeatable()) {
                if meter.handled() > 0 {
                    note(&format!("the upload broke off, and resumes: {error}"));
                }
                output.borrow_mut().progress().set_message("waiting to resume the upload");
                tokio::time::sleep(delay).await;
            } else if remedy == Some(Remedy::OfferAgain) {
                // A CAR file may be one of several pieces, which no peer can complete.
                if std::mem::replace(&mut has_reread, true) || self.content.options.format == AddFormat::Car {
                    self.mode = Mode::Plain;
                } else {
                    note("some blocks that were left out are gone: reading all files again");
                    self.cache.clear();
                }
            } else if remedy == Some(Remedy::AnnounceLess) && !self.announced.1 {
                output
                    .borrow_mut()
                    .progress()
                    .set_message("there is no room for all of it: counting what is new");
                match self.count_missing(client).await {
                    Ok(missing) if Some(missing + missing / 10) < self.announced.0 => {
                        self.announced = (Some(missing), true)
                    }
                    _ => return Err(error.into()),
                }
            } else {
                return Err(error.into());
            }
            self.is_first_attempt = false;
            command.on_retry();
        }
    }

    async fn attempt<C: Command>(
        &mut self,
        client: &Client,
        command: &C,
        meter: &UploadMeter,
    ) -> Result<(C::Answer, Option<AddedOutput>), Stop> {
        let total = self.survey.total;
        meter.begin(total, !matches!(self.mode, Mode::Plain));
        let (form, lookup, cache, size) = match &self.mode {
            Mode::Plain => return Ok((self.send_plain(command, meter).await?, None)),
            Mode::Changes(known) => {
                // Otherwise most of it may need no room.
                let size = total.filter(|_| known.is_empty());
                (Form::Changes, Lookup::CurrentVersion(known.clone()), Arc::default(), size)
            }
            Mode::Offers => {
                let offers = self.begin_offers(client).await?;
                if !self.announced.1 {
                    self.announced.0 = total.map(|total| total.saturating_sub(self.cache.bytes()));
                }
                (
                    Form::Incremental(offers.upload),
                    Lookup::Offers(offers),
                    self.cache.clone(),
                    self.announced.0,
                )
            }
        };
        let (batches, to_send) = mpsc::channel(BATCHES_AHEAD);
        let blocked = Cell::default();
        // A later attempt may read for a long time before it has something to send, and needs no connection meanwhile.
        let (sender, body) = Sender::new(form != Form::Changes, self.is_first_attempt, &blocked);
        let work = try_join3(
            self.content.import(&cache, lookup.clone(), batches),
            sender.run(to_send, meter, |entry| command.on_entry(entry)),
            async { Ok(command.request(form, size, body.begun().await).await?) },
        );
        let lost = async {
            let Lookup::Offers(offers) = &lookup else { return std::future::pending().await };
            offers.until_lost(&blocked).await
        };
        let ((), root, answer) = tokio::select! {
            done = work => done?,
            error = lost => return Err(error.into()),
        };
        if let Some(root) = cid_format::parse(root.cid.as_str()) {
            _ = cache.save(&root);
        }
        Ok((answer, Some(root)))
    }

    async fn begin_offers(&self, client: &Client) -> Result<Offers, Stop> {
        // Below 2^53, like all numbers of the API.
        let upload = cluster_runtime::random() >> 11;
        let is_supported = self.has_offers.clone();
        let client = client.with_idle_timeout(ANSWER_LIMIT, ANSWER_LIMIT);
        let is_large = self.survey.total >= Some(LARGE);
        let offers = Offers { client, upload, is_supported, is_large, is_sharded: self.content.is_sharded };
        offers.confirm(&self.cache, self.content.base).await.map(|()| offers)
    }

    async fn send_plain<C: Command>(&self, command: &C, meter: &UploadMeter) -> Result<C::Answer, Failure> {
        let failure = Arc::new(OnceLock::new());
        let meter = meter.clone();
        let noted = failure.clone();
        let pieces = self.content.read(&Arc::default()).filter_map(move |found| {
            let piece = found.map(Found::into_piece).transpose();
            match &piece {
                Some(Ok(AddPiece::Bytes(bytes))) => meter.on_sent(bytes.len() as u64),
                Some(Err(error)) => _ = noted.set(error.to_string()),
                _ => {}
            }
            std::future::ready(piece)
        });
        let answer = command.request(Form::Plain, self.survey.total, pieces.boxed()).await;
        // Prefer a local read error to the request's error: the peer can only report that the upload was interrupted.
        answer.map_err(|error| failure.get().map_or(error, |text| self.content.unreadable(text)))
    }

    /// Imports and offers everything, and sends nothing. Returns the bytes that the cluster lacks.
    async fn count_missing(&self, client: &Client) -> Result<u64, Stop> {
        let lookup = Lookup::Offers(self.begin_offers(client).await?);
        let (batches, mut to_count) = mpsc::channel::<batches::Batch>(BATCHES_AHEAD);
        let count = async {
            let mut missing = 0;
            let mut recent = sender::Recent::default();
            while let Some(batch) = to_count.recv().await {
                let stored =
                    batch.stored.await.map_err(|error| Failure::client("offering blocks", error))??;
                let blocks = batch
                    .items
                    .iter()
                    .filter_map(|item| if let Item::Block(block) = item { Some(block) } else { None });
                let new =
                    blocks.zip(stored).filter(|(block, is_stored)| !is_stored && !recent.repeats(&block.cid));
                missing += new.map(|(block, _)| block.data.len() as u64).sum::<u64>();
            }
            Ok(missing)
        };
        Ok(futures_util::try_join!(self.content.import(&self.cache, lookup, batches), count)?.1)
    }
}
