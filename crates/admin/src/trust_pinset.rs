//! `ipfs trust-pinset`: accepts the pinset as complete, and discards the unclaimed blocks of an embedded node
//! (reference/backup.md#a-lost-store).

use crate::{BesideGo, OpenedState, StateError, content, missing_mounts};
use cluster_blockstore::{Node, pin_adoption};
use cluster_config::Prepared;
use cluster_core::{
    Cid, PinKey,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
        read::{self, TrackedCursor},
        store_origin::{self, StoreOrigin},
    },
    ports::{
        Datastore, IpfsConnector,
        datastore::{MAX_PAGE, StoreError},
        ipfs_connector::{IpfsError, IpfsPin, IpfsPinStatus},
    },
};
use futures_util::{StreamExt, TryStreamExt, stream};
use indicatif::BinaryBytes;
use std::{collections::HashSet, sync::Arc};

/// How many pins of a kind are named, unless they are unpinned. All are counted.
const NAMED_PINS: usize = 20;

/// Unpins that run together share a write to the disk.
const UNPINNED_AT_ONCE: usize = 256;

/// Why `ipfs trust-pinset` failed.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// The store cannot be used.
    #[error(transparent)]
    State(#[from] StateError),
    /// A new store may only be waiting for its pins.
    #[error(
        "this store is new, and has not synced with its cluster, so all content may seem to lack a pin. Start the peer and let it \
         sync, or run the command without --unpin-others first, which lists what that would unpin"
    )]
    NotSynced,
    /// The node failed.
    #[error(transparent)]
    Node(#[from] IpfsError),
}

impl From<StoreError> for TrustError {
    fn from(error: StoreError) -> Self {
        Self::State(error.into())
    }
}

/// What becomes of the pins of an embedded node that the pinset lacks, such as those that are newer than a restored backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherPins {
    /// They are only listed.
    Keep,
    /// Their content becomes garbage. Nothing else frees the shards among them, whose CIDs no user knows.
    Unpin,
}

/// Runs the command, and reports on standard error.
///
/// # Errors
/// A disk is not mounted, or the store or the node fails.
pub fn trust_pinset(prepared: &Prepared, others: OtherPins) -> Result<(), TrustError> {
    if let Some(missing) = missing_mounts(&prepared.base, &prepared.config).pop() {
        return Err(StateError::from(missing).into());
    }
    let opened = OpenedState::open(prepared, BesideGo::Refuse)?;
    let (origin, _) = store_origin::read(&*opened.store.snapshot()?)?;
    if others == OtherPins::Unpin && !origin.is_final() {
        return Err(TrustError::NotSynced);
    }
    store_origin::set(&*opened.store, StoreOrigin::Established)?;
    eprintln!("the pinset counts as complete");
    match &prepared.config.embedded {
        None => eprintln!("Kubo keeps its other pins"),
        Some(embedded) => {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(StateError::Thread)?;
            let node = content::node(prepared, embedded, &*opened.store)?;
            runtime.block_on(discard_unclaimed(&node, &opened.store))?;
            runtime.block_on(settle_other_pins(&node, &*opened.store, others))?;
            node.close()?;
        }
    }
    Ok(opened.store.close()?)
}

async fn discard_unclaimed(node: &Node, store: &Arc<dyn Datastore>) -> Result<(), TrustError> {
    pin_adoption::adopt(node, store.clone()).await?;
    name_missing_pins(node, &**store).await?;
    match node.discard_unclaimed().await? {
        0 => eprintln!("the node has no unclaimed blocks"),
        bytes => eprintln!(
            "discarded {} of unclaimed blocks, which the next collection deletes",
            BinaryBytes(bytes)
        ),
    }
    Ok(())
}

async fn settle_other_pins(node: &Node, store: &dyn Datastore, others: OtherPins) -> Result<(), TrustError> {
    let view = store.long_snapshot()?;
    let mut pins = node.pin_ls(IpfsPinStatus::Recursive).chain(node.pin_ls(IpfsPinStatus::Direct));
    let mut unknown = Vec::new();
    while let Some(pin) = pins.try_next().await? {
        if read::tracker_row(&*view, &PinKey::from_cid(&pin.cid))?.is_none() {
            unknown.push(pin.cid);
        }
    }
    let count = unknown.len();
    match others {
        OtherPins::Keep if count == 0 => {}
        OtherPins::Keep => {
            unknown.iter().take(NAMED_PINS).for_each(|cid| eprintln!("not in the pinset: {cid}"));
            eprintln!(
                "whole pins and shards that the node keeps, although the pinset lacks them: {count}. --unpin-others frees them"
            );
        }
        OtherPins::Unpin => {
            // No list of removed pins has them, so this is the only record.
            unknown.iter().for_each(|cid| eprintln!("unpinning {cid}"));
            stream::iter(unknown)
                .map(Ok)
                .try_for_each_concurrent(UNPINNED_AT_ONCE, |cid| node.unpin(cid))
                .await?;
            eprintln!(
                "unpinned whole pins and shards that the pinset lacks: {count}. Until the next collection deletes their blocks, `cluster-ctl pin add` brings one back"
            );
        }
    }
    Ok(())
}

/// Names the pins that this peer should hold, but lacks.
async fn name_missing_pins(node: &Node, store: &dyn Datastore) -> Result<(), TrustError> {
    let mut cursor = TrackedCursor::all();
    let mut missing = 0;
    loop {
        let page = cursor.next_page(store, MAX_PAGE)?;
        if page.is_empty() {
            break;
        }
        let own = page.iter().filter(|it| it.row.state.wants_pin() || it.row.state == TrackedState::Pinned);
        let pins = own.filter_map(|it| it.pin.as_ref());
        let wanted =
            Vec::from_iter(pins.map(|pin| IpfsPin { cid: pin.cid, status: IpfsPinStatus::of(pin.depth) }));
        let cids = Vec::from_iter(wanted.iter().map(|pin| pin.cid));
        let held = HashSet::<Cid>::from_iter(node.held(wanted).await?.iter().map(|pin| pin.cid));
        for cid in cids.iter().filter(|cid| !held.contains(cid)) {
            missing += 1;
            if missing <= NAMED_PINS {
                eprintln!("no copy on this peer: {cid}");
            }
        }
    }
    eprintln!("pins that this peer should hold, and of which it has no complete copy: {missing}");
    let remote = Counters::load(&*store.snapshot()?)?.get(Counter::State(TrackedState::Remote));
    if remote > 0 {
        eprintln!(
            "pins of other peers: {remote}. Once they run, `cluster-ctl pin ls --health no-copy` lists those without a copy"
        );
    }
    Ok(())
}
