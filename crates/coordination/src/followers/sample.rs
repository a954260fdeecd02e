//! A sample of the pinset on which all peers agree: the pins with the lowest hashes. With it, a follower describes a share
//! of any size in a few kilobytes.

use crate::pinset_reader::PinsetReader;
use cluster_core::{
    PinKey,
    follower_share::Seed,
    pinset::{TrackedState, TrackerRow},
    ports::{
        Datastore,
        cluster_api::ApiError,
        datastore::{Cursor, Tree},
        follower_api::Share,
    },
};
use cluster_runtime::delay_after;
use serde::{Deserialize, Serialize};
use std::{collections::BinaryHeap, sync::Arc, time::Duration};
use tokio::{sync::Mutex, time::Instant};

pub(super) const SAMPLE_SIZE: usize = 2048;

/// The reply to [`PeerQuery::Share`](crate::PeerQuery::Share).
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ShareReport {
    pub(super) share: Share,
    /// The fingerprints of the sampled pins that it holds.
    pub(super) held: Vec<u32>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sampled {
    seed: Seed,
    pub(super) key: PinKey,
    pub(super) is_pinned: bool,
}

impl Sampled {
    pub(super) fn fingerprint(&self) -> u32 {
        self.seed.0 as u32
    }
}

pub(super) struct Sample {
    pub(super) pins: Vec<Sampled>,
    /// The number of pins that it stands for.
    pub(super) total: u64,
    batch: u64,
    fresh_until: Instant,
}

/// Takes the sample, which reads all pins, no more often than needed.
pub(crate) struct Sampler {
    pinset: Arc<PinsetReader>,
    last: Mutex<Option<Arc<Sample>>>,
}

impl Sampler {
    pub(crate) fn new(pinset: Arc<PinsetReader>) -> Arc<Self> {
        Arc::new(Self { pinset, last: Mutex::default() })
    }

    pub(super) async fn sample(self: &Arc<Self>) -> Result<Arc<Sample>, ApiError> {
        // In a task, so that a scan that outlasts its caller serves the next one.
        cluster_runtime::spawn(self.clone().refresh()).await.map_err(|_| ApiError::Stopping)?
    }

    async fn refresh(self: Arc<Self>) -> Result<Arc<Sample>, ApiError> {
        let mut last = self.last.lock().await;
        let batch = self.pinset.newest_batch();
        let began = Instant::now();
        if let Some(last) = last.as_ref().filter(|last| last.batch == batch || began < last.fresh_until) {
            return Ok(last.clone());
        }
        let (pins, total) = self.pinset.read(scan).await?;
        // A large pinset is read a hundredth of the time at most.
        let fresh_until = began + 5 * delay_after(began, Duration::ZERO);
        Ok(last.insert(Arc::new(Sample { pins, total, batch, fresh_until })).clone())
    }
}

fn scan(store: &dyn Datastore) -> Result<(Vec<Sampled>, u64), ApiError> {
    let mut cursor = Cursor::all(Tree::Tracker);
    let mut lowest = BinaryHeap::new();
    let mut total = 0;
    while !cursor.is_done() {
        for (key, row) in cursor.next_page(store, 1024)? {
            let (Ok(key), Some(TrackerRow { state, .. })) =
                (PinKey::from_bytes(&key), TrackerRow::decode(&row))
            else {
                continue;
            };
            if !state.is_removed() && state != TrackedState::Sharded {
                total += 1;
                keep_lowest(
                    &mut lowest,
                    Sampled { seed: Seed::of_pin(&key), key, is_pinned: state == TrackedState::Pinned },
                    SAMPLE_SIZE,
                );
            }
        }
    }
    Ok((lowest.into_vec(), total))
}

pub(super) fn keep_lowest<T: Ord>(lowest: &mut BinaryHeap<T>, item: T, count: usize) {
    if lowest.len() < count {
        lowest.push(item);
    } else if let Some(mut highest) = lowest.peek_mut().filter(|highest| item < **highest) {
        *highest = item;
    }
}
