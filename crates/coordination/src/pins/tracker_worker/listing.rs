//! Reads all pins of the IPFS daemon for the tracker, a page at a time.

use crate::pinset_reader::external_sort::sorted;
use cluster_core::{
    PinKey,
    ports::{
        IpfsConnector,
        ipfs_connector::{IpfsPin, IpfsPinStatus},
    },
    tracker::TrackerEvent,
};
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{io, path::PathBuf, sync::Arc};
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

/// Number of listed pins that are handed to the sorter at a time.
const PAGE: usize = 1024;

/// Number of pages buffered for the tracker. Reading the sorted pins pauses while the buffer is full.
const PAGES_AHEAD: usize = 2;

type Page = Result<Vec<IpfsPin>, String>;

/// Manages the background request, if any, that lists all pins on the IPFS daemon.
pub(super) struct Listing {
    ipfs: Arc<dyn IpfsConnector>,
    scratch: PathBuf,
    running: Option<Running>,
}

struct Running {
    pages: mpsc::Receiver<Page>,
    _reader: AbortOnDropHandle<()>,
}

impl Listing {
    pub(super) fn new(ipfs: Arc<dyn IpfsConnector>, scratch: PathBuf) -> Self {
        Self { ipfs, scratch, running: None }
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(super) fn start(&mut self) {
        let (sender, pages) = mpsc::channel(PAGES_AHEAD);
        let reader = tokio::spawn(read(self.ipfs.clone(), self.scratch.clone(), sender));
        self.running = Some(Running { pages, _reader: AbortOnDropHandle::new(reader) });
    }

    /// Waits for the next event of the running listing. This method is cancel safe.
    pub(super) async fn next(&mut self) -> TrackerEvent {
        let page = match &mut self.running {
            Some(running) => running.pages.recv().await,
            None => std::future::pending().await,
        };
        let is_whole = match page {
            Some(Ok(pins)) => return TrackerEvent::Listed(pins),
            Some(Err(error)) => {
                tracing::info!(
                    target: "pintracker", %error,
                    "cannot list the pins of the IPFS daemon; querying the status of each cluster pin separately \
                     instead"
                );
                false
            }
            None => true,
        };
        self.running = None;
        TrackerEvent::ListingEnded { is_whole }
    }
}

/// Sends the pins of each kind in key order. The IPFS daemon lists them in another order, in which nearly every pin of
/// a large pinset would cost the store a read from the disk.
async fn read(ipfs: Arc<dyn IpfsConnector>, scratch: PathBuf, pages: mpsc::Sender<Page>) {
    for status in [IpfsPinStatus::Recursive, IpfsPinStatus::Direct] {
        let keys = ipfs.pin_ls(status).map_ok(|pin| (PinKey::from_cid(&pin.cid), Vec::new()));
        let listed = keys.try_chunks(PAGE).flat_map(|page| match page {
            Ok(page) => stream::iter(vec![Ok(page)]),
            Err(cut_short) => stream::iter(vec![Ok(cut_short.0), Err(cut_short.1.to_string())]),
        });
        let (listed, failure) = sorted(listed, scratch.clone(), file_error).await;
        let mut listed = listed.chain(stream::iter(failure.map(Err)));
        while let Some(mut page) = listed.next().await {
            // Kubo still lists its pins after the loss of their blocks. These are fetched again in key order.
            if let Some(last) = page.iter().flatten().last().map(|(key, _)| key.cid())
                && matches!(ipfs.has_block(lengthen(&last)).await, Ok(false))
            {
                page = Err(format!("it lists the pin {last}, but lacks its root block"));
            }
            let has_failed = page.is_err();
            let pins =
                page.map(|page| page.iter().map(|(key, _)| IpfsPin { cid: key.cid(), status }).collect());
            if pages.send(pins).await.is_err() || has_failed {
                return;
            }
        }
    }
}

fn file_error(error: io::Error) -> String {
    format!("cannot sort them in a temporary file: {error}")
}
