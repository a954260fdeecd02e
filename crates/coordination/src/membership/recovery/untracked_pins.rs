//! A new store takes it that this peer holds only what is allocated to it. Any other pin of the IPFS daemon would never be
//! counted, released or unpinned. So these are listed once, and handed to the tracker as soon as the pinset mentions them.

use super::{Recovery, log_failure, until_done};
use crate::{
    membership::inventory::Inventory,
    pinset_reader::pages::PINS_PER_CALL,
    roster::peer_query::{PeerQuery, is_unknown},
    sync::status::Changes,
};
use cluster_core::{
    Cid, PeerId, PinKey,
    pin::{Descent, Lineage},
    pinset::{
        TrackedState, TrackerInput, TrackerOutcome, read,
        store_origin::{self, StoreOrigin, UNLISTED_KEY},
    },
    ports::{
        cluster_api::ApiError,
        datastore::{Batch, Cursor, Durability, Tree},
    },
};
use cluster_runtime::{delay_after, round};
use futures_util::{TryStreamExt, future::join_all};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

/// Prefix of the rows in [`Tree::Meta`] that name the pins which the pinset has not mentioned yet.
const PREFIX: &[u8] = b"untracked/";

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Pins that have left the pinset.
type Removed = BTreeMap<PinKey, Lineage>;

fn parse_key(cid: &str) -> Option<PinKey> {
    Some(PinKey::from_cid(&cid.parse::<Cid>().ok()?))
}

fn row_key(key: &PinKey) -> Vec<u8> {
    [PREFIX, key.as_bytes()].concat()
}

impl Recovery {
    pub(super) async fn track_daemon_pins(&self) {
        until_done(|| self.list_daemon_pins()).await;
        let mut checked_batch = None;
        let mut has_asked_others = false;
        loop {
            let began = Instant::now();
            let batch = Some(self.inventory.pinset.newest_batch());
            if batch != checked_batch || !has_asked_others {
                match round(Box::pin(self.check_untracked(&mut has_asked_others))).await {
                    Ok(true) => return,
                    Ok(false) => checked_batch = batch,
                    Err(error) => _ = log_failure(error),
                }
            }
            sleep(delay_after(began, CHECK_EVERY)).await;
        }
    }

    /// Returns whether the listing is done.
    async fn list_daemon_pins(&self) -> Result<bool, ApiError> {
        let inventory = &self.inventory;
        let is_follower = self.inventory.roster.is_follower;
        let state = inventory
            .pinset
            .view(|view| Ok((view.get(Tree::Meta, UNLISTED_KEY)?, store_origin::read(view)?.0)));
        match state.await? {
            (None, _) => return Ok(true),
            // Before the pinset has arrived, every pin would get a row.
            _ if is_follower && !*self.sync_status.in_touch().borrow() => return Ok(false),
            (_, StoreOrigin::Replacement | StoreOrigin::Lost) if !is_follower => return Ok(false),
            _ => {}
        }
        let mut pages = inventory.daemon_pins();
        while let Some(page) = pages.try_next().await? {
            let mut batch = Batch::new();
            let keys = page.iter().map(|pin| PinKey::from_cid(&pin.cid)).collect();
            for key in self.track(keys, &Removed::new()).await? {
                if !inventory.is_guard(&key.cid()).await? {
                    batch.put(Tree::Meta, row_key(&key), []);
                }
            }
            self.commit(batch).await?;
        }
        let mut batch = Batch::new();
        batch.delete(Tree::Meta, UNLISTED_KEY);
        self.commit(batch).await.map(|()| true)
    }

