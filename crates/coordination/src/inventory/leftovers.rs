//! Finds the content on this peer that the pinset does not know of.

use super::{Inventory, Root, Strays, Uploads};
use crate::{block_release::roots_of, pages::PINS_PER_CALL};
use cluster_core::{
    Cid, PinKey,
    pinset::{read, removed},
    ports::{cluster_api::ApiError, ipfs_connector::IpfsPinStatus},
};
use cluster_runtime::now;
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, TryStreamExt};
use std::{sync::Arc, time::Duration};

/// How long the pin of an upload may take to follow its last block.
const PIN_FOLLOWS: Duration = Duration::from_mins(1);

/// How many strays are named.
const MAX_NAMED: usize = 20 * PINS_PER_CALL;

/// `ipfs init` pins this.
const EMPTY_FOLDER: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

impl Inventory {
    pub(super) async fn uploads(&self) -> Result<Uploads, ApiError> {
        let is_arriving = Arc::strong_count(&self.work.uploads) > 1 || self.files.lack_copies().await?;
        let ended = match self.ipfs.kept_blocks() {
            Some(kept) => kept.ended().await?,
            None => Vec::new(),
        };
        let roots = ended.iter().flat_map(|upload| roots_of(upload).map(|root| (root, upload.ended)));
        let waiting = self.unknown(roots.collect(), |(root, _)| *root).await?;
        let has_new = is_arriving || waiting.iter().any(|(_, ended)| now().since(*ended) < PIN_FOLLOWS);
        Ok(Uploads { has_new, has_old: !waiting.is_empty() })
    }

    pub(super) async fn strays(&self) -> Result<Strays, ApiError> {
        let mut strays = Strays::default();
        for kind in [IpfsPinStatus::Recursive, IpfsPinStatus::Direct] {
            let mut pages = self.ipfs.pin_ls(kind).chunks(PINS_PER_CALL).map(Result::<Vec<_>, _>::from_iter);
            while let Some(page) = pages.try_next().await? {
                for pin in self.unknown(page, |pin| pin.cid).await? {
                    if pin.cid.to_string() != EMPTY_FOLDER && !self.is_guard(&pin.cid).await? {
                        strays.count += 1;
                        strays.roots.extend((strays.roots.len() < MAX_NAMED).then(|| Root::from(&pin)));
                    }
                }
            }
        }
        Ok(strays)
    }

    async fn is_guard(&self, pin: &Cid) -> Result<bool, ApiError> {
        let Some(kept) = self.ipfs.kept_blocks() else { return Ok(false) };
        Ok(kept.is_guard(lengthen(pin)).await?)
    }

    /// Returns those of `items` whose CID is neither in the pinset, nor was removed from it lately.
    async fn unknown<T: Send + 'static>(
        &self,
        items: Vec<T>,
        cid: fn(&T) -> Cid,
    ) -> Result<Vec<T>, ApiError> {
        let unknown = self.pinset.read(move |store| {
            let (view, keys) =
                (store.snapshot()?, Vec::from_iter(items.iter().map(|item| PinKey::from_cid(&cid(item)))));
            let mut unknown = Vec::new();
            for ((item, row), key) in items.into_iter().zip(read::tracker_rows(&*view, &keys)?).zip(&keys) {
                if row.is_none() && removed::get(&*view, key, now())?.is_none() {
                    unknown.push(item);
                }
            }
            Ok(unknown)
        });
        unknown.await
    }
}
