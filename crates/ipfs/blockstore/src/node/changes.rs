//! Gathers the small pins and the unpins that are asked for at the same time.

use super::Node;
use crate::{
    PublicHost,
    store::{BlockStore, Cancel, Change, Result, failed},
};
use cluster_runtime::{Batches, blocking};
use cluster_unixfs::cid_format::shorten;
use std::sync::{Arc, OnceLock, Weak};

/// The blocks of one group are verified while another is synced.
const AT_ONCE: usize = 2;

pub(super) type Changes = Arc<Batches<(Change, Cancel), Result<()>>>;

pub(super) fn batches(store: Arc<BlockStore>, public: Arc<OnceLock<Weak<dyn PublicHost>>>) -> Changes {
    Batches::new(AT_ONCE, move |changes: Vec<_>| {
        let store = store.clone();
        let host = public.get().and_then(Weak::upgrade);
        let count = changes.len();
        let make = move || {
            let results = store.change(&changes)?;
            host.inspect(|host| tell(&**host, &store, &changes, &results));
            Ok(results)
        };
        async move {
            blocking(make).await.map_err(failed).flatten().unwrap_or_else(|error| vec![Err(error); count])
        }
    })
}

fn tell(host: &dyn PublicHost, store: &BlockStore, changes: &[(Change, Cancel)], results: &[Result<()>]) {
    for ((change, _), result) in changes.iter().zip(results) {
        let Change::Pin(pin, blocks, _) = change else { continue };
        let stored = blocks.iter().filter(|block| matches!(store.has(&block.cid), Ok(true)));
        host.on_stored(&Vec::from_iter(stored.filter_map(|block| shorten(&block.cid))));
        if result.is_ok() {
            host.on_pinned(&pin.cid);
        }
    }
}

impl Node {
    /// Makes `change` together with those of other callers. Dropping the future cancels it.
    pub(super) async fn change(&self, change: Change) -> Result<()> {
        let cancel = Cancel::default();
        let _cancels = cancel.on_drop();
        self.unless_hanging(async {
            self.changes.call((change, cancel)).await.unwrap_or_else(super::stopped)
        })
        .await
    }
}
