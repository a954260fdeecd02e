//! Reads the next blocks of a file while the last ones are sent.

use crate::{blocks::Blocks, error::GatewayError};
use bytes::Bytes;
use cluster_unixfs::{LongCid, read::FileReader};
use std::collections::VecDeque;
use tokio::sync::oneshot;
use tokio_util::task::AbortOnDropHandle;

/// Up to this many blocks, and about this many bytes, are read together. A switch of threads for each block would take as
/// long as reading it.
const BLOCKS: usize = 32;
const BYTES: usize = 1 << 20;

#[derive(Default)]
pub(crate) struct ReadAhead {
    ready: VecDeque<(LongCid, Bytes)>,
    reading: Option<AbortOnDropHandle<Vec<(LongCid, Bytes)>>>,
}

impl ReadAhead {
    /// Gets `cid`, which `file` needs next.
    pub(crate) async fn next(
        &mut self,
        cid: LongCid,
        file: &FileReader,
        blocks: &mut Blocks,
    ) -> Result<Bytes, GatewayError> {
        if let Some(reading) = self.reading.take_if(|_| self.ready.is_empty()) {
            self.ready = reading.await.unwrap_or_default().into();
        }
        // The blocks below one with links come before those that were read with it.
        if self.ready.front().is_none_or(|(next, _)| *next != cid) {
            *self = Self::default();
            if file.ahead().nth(1).is_some() {
                // Fewer, because the client waits for these.
                self.ready = blocks.stored(file.ahead().take(BLOCKS), BYTES / 2).await.into();
            }
        }
        let later = || file.ahead().skip(self.ready.len()).take(BLOCKS);
        if self.reading.is_none() && !self.ready.is_empty() && later().next().is_some() {
            let (read, (began, has_begun)) = (blocks.stored(later(), BYTES), oneshot::channel());
            self.reading = Some(AbortOnDropHandle::new(tokio::spawn(async {
                _ = began.send(());
                read.await
            })));
            // The task shares this thread. It would not run before the socket is full.
            _ = has_begun.await;
        }
        match self.ready.pop_front() {
            Some((_, block)) => Ok(block),
            None => blocks.get(cid).await,
        }
    }
}
