//! Finds the content on this peer that the pinset does not know of.

use super::{Inventory, Root, Strays, Uploads};
use crate::pinset_reader::pages::PINS_PER_CALL;
use cluster_core::{
    Cid, PinKey,
    inventory::KUBO_INITIAL_PIN,
    pinset::{read, removed},
    ports::{cluster_api::ApiError, ipfs_connector::IpfsPinStatus},
};
use cluster_runtime::now;
use cluster_unixfs::cid_format::{aliases, lengthen, shorten};
use futures_util::{StreamExt, TryStreamExt};
use std::{sync::Arc, time::Duration};

/// How long the pin of an upload may take to follow its last block.
const PIN_FOLLOWS: Duration = Duration::from_mins(1);

/// How many strays are named.
const MAX_NAMED: usize = 20 * PINS_PER_CALL;

impl Inventory {
    pub(super) async fn uploads(&self) -> Result<Uploads, ApiError> {
        let is_arriving = Arc::strong_count(&self.work.uploads) > 1 || self.files.lack_copies().await?;
        let has_new = is_arriving || self.has_new_uploads().await?;
        Ok(Uploads { has_new, has_old: self.has_uploads_within(Duration::MAX).await? })
    }

    pub(super) async fn has_new_uploads(&self) -> Result<bool, ApiError> {
        self.has_uploads_within(PIN_FOLLOWS).await
    }

    /// Returns whether an upload that has ended less than `age` ago has no pin.
    async fn has_uploads_within(&self, age: Duration) -> Result<bool, ApiError> {
        let Some(kept) = self.ipfs.kept_blocks() else { return Ok(false) };
        let mut roots = kept.ended_roots().await?;
        roots.retain(|(_, ended)| now().since(*ended) < age);
        for page in roots.chunks(PINS_PER_CALL) {
            let page = page.iter().filter_map(|(root, _)| shorten(root)).collect();
            if !self.unknown(page, aliases).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) async fn strays(&self) -> Result<Strays, ApiError> {
        let mut strays = Strays::default();
        for kind in [IpfsPinStatus::Recursive, IpfsPinStatus::Direct] {
            let mut pages = self.ipfs.pin_ls(kind).chunks(PINS_PER_CALL).map(Result::<Vec<_>, _>::from_iter);
            while let Some(page) = pages.try_next().await? {
                for pin in self.unknown(page, |pin| vec![pin.cid]).await? {
                    if pin.cid.to_string() != KUBO_INITIAL_PIN && !self.is_guard(&pin.cid).await? {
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

    /// Returns those of `items` of whose CIDs none is in the pinset, or was removed from it lately.
    async fn unknown<T: Send + 'static>(
        &self,
        items: Vec<T>,
        cids: fn(&T) -> Vec<Cid>,
    ) -> Result<Vec<T>, ApiError> {
        let unknown = self.pinset.read(move |store| {
            let (view, mut unknown) = (store.snapshot()?, Vec::new());
            'items: for item in items {
                for key in cids(&item).iter().map(PinKey::from_cid) {
                    if read::tracker_row(&*view, &key)?.is_some()
                        || removed::get(&*view, &key, now())?.is_some()
                    {
                        continue 'items;
                    }
                }
                unknown.push(item);
            }
            Ok(unknown)
        });
        unknown.await
    }
}
