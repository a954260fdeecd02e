//! Lets a reader wait until the blocks that have just arrived are merged.

use std::time::Duration;
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// How long after the arrival of a block readers stop waiting for it. An idle peer needs well under a millisecond.
const LIMIT: Duration = Duration::from_millis(5);

/// Until when readers wait; `None` if no new block is on its way into the store. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Merging(watch::Sender<Option<Instant>>);

impl Merging {
    pub(super) fn begin(&self) {
        self.0.send_replace(Some(Instant::now() + LIMIT));
    }

    pub(crate) fn end(&self) {
        self.0.send_if_modified(|limit| limit.take().is_some());
    }

    pub(super) async fn until_ended(&self) {
        let limit = *self.0.borrow();
        if let Some(limit) = limit.filter(|limit| *limit > Instant::now()) {
            let _ = timeout_at(limit, self.0.subscribe().wait_for(Option::is_none)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_reader_waits_only_while_a_block_is_merged_and_not_for_long() {
        let merging = Merging::default();
        let waited = async || {
            let began = Instant::now();
            merging.until_ended().await;
            began.elapsed()
        };
        assert_eq!(waited().await, Duration::ZERO);
        merging.begin();
        let merge = async {
            tokio::time::sleep(LIMIT / 5).await;
            merging.end();
        };
        assert_eq!(tokio::join!(waited(), merge).0, LIMIT / 5);
        merging.begin();
        assert_eq!([waited().await, waited().await], [LIMIT, Duration::ZERO]);
    }
}