    /// Goes through the rows once. Returns whether there were none.
    async fn check_untracked(&self, has_asked_others: &mut bool) -> Result<bool, ApiError> {
        let Inventory { roster, pinset, .. } = &*self.inventory;
        let sync_status = &self.sync_status;
        if pinset.view(|view| view.prefix(Tree::Meta, PREFIX, 1)).await?.is_empty() {
            return Ok(true);
        }
        // Only the others know what was removed before this peer synced.
        let asks_others = !*has_asked_others
            && *sync_status.in_touch().borrow()
            && sync_status.catch_up(Changes::Sent).await.is_ok();
        let asked =
            [vec![roster.local], if asks_others { roster.some_writers() } else { Vec::new() }].concat();
        let mut cursor = Cursor::prefix(Tree::Meta, PREFIX);
        while !cursor.is_done() {
            let rows;
            (rows, cursor) =
                pinset.view(move |view| Ok((cursor.next_page_of(view, PINS_PER_CALL)?, cursor))).await?;
            let keys = Vec::from_iter(
                rows.iter().filter_map(|(row, _)| PinKey::from_bytes(&row[PREFIX.len()..]).ok()),
            );
            let left = self.track(keys.clone(), &self.removed_among(&keys, &asked).await?).await?;
            if left.len() < keys.len() {
                let mut batch = Batch::new();
                keys.iter()
                    .filter(|key| !left.contains(key))
                    .for_each(|key| batch.delete(Tree::Meta, row_key(key)));
                self.commit(batch).await?;
            }
        }
        // A follower cannot be alone for good.
        *has_asked_others |= asks_others && (asked.len() > 1 || !roster.is_follower);
        Ok(false)
    }

    async fn removed_among(&self, keys: &[PinKey], asked: &[PeerId]) -> Result<Removed, ApiError> {
        let Inventory { roster, pinset, .. } = &*self.inventory;
        // In Kubo, another program may have pinned what the cluster had removed earlier.
        let since = if self.has_node() { 0 } else { pinset.view(store_origin::missed_since).await?.0 };
        let query =
            PeerQuery::Removed { since, cids: keys.iter().map(|key| key.cid().to_string()).collect() };
        let mut removed = Removed::new();
        for peer in asked {
            let cids: Vec<String> = match query.ask(roster.local, &*roster.calls(*peer)).await {
                Err(error) if is_unknown(&error) => continue,
                answer => answer?,
            };
            let mut lineages = self.lineages_from(*peer, &cids).await?.into_iter();
            for cid in cids {
                let lineage = lineages.next().unwrap_or_default();
                let Some(key) = parse_key(&cid) else { continue };
                let known = removed.entry(key).or_default();
                *known = known.descents().iter().chain(lineage.descents()).cloned().collect();
            }
        }
        Ok(removed)
    }

    /// Returns an empty list if `peer` knows no lineages.
    async fn lineages_from(&self, peer: PeerId, cids: &[String]) -> Result<Vec<Lineage>, ApiError> {
        if cids.is_empty() {
            return Ok(Vec::new());
        }
        let roster = &self.inventory.roster;
        let lineages: Vec<Vec<(String, u32)>> =
            match PeerQuery::Lineages(cids.to_vec()).ask(roster.local, &*roster.calls(peer)).await {
                Err(error) if is_unknown(&error) => Vec::new(),
                answer => answer?,
            };
        let descent =
            |(first, generation): (String, u32)| Some(Descent { first: parse_key(&first)?, generation });
        Ok(lineages.into_iter().map(|descents| descents.into_iter().filter_map(descent).collect()).collect())
    }

    /// Tells the tracker of those `keys` that are in the pinset, or were `removed`. Returns those that it does not track.
    async fn track(&self, keys: Vec<PinKey>, removed: &Removed) -> Result<Vec<PinKey>, ApiError> {
        let Inventory { pinset, tracker, .. } = &*self.inventory;
        let (rows, keys) = pinset.view(move |view| Ok((read::tracker_rows(view, &keys)?, keys))).await?;
        let left = keys.into_iter().zip(rows).map(|(key, row)| async move {
            let input = match row.map(|row| row.state) {
                Some(TrackedState::Remote) => TrackerInput::Found { key: key.clone() },
                Some(_) => return None,
                None if let Some(lineage) = removed.get(&key) => {
                    TrackerInput::FoundRemoved { key: key.clone(), lineage: lineage.clone() }
                }
                None => return Some(key),
            };
            (tracker.transition(input).await == TrackerOutcome::Ignored).then_some(key)
        });
        Ok(join_all(left).await.into_iter().flatten().collect())
    }

    /// Not synced: what a crash takes back is done again.
    async fn commit(&self, batch: Batch) -> Result<(), ApiError> {
        self.inventory.pinset.read(move |store| Ok(store.commit(batch, Durability::Lazy)?)).await
    }
}
