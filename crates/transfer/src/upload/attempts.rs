//! Makes the attempts of an upload, each in the form that the peer and the sources allow.

use super::{
    Source, Upload, UploadError, UploadEvent, Uploaded,
    batches::{BATCHES_AHEAD, Batch, Item},
    cache::Cache,
    disk_reader::Found,
    events::Meter,
    known_blocks::KnownBlocks,
    offers::{ANSWER_LIMIT, Lookup, Offers},
    retry::Retries,
    sender::{Recent, Sender},
    survey::{Survey, survey},
};
use crate::transfer::Events;
use cluster_client::{
    AddFormat, AddOptions, AddPiece, Client, ClientError,
    api_types::{AddedOutput, core::ports::upload_failure::Remedy},
};
use cluster_unixfs::{LongCid, cid_format};
use futures_util::{
    StreamExt,
    future::try_join3,
    stream::{self, BoxStream},
};
use parking_lot::Mutex;
use std::{
    io,
    sync::{Arc, atomic::AtomicBool},
    task::Poll,
    time::Instant,
};
use tokio::sync::mpsc;

/// Less than this is added without offers, which would take longer than they can save.
const MIN_INCREMENTAL: u64 = 2 << 20;

/// The first batch is at most 3 % of so many bytes.
const LARGE: u64 = 64 << 20;

pub(super) type PieceStream = BoxStream<'static, io::Result<AddPiece>>;

/// What is uploaded, and how it becomes blocks.
pub(super) struct Content {
    pub(super) upload: Upload,
    pub(super) options: AddOptions,
    /// Whether it is a version of a name.
    pub(super) is_version: bool,
    pub(super) events: Events<UploadEvent>,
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

/// What the content is uploaded for.
pub(super) trait Target {
    type Answer;

    /// Makes the request. `size` is about how many bytes need room.
    async fn request(
        &self,
        form: Form,
        size: Option<u64>,
        body: PieceStream,
    ) -> Result<Self::Answer, UploadError>;

    /// Returns the blocks that can be left out if there are no offers; `None` if all must be sent.
    async fn known_blocks(&self) -> Result<Option<KnownBlocks>, UploadError> {
        Ok(None)
    }

    /// Takes a file or folder below the root, unless the form is plain.
    fn on_entry(&self, _entry: AddedOutput) {}

