//! Reads all pins of the IPFS daemon for the tracker, a page at a time.

use cluster_core::{
    PinKey,
    ports::{
        IpfsConnector,
        ipfs_connector::{IpfsError, IpfsPin, IpfsPinStatus},
    },
    tracker::TrackerEvent,
};
use futures_util::StreamExt;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;

/// Limit on the pins in a page.
const PAGE: usize = 1024;

/// Number of pages buffered for the tracker. Reading from the IPFS daemon pauses while the buffer is full.
const PAGES_AHEAD: usize = 2;

/// Number of listed pins to buffer and sort by key at a time. The IPFS daemon lists pins in arbitrary order, but the
/// store is faster when accessed in key order.
const SORTED: usize = 32 * PAGE;

type Page = Result<Vec<IpfsPin>, IpfsError>;

/// Manages the background request, if any, that lists all pins on the IPFS daemon.
pub(super) struct Listing {
    ipfs: Arc<dyn IpfsConnector>,
    running: Option<Running>,
}

struct Running {
    pages: mpsc::Receiver<Page>,
    _reader: AbortOnDropHandle<()>,
}

impl Listing {
    pub(super) fn new(ipfs: Arc<dyn IpfsConnector>) -> Self {
        Self { ipfs, running: None }
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(super) fn start(&mut self) {
        let (sender, pages) = mpsc::channel(PAGES_AHEAD);
        let reader = tokio::spawn(read(self.ipfs.clone(), sender));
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

async fn read(ipfs: Arc<dyn IpfsConnector>, pages: mpsc::Sender<Page>) {
    for kind in [IpfsPinStatus::Recursive, IpfsPinStatus::Direct] {
        let mut listing = ipfs.pin_ls(kind).chunks(SORTED);
        while let Some(pins) = listing.next().await {
            let (mut sorted, mut failure) = (Vec::with_capacity(pins.len()), None);
            for pin in pins {
                match pin {
                    Ok(pin) => sorted.push(pin),
                    Err(error) => failure = Some(error),
                }
            }
            sorted.sort_by_cached_key(|pin| PinKey::from_cid(&pin.cid));
            for page in sorted.chunks(PAGE) {
                if pages.send(Ok(page.to_vec())).await.is_err() {
                    return;
                }
            }
            if let Some(error) = failure {
                _ = pages.send(Err(error)).await;
                return;
            }
        }
    }
}
