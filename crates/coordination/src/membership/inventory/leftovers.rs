//! Finds the content on this peer that the pinset does not know of.

use super::{Inventory, Root, Strays, Uploads};
use crate::pinset_reader::pages::PINS_PER_CALL;
use cluster_core::{
    Cid, PinKey, UnixMillis,
    inventory::is_pinned_by_ipfs_init,
    pinset::{read, removed, store_origin},
    ports::{
        BoxStream,
        cluster_api::ApiError,
        ipfs_connector::{IpfsError, IpfsPin, IpfsPinStatus},
    },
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
            if !self.unknown(page, aliases).await?.0.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lists the pins of the IPFS daemon, except those of `ipfs init`.
    pub(crate) fn daemon_pins(&self) -> BoxStream<'_, Result<Vec<IpfsPin>, IpfsError>> {
        let pins = self.ipfs.pin_ls(IpfsPinStatus::Recursive).chain(self.ipfs.pin_ls(IpfsPinStatus::Direct));
        let pins = pins.try_filter(|pin| std::future::ready(!is_pinned_by_ipfs_init(&pin.cid)));
        pins.chunks(PINS_PER_CALL).map(Result::from_iter).boxed()
    }

    /// Stops counting at `limit`.
    pub(super) async fn strays(&self, limit: u64) -> Result<Strays, ApiError> {
        let mut strays = Strays::default();
        let mut pages = self.daemon_pins();
        while strays.count < limit
            && let Some(page) = pages.try_next().await?
        {
            let (unknown, last_change) = self.unknown(page, |pin| vec![pin.cid]).await?;
            strays.last_change = strays.last_change.max(last_change.map(|time| time.0));
            for pin in unknown {
                if strays.count < limit && !self.is_guard(&pin.cid).await? {
                    strays.count += 1;
                    strays.roots.extend((strays.roots.len() < MAX_NAMED).then(|| Root::from(&pin)));
                }
            }
        }
        Ok(strays)
    }

    /// Returns those of `cids` that have left the pinset after `since`.
    pub(crate) async fn removed(
        &self,
        since: UnixMillis,
        cids: Vec<String>,
    ) -> Result<Vec<String>, ApiError> {
        let found = self.pinset.view(move |view| {
            // A pin that a backup lists as removed may have been made again after it.
            let since = since.max(store_origin::read(view)?.1);
            let mut found = Vec::new();
            for cid in cids {
                let Ok(key) = cid.parse().map(|cid: Cid| PinKey::from_cid(&cid)) else { continue };
                if removed::get(view, &key, now())?.is_some_and(|removed| removed.at >= since)
                    && read::untagged_pin(view, &key)?.is_none()
                {
                    found.push(cid);
                }
            }
            Ok(found)
        });
        found.await
    }

    /// Answers [`PeerQuery::Lineages`](crate::roster::peer_query::PeerQuery::Lineages).
    pub(crate) async fn lineages_of_removed(
        &self,
        cids: Vec<String>,
    ) -> Result<Vec<Vec<(String, u32)>>, ApiError> {
        let found = self.pinset.view(move |view| {
            let mut lineages = Vec::new();
            for cid in cids {
                let key = cid.parse().ok().map(|cid: Cid| PinKey::from_cid(&cid));
                let removed = key.map(|key| removed::get(view, &key, now())).transpose()?.flatten();
                let descents = removed.iter().flat_map(|removed| removed.pin.lineage.descents());
                lineages.push(
                    descents.map(|descent| (descent.first.cid().to_string(), descent.generation)).collect(),
                );
            }
            Ok(lineages)
        });
        found.await
    }

    pub(crate) async fn is_guard(&self, pin: &Cid) -> Result<bool, ApiError> {
        let Some(kept) = self.ipfs.kept_blocks() else { return Ok(false) };
        Ok(kept.is_guard(lengthen(pin)).await?)
    }

    /// Returns those of `items` of whose CIDs none is in the pinset, or was removed from it lately, and when the last of
    /// the others entered its state.
    async fn unknown<T: Send + 'static>(
        &self,
        items: Vec<T>,
        cids: fn(&T) -> Vec<Cid>,
    ) -> Result<(Vec<T>, Option<UnixMillis>), ApiError> {
        let unknown = self.pinset.read(move |store| {
            let view = store.snapshot()?;
            let mut unknown = Vec::new();
            let mut last_change = None;
            'items: for item in items {
                for key in cids(&item).iter().map(PinKey::from_cid) {
                    let since = read::tracker_row(&*view, &key)?.map(|row| row.since);
                    last_change = last_change.max(since);
                    if since.is_some() || removed::get(&*view, &key, now())?.is_some() {
                        continue 'items;
                    }
                }
                unknown.push(item);
            }
            Ok((unknown, last_change))
        });
        unknown.await
    }
}