    /// Says that the entries begin anew.
    fn on_retry(&self) {}
}

/// Why an attempt has ended early.
#[derive(Debug)]
pub(super) enum Stop {
    /// The peer or the sources allow no offers.
    NoOffers,
    Failed(Box<UploadError>),
}

impl From<UploadError> for Stop {
    fn from(error: UploadError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<ClientError> for Stop {
    fn from(error: ClientError) -> Self {
        UploadError::from(error).into()
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        UploadError::from(error).into()
    }
}

enum Mode {
    Offers,
    Changes(Arc<KnownBlocks>),
    Plain,
}

/// An upload whose sources have been checked.
pub(super) struct Checked {
    content: Content,
    cache: Arc<Cache>,
    survey: Survey,
    meter: Meter,
    mode: Mode,
    has_offers: Arc<AtomicBool>,
    is_first_attempt: bool,
    has_read_again: bool,
    /// The size that the last attempt has announced.
    announced: Option<u64>,
    /// Whether that size was counted, and not estimated.
    is_counted: bool,
}

impl Content {
    pub(super) fn is_sharded(&self) -> bool {
        self.options.pin.shard == Some(true)
    }

    /// Returns whether the sources can be read a second time.
    fn is_repeatable(&self) -> bool {
        self.upload.sources.iter().all(|source| matches!(source, Source::Disk { .. }))
    }

    pub(super) async fn check(self) -> Result<Checked, UploadError> {
        self.events.send(UploadEvent::Checking);
        tokio::task::spawn_blocking(|| self.read_folders()).await.map_err(io::Error::from)?
    }

    fn read_folders(self) -> Result<Checked, UploadError> {
        let upload = &self.upload;
        let cache = Cache::open(upload.cache_folder.clone(), &upload.sources, &self.options);
        if upload.is_full {
            cache.clear();
        }
        let survey =
            survey(&upload.sources, &upload.selection, &cache, &self.events).map_err(UploadError::Unfit)?;
        let is_worth_offers =
            self.is_version || upload.base.is_some() || survey.total >= Some(MIN_INCREMENTAL);
        let makes_offers = is_worth_offers && self.is_repeatable() && !upload.is_full;
        Ok(Checked {
            meter: Meter::new(self.events.clone()),
            content: self,
            cache: Arc::new(cache),
            survey,
            mode: if makes_offers { Mode::Offers } else { Mode::Plain },
            has_offers: Arc::default(),
            is_first_attempt: true,
            has_read_again: false,
            announced: None,
            is_counted: false,
        })
    }
}

impl Checked {
    /// Returns the root that the content probably has most in common with.
    pub(super) fn earlier_root(&self) -> Option<LongCid> {
        self.content.upload.base.or(self.cache.root())
    }

    pub(super) fn has_files(&self) -> bool {
        self.survey.has_files
    }

    /// Makes attempts until one succeeds, or a failure is final. Also returns the root, if this side has imported it.
    pub(super) async fn run<T: Target>(
        mut self,
        client: &Client,
        target: &T,
    ) -> Result<(Uploaded<T::Answer>, Option<AddedOutput>), UploadError> {
        let mut retries = Retries::new(self.content.upload.retry_for);
        loop {
            match self.attempt(client, target).await {
                Ok((answer, root)) => {
                    return Ok((Uploaded { answer, progress: self.meter.progress() }, root));
                }
                Err(Stop::NoOffers) => {
                    let known = target.known_blocks().await?;
                    self.mode = known.map_or(Mode::Plain, |known| Mode::Changes(known.into()));
                }
                Err(Stop::Failed(failure)) => {
                    let UploadError::Client(error) = *failure else { return Err(*failure) };
                    Box::pin(self.prepare_next_attempt(client, error, &mut retries)).await?;
                    self.is_first_attempt = false;
                }
            }
            target.on_retry();
        }
    }

    /// Returns `error` if no further attempt can help.
    async fn prepare_next_attempt(
        &mut self,
        client: &Client,
        error: ClientError,
        retries: &mut Retries,
    ) -> Result<(), ClientError> {
        let progress = self.meter.progress();
        // Waiting comes first: while a holder is away, its blocks seem to be gone, and its room too.
        let delay = retries.retry_after(&error, progress.handled, Instant::now());
        if let Some(delay) = delay.filter(|_| self.content.is_repeatable()) {
            self.content.events.send(UploadEvent::Interrupted { error, progress });
            tokio::time::sleep(delay).await;
            return Ok(());
        }
        match error.to_object().remedy.filter(|_| matches!(self.mode, Mode::Offers)) {
            Some(Remedy::OfferAgain) => self.leave_out_less(),
            Some(Remedy::AnnounceLess) if self.announce_less(client).await => {}
            _ => return Err(error),
        }
        Ok(())
    }

    /// Stops relying on the cache, and the second time on offers too.
    fn leave_out_less(&mut self) {
        // A CAR file may be one of several pieces, which no peer can complete.
        if self.has_read_again || self.content.options.format == AddFormat::Car {
            self.mode = Mode::Plain;
        } else {
            self.content.events.send(UploadEvent::ReadingAgain);
            self.cache.clear();
        }
        self.has_read_again = true;
    }

    /// Counts what is new, once. Returns whether that is clearly less than the size that was refused.
    async fn announce_less(&mut self, client: &Client) -> bool {
        if self.is_counted {
            return false;
        }
        self.content.events.send(UploadEvent::CountingNew);
        let Ok(missing) = self.count_missing(client).await else { return false };
        let is_less = Some(missing + missing / 10) < self.announced;
        self.announced = Some(missing);
        self.is_counted = true;
        is_less
    }

    async fn attempt<T: Target>(
        &mut self,
        client: &Client,
        target: &T,
    ) -> Result<(T::Answer, Option<AddedOutput>), Stop> {
        let total = self.survey.total;
        self.meter.begin_attempt(total, !matches!(self.mode, Mode::Plain));
        let (form, lookup, cache, size) = match &self.mode {
            Mode::Plain => return Ok((self.send_plain(target).await?, None)),
            Mode::Changes(known) => {
                // Otherwise most of it may need no room.
                let size = total.filter(|_| known.is_empty());
                (Form::Changes, Lookup::CurrentVersion(known.clone()), Arc::default(), size)
            }
            Mode::Offers => {
                let offers = self.begin_offers(client).await?;
                if !self.is_counted {
                    self.announced = total.map(|total| total.saturating_sub(self.cache.bytes()));
                }
                (Form::Incremental(offers.upload), Lookup::Offers(offers), self.cache.clone(), self.announced)
            }
        };
        let (batches, to_send) = mpsc::channel(BATCHES_AHEAD);
        let blocked = Mutex::default();
        // A later attempt may read for a long time before it has something to send, and needs no connection meanwhile.
        let (sender, body) = Sender::new(form != Form::Changes, self.is_first_attempt, &blocked);
        let work = try_join3(
            self.content.import(&cache, lookup.clone(), batches),
            sender.run(to_send, &self.meter, |entry| target.on_entry(entry)),
            async { Ok(target.request(form, size, body.begun().await).await?) },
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
        let offers = Offers { client, upload, is_supported, is_large, is_sharded: self.content.is_sharded() };
        offers.confirm(&self.cache, self.content.upload.base).await.map(|()| offers)
    }

    async fn send_plain<T: Target>(&self, target: &T) -> Result<T::Answer, UploadError> {
        let read_error = Arc::new(Mutex::new(None));
        let noted_error = read_error.clone();
        let meter = self.meter.clone();
        let pieces = self.content.read(&Arc::default()).filter_map(move |found| {
            let piece = found.map(Found::into_piece).transpose();
            match &piece {
                Some(Ok(AddPiece::Bytes(bytes))) => meter.on_sent(bytes.len() as u64),
                Some(Err(error)) => {
                    noted_error.lock().get_or_insert_with(|| io::Error::new(error.kind(), error.to_string()));
                }
                _ => {}
            }
            std::future::ready(piece)
        });
        let meter = self.meter.clone();
        let end = stream::poll_fn(move |_| {
            meter.on_all_sent();
            Poll::Ready(None)
        });
        let answer = target.request(Form::Plain, self.survey.total, pieces.chain(end).boxed()).await;
        // Prefer a local read error to the request's error: the peer can only report that the upload was interrupted.
        answer.map_err(|error| read_error.lock().take().map_or(error, UploadError::Read))
    }

    /// Imports and offers everything, and sends nothing. Returns the bytes that the cluster lacks.
    async fn count_missing(&self, client: &Client) -> Result<u64, Stop> {
        let lookup = Lookup::Offers(self.begin_offers(client).await?);
        let (batches, mut to_count) = mpsc::channel::<Batch>(BATCHES_AHEAD);
        let count = async {
            let mut missing = 0;
            let mut recent = Recent::default();
            while let Some(batch) = to_count.recv().await {
                let stored = batch.stored.await.map_err(io::Error::from)??;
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
