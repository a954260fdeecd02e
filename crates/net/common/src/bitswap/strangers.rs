//! The limits that Bitswap has on the public network, where anybody can connect.

use cluster_core::rate_limit::Pacer;
use parking_lot::Mutex;
use std::{num::NonZeroU64, sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep_until},
};

/// The most unanswered wants of one stranger, as in Kubo.
pub(super) const MAX_DUE: usize = 1024;

/// The most inbound streams of a stranger who was never asked for anything. Helia opens one for each message, up to 50 at once.
pub(super) const MAX_UNASKED_STREAMS: usize = 64;

/// Memory for the large messages of all such strangers, in bytes.
const MAX_UNASKED_BYTES: usize = 8 << 20;

/// How many strangers may have answers under way. The others wait, and take turns.
const MAX_SERVED: usize = 64;

/// What all sessions with strangers share.
#[derive(Debug)]
pub(super) struct Strangers {
    /// Apart from the memory for the messages of providers, so that nobody else can hold those up.
    pub(super) unasked_bytes: Arc<Semaphore>,
    pub(super) turns: Semaphore,
    /// Bytes per second.
    upload_max: Option<NonZeroU64>,
    upload: Mutex<Pacer>,
}

impl Strangers {
    pub(super) fn new(upload_max: Option<NonZeroU64>) -> Self {
        Self {
            unasked_bytes: Arc::new(Semaphore::new(MAX_UNASKED_BYTES)),
            turns: Semaphore::new(MAX_SERVED),
            upload_max,
            upload: Mutex::default(),
        }
    }

    /// Waits until `bytes` may be sent. Callers get their turns in the order of their calls.
    pub(super) async fn pace(&self, bytes: usize) {
        let Some(rate) = self.upload_max else { return };
        let turn = self.upload.lock().reserve(Instant::now().into_std(), bytes, rate.get(), Duration::ZERO);
        sleep_until(turn.start.into()).await;
    }
}
