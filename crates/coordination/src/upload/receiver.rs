//! A holder's side of incremental uploads (internals/wire-protocol.md#uploads).

use crate::{
    Informers,
    pinset_reader::PinsetReader,
    roster::{
        Roster, call_failed,
        upload_query::{Assembled, UploadQuery},
    },
};
use cluster_core::{
    PinKey,
    ports::{
        BoxFuture, IpfsConnector,
        add_api::MAX_OFFERED,
        content::LongCid,
        ipfs_connector::{IpfsError, KeptDag},
        rpc::CallError,
    },
};
use cluster_unixfs::cid_format;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, timeout},
};

/// Kubo is asked block by block. If it has none of every so many blocks of an offer, it is not asked about the others.
const SAMPLE_EVERY: usize = 16;
const ASKED_AT_ONCE: usize = 8;

/// How long a query waits for an assembly to end. Well below the deadline of the call.
const POLL: Duration = Duration::from_secs(5);

/// An assembly ends if nobody has asked about it for this long.
const ABANDONED_AFTER: Duration = Duration::from_secs(20);

/// How long a confirmation waits for the pin, and the shortest pause between two looks at it.
const PIN_ARRIVAL: Duration = Duration::from_secs(1);
const LOOK_AFTER: Duration = Duration::from_millis(4);

/// Answers an [`UploadQuery`].
pub(crate) struct UploadReceiver {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) ipfs: Arc<dyn IpfsConnector>,
    pub(crate) informers: Informers,
    /// A drain waits while there are clones of it.
    pub(crate) arriving: std::sync::Weak<()>,
    pub(crate) jobs: Mutex<HashMap<u64, Job>>,
}

#[derive(Clone)]
pub(crate) struct Job {
    state: watch::Receiver<Assembled>,
    polled: Arc<Notify>,
}

impl UploadReceiver {
    pub(crate) async fn answer(self: &Arc<Self>, query: UploadQuery) -> Result<serde_json::Value, CallError> {
        let parse = |cid: &String| cid_format::parse(cid).ok_or_else(|| call_failed("a CID is invalid"));
        let parse_offer =
            |cids: Vec<String>| cids.iter().take(MAX_OFFERED).map(parse).collect::<Result<Vec<_>, _>>();
        match query {
            UploadQuery::Stored(cids) => {
                Ok(self.stored(&parse_offer(cids)?).await.map_err(call_failed)?.into())
            }
            UploadQuery::Intact(cids) => {
                Ok(self.intact(parse_offer(cids)?).await.map_err(call_failed)?.into())
            }
            UploadQuery::Assemble { job, root } => {
                let root = parse(&root)?;
                let Job { mut state, polled } =
                    self.jobs.lock().entry(job).or_insert_with(|| self.start(job, root)).clone();
                polled.notify_one();
                _ = timeout(POLL, state.wait_for(|state| *state != Assembled::Running)).await;
                let state = state.borrow().clone();
                serde_json::to_value(state).map_err(call_failed)
            }
            UploadQuery::Confirm(root) => {
                let key = PinKey::from_cid(&root.parse().map_err(call_failed)?);
                Ok(timeout(PIN_ARRIVAL, self.until_confirmed(key)).await.unwrap_or(Ok(false))?.into())
            }
            UploadQuery::Holds { root, etag } => {
                let key = PinKey::from_cid(&root.parse().map_err(call_failed)?);
                Ok(self.holds(key, &etag).await?.into())
            }
        }
    }

    async fn holds(&self, key: PinKey, etag: &str) -> Result<bool, CallError> {
        let stored = self.pinset.pin_of(key.clone()).await.map_err(call_failed)?;
        if stored.is_none_or(|(_, own)| own.to_string() != etag) {
            return Ok(false);
        }
        let local = self.roster.calls(self.roster.local);
        let confirmation = local.confirm(vec![key]).await?;
        Ok(!confirmation.pins.is_empty())
    }

    async fn until_confirmed(&self, key: PinKey) -> Result<bool, CallError> {
        let local = self.roster.calls(self.roster.local);
        let began = Instant::now();
        while local.confirm(vec![key.clone()]).await?.pins.is_empty() {
            sleep(LOOK_AFTER.max(began.elapsed() / 8)).await;
        }
        Ok(true)
    }

    async fn stored(&self, cids: &[LongCid]) -> Result<Vec<bool>, IpfsError> {
        // It must not become a source, and so a receiver: see `assemble`.
        if self.informers.budget.offered().is_some() {
            return Ok(vec![false; cids.len()]);
        }
        if let Some(stored) = self.ipfs.known_stored(cids).await {
            return Ok(stored);
        }
        let ask_each = async |cids: Vec<LongCid>| {
            stream::iter(cids)
                .map(|cid| self.ipfs.has_block(cid))
                .buffered(ASKED_AT_ONCE)
                .try_collect::<Vec<_>>()
                .await
        };
        let sample = Vec::from_iter(cids.iter().step_by(SAMPLE_EVERY).chain(cids.last()).copied());
        match cids.len() <= 2 || ask_each(sample).await?.contains(&true) {
            true => ask_each(cids.to_vec()).await,
            false => Ok(vec![false; cids.len()]),
        }
    }

    /// The client has the intact blocks at hand, which it may not have when the scrub finds a damage.
    async fn intact(&self, cids: Vec<LongCid>) -> Result<Vec<bool>, IpfsError> {
        let stored = self.stored(&cids).await?;
        if stored.contains(&true) { self.ipfs.are_intact(cids).await } else { Ok(stored) }
    }

    /// In a task of its own, because it may take longer than any call. It ends with this receiver, so that a peer that stops
    /// can close its stores.
    fn start(self: &Arc<Self>, id: u64, root: LongCid) -> Job {
        let (sender, state) = watch::channel(Assembled::Running);
        let polled = Arc::new(Notify::new());
        let this = Arc::downgrade(self);
        let assembly = self.assemble(root);
        let job = Job { state, polled: polled.clone() };
        drop(cluster_runtime::spawn(async move {
            let work = async {
                sender.send_replace(assembly.await);
                std::future::pending::<()>().await;
            };
            let abandoned = async { while timeout(ABANDONED_AFTER, polled.notified()).await.is_ok() {} };
            cluster_runtime::select! {
                () = work => {},
                () = abandoned => {},
                () = sender.closed() => {},
            }
            this.upgrade().inspect(|this| _ = this.jobs.lock().remove(&id));
        }));
        job
    }

    fn assemble(&self, root: LongCid) -> BoxFuture<'static, Assembled> {
        let ipfs = self.ipfs.clone();
        let informers = self.informers.clone();
        let arriving = self.arriving.upgrade();
        let takedowns = Some(self.roster.takedowns.clone()).filter(|all| !all.is_empty());
        let denied = takedowns.map(|all| Arc::new(move |cid: &LongCid| all.has(cid)) as _);
        Box::pin(async move {
            // Nothing here would hold it to its limit. It fetches the content as a pin.
            if informers.budget.offered().is_some() {
                return Assembled::Failed("it is a follower with a storage limit".to_owned());
            }
            let kept = ipfs.keep_dag(root, denied).await;
            drop(arriving);
            informers.on_pin_event();
            match kept {
                Ok(KeptDag::Complete(bytes)) => Assembled::Complete(bytes.unwrap_or(0)),
                Ok(KeptDag::Denied(block)) => Assembled::Denied(block.to_string()),
                Err(error) => Assembled::Failed(error.to_string()),
            }
        })
    }
}
