//! Combines what the steps of one pin report into numbers that never decrease.

use crate::missing::LastSource;
use cluster_core::ports::{
    BoxStream,
    ipfs_connector::{ContentBlock, FetchedBlock, PinProgress, ProgressSink},
};
use futures_util::StreamExt;
use parking_lot::Mutex;
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct Progress {
    sink: ProgressSink,
    highest: Arc<Mutex<Highest>>,
    pub(super) last_source: LastSource,
}

#[derive(Default)]
struct Highest {
    blocks: u64,
    bytes: Option<u64>,
    reports: u64,
}

impl Progress {
    pub(super) fn new(sink: ProgressSink) -> Self {
        Self { sink, highest: Arc::default(), last_source: Arc::default() }
    }

    pub(super) fn report(&self, now: PinProgress) {
        let Highest { blocks, bytes, reports } = &mut *self.highest.lock();
        *blocks = now.blocks.max(*blocks);
        *bytes = now.bytes.max(*bytes);
        *reports += 1;
        (self.sink)(PinProgress { blocks: *blocks, bytes: *bytes, ..now });
    }

    pub(super) fn reports(&self) -> u64 {
        self.highest.lock().reports
    }

    pub(super) fn sink(&self) -> ProgressSink {
        let progress = self.clone();
        Arc::new(move |now| progress.report(now))
    }

    /// Reports `blocks` as they pass. The last one is not counted: it repeats the root.
    pub(super) fn counting(
        &self,
        blocks: BoxStream<'static, ContentBlock>,
    ) -> BoxStream<'static, ContentBlock> {
        let progress = self.clone();
        let mut count = 0;
        let mut bytes = 0;
        Box::pin(blocks.inspect(move |block| {
            let size = block.data.len() as u64;
            let fetched = progress.last_source.lock().take().map(|source| FetchedBlock { source, size });
            progress.report(PinProgress {
                blocks: count,
                bytes: Some(bytes),
                fetched,
                ..PinProgress::default()
            });
            count += 1;
            bytes += size;
        }))
    }
}
