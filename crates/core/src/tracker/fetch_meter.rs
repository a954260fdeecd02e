//! Turns the progress reports of a running pin into the figures that users see.

use crate::{
    UnixMillis,
    ports::{
        cluster_api::FetchProgress,
        ipfs_connector::{FetchSource, PinProgress},
    },
};
use std::time::Duration;

/// The rate is an average over one to two of these. It is 0 after one without data. A rate limit lets blocks through in bursts.
const WINDOW: Duration = Duration::from_secs(10);

/// A source is listed until others have sent blocks for this long without it.
const SOURCE_TTL: Duration = Duration::from_secs(30);
const MAX_SOURCES: usize = 8;

/// Measures one attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchMeter {
    /// The size that the root states, once it is stored.
    pub total: Option<u64>,
    blocks: u64,
    bytes: Option<u64>,
    last_data: UnixMillis,
    /// The times at which the last two windows began, with the bytes then.
    windows: [(UnixMillis, u64); 2],
    sources: Vec<(FetchSource, UnixMillis)>,
}

impl FetchMeter {
    /// Starts to measure.
    pub fn new(now: UnixMillis) -> Self {
        Self {
            total: None,
            blocks: 0,
            bytes: None,
            last_data: now,
            windows: [(now, 0); 2],
            sources: Vec::new(),
        }
    }

    /// Takes in a report.
    pub fn note(&mut self, progress: &PinProgress, now: UnixMillis) {
        let before = (self.blocks, self.bytes.unwrap_or(0));
        // The report's own counts stand still while a resumed pin has fetched less than it found stored.
        if let Some(block) = &progress.fetched {
            self.blocks = before.0 + 1;
            self.bytes = Some(before.1 + block.size);
            self.sources.retain(|(source, at)| *source != block.source && now.since(*at) < SOURCE_TTL);
            self.sources.truncate(MAX_SOURCES - 1);
            self.sources.insert(0, (block.source.clone(), now));
        }
        self.blocks = self.blocks.max(progress.blocks);
        self.bytes = self.bytes.max(progress.bytes);
        if (self.blocks, self.bytes.unwrap_or(0)) == before {
            return;
        }
        if now.since(self.windows[1].0) >= WINDOW {
            self.windows = [self.windows[1], (now, before.1)];
        }
        self.last_data = now;
    }

    /// Returns the figures.
    pub fn read(&self, now: UnixMillis) -> FetchProgress {
        let (began, bytes_then) = self.windows[0];
        let rate = |bytes: u64| match now.since(self.last_data) < WINDOW {
            true => (bytes - bytes_then).saturating_mul(1000) / now.0.saturating_sub(began.0).max(1000),
            false => 0,
        };
        let name = |(source, _): &(FetchSource, _)| match source {
            FetchSource::Peer(peer) => peer.to_string(),
            FetchSource::Outside(name) => name.clone(),
        };
        let mut sources = Vec::from_iter(self.sources.iter().map(name));
        sources.sort_unstable();
        FetchProgress {
            blocks: self.blocks,
            bytes: self.bytes,
            // A root can state any size.
            total: self.total.filter(|total| Some(*total) >= self.bytes),
            rate: self.bytes.map(rate),
            sources,
            last_data: self.last_data,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::ipfs_connector::FetchedBlock;

    fn fetched(from: &str, size: u64) -> PinProgress {
        let source = FetchSource::Outside(from.to_owned());
        PinProgress { fetched: Some(FetchedBlock { source, size }), ..PinProgress::default() }
    }

    #[test]
    fn a_resumed_fetch_counts_on_from_what_is_stored_and_a_stall_shows() {
        let mut meter = FetchMeter::new(UnixMillis(0));
        let second = |count: u64| UnixMillis(count * 1000);
        meter.total = Some(20_000);
        meter.note(&PinProgress { blocks: 9, bytes: Some(9000), ..PinProgress::default() }, second(0));
        (1..=20).for_each(|at| meter.note(&fetched("first", 100), second(at)));
        let seen = meter.read(second(21));
        assert_eq!(
            (seen.blocks, seen.bytes, seen.total, seen.rate),
            (29, Some(11_000), Some(20_000), Some(100))
        );

        meter.note(&PinProgress { blocks: 9, bytes: Some(9000), ..PinProgress::default() }, second(40));
        let seen = meter.read(second(40));
        assert_eq!(
            (seen.rate, seen.last_data, seen.sources),
            (Some(0), second(20), vec!["first".to_owned()])
        );

        meter.note(&fetched("second", 10_000), second(60));
        let seen = meter.read(second(60));
        assert_eq!((seen.total, seen.sources), (None, vec!["second".to_owned()]));
    }

    #[test]
    fn an_old_kubo_reports_only_blocks() {
        let mut meter = FetchMeter::new(UnixMillis(0));
        meter.note(&PinProgress { blocks: 3, ..PinProgress::default() }, UnixMillis(7));
        let expected = FetchProgress { blocks: 3, last_data: UnixMillis(7), ..FetchProgress::default() };
        assert_eq!(meter.read(UnixMillis(9)), expected);
    }
}
