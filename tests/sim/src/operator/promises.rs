//! What the cluster owes its users, by what it has acknowledged.
//!
//! A change is *settled* once all members have had the same state for a while. Only a settled change must survive the loss
//! of a store, and only a settled pin is sure to go when it is unpinned: of two concurrent changes, the pin wins.

use cluster_core::{Cid, PeerId, UnixMillis, claims::Owner, policy::Policy, tables::Version};
use cluster_unixfs::LongCid;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// How long the members must agree. It covers the time in which a peer learns that its blocks were delivered.
const SETTLING: Duration = Duration::from_secs(3);

/// No block may show this, because followers and Go peers get the blocks.
pub(super) const SECRET: &str = "secret";

/// The tenant with a quota of pins, and that quota.
pub(super) const SMALL: (&str, u64) = ("secret-small", 2);

/// Whether a pin or a token must be there in the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    Present,
    Absent,
    Either,
}

/// What is owed of a pin's blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Blocks {
    /// Nothing: it was unpinned, and no peer has pinned it since.
    NotOwed,
    /// It was pinned again while its blocks were garbage. Only a collection, or a verdict from before, may still take them.
    Restored(Instant),
    Owed,
}

pub(super) struct PinPromise {
    pub(super) due: Due,
    pub(super) blocks: Blocks,
    pub(super) dag: Vec<LongCid>,
    pub(super) changed: Instant,
    pub(super) expires: Option<UnixMillis>,
    /// Whether a change of it has had no answer, and may yet take effect. Users leave it alone.
    pub(super) is_in_doubt: bool,
    /// When a disk with some of its blocks last vanished.
    pub(super) vanished: Option<Instant>,
    /// When a peer that wanted it was last seen to have all of it.
    pub(super) last_held: Instant,
}

pub(super) struct TokenPromise {
    pub(super) word: String,
    pub(super) due: Due,
    pub(super) changed: Instant,
}

#[derive(Default)]
pub(super) struct Promises {
    pub(super) pins: BTreeMap<Cid, PinPromise>,
    /// The sharded roots, each with its shards. These are among `pins`.
    pub(super) roots: BTreeMap<Cid, Vec<Cid>>,
    /// The policies that no act changes.
    pub(super) policies: BTreeMap<String, Policy>,
    /// The uploads that have had one of these ever since.
    pub(super) uploads_with_policy: BTreeMap<Cid, Policy>,
    /// A token's name is its place.
    pub(super) tokens: Vec<TokenPromise>,
    /// Whether each tenant must have a live claim on a CID in the end, and when that was last changed.
    pub(super) claims: BTreeMap<(Cid, Owner), (Due, Instant)>,
    /// The claims of which a change has had no answer.
    pub(super) claims_in_doubt: BTreeSet<(Cid, Owner)>,
    /// The CIDs that the operator has pinned or imported at some time, among those of tenants.
    pub(super) may_be_operators: BTreeSet<Cid>,
    /// What was published, with the key, the sequence number and the time of each acknowledgement.
    pub(super) published: BTreeSet<Cid>,
    pub(super) versions: Vec<(PeerId, u64, Instant)>,
    /// The sequence number that each machine last served for a key.
    pub(super) served: BTreeMap<(usize, PeerId), u64>,
    /// The blocks of which a copy has rotted, or was on a machine that died. Nobody can have noticed in time.
    pub(super) excused: BTreeSet<LongCid>,
    /// The open rows that no other writer had when a store was lost.
    pub(super) lost_rows: Vec<(String, Version)>,
    /// Since when the members agree.
    pub(super) agreed_since: Option<Instant>,
    /// All changes before this time are settled.
    settled: Option<Instant>,
    /// When a peer last got an older state or a new history.
    pub(super) set_back: Option<Instant>,
    /// How often the whole cluster has begun anew. A copy from before would bring the old history back.
    pub(super) new_histories: u64,
    /// Whether the operator is to finish what it has begun.
    pub(super) is_closing: bool,
}

impl Promises {
    pub(super) fn on_look(&mut self, members_agree: bool) {
        self.agreed_since = members_agree.then(|| self.agreed_since.unwrap_or_else(Instant::now));
        if self.agreed_since.is_some_and(|since| since.elapsed() >= SETTLING) {
            self.settled = Instant::now().checked_sub(SETTLING);
        }
    }

    pub(super) fn is_settled(&self, changed: Instant) -> bool {
        self.settled.is_some_and(|settled| changed < settled)
    }

    /// Returns whether every peer has the last version of a pin.
    pub(super) fn is_everywhere(&self, cid: &Cid) -> bool {
        self.pins.get(cid).is_some_and(|pin| self.is_settled(pin.changed))
            && self.set_back.is_none_or(|at| self.is_settled(at))
    }

    pub(super) fn unsettled(&self) -> Vec<Cid> {
        self.pins.iter().filter(|(_, pin)| !self.is_settled(pin.changed)).map(|(cid, _)| *cid).collect()
    }

    /// Gives up the changes that may have been only in a store that is lost.
    pub(super) fn on_lost_store(&mut self) {
        for cid in self.unsettled() {
            self.change(&cid, PinPromise::give_up);
        }
        let settled = self.settled;
        self.tokens
            .iter_mut()
            .filter(|token| settled.is_none_or(|settled| token.changed >= settled))
            .for_each(|token| token.due = Due::Either);
        self.give_up_claims(|changed| settled.is_none_or(|settled| changed >= settled));
        self.set_back = Some(Instant::now());
        self.served.clear();
    }

    pub(super) fn give_up_claims(&mut self, is_lost: impl Fn(Instant) -> bool) {
        self.versions.retain(|(.., at)| !is_lost(*at));
        let lost = Vec::from_iter(
            self.claims.iter().filter(|(_, (_, at))| is_lost(*at)).map(|(key, _)| key.clone()),
        );
        lost.into_iter().for_each(|(cid, owner)| self.change_claim(cid, owner, Due::Either));
    }

    /// The pin and its blocks are owed for as long as any claim is.
    pub(super) fn change_claim(&mut self, cid: Cid, owner: Owner, due: Due) {
        self.claims.insert((cid, owner), (due, Instant::now()));
        let is_owed = self.claims.iter().any(|((of, _), (due, _))| *of == cid && *due == Due::Present);
        self.change(&cid, |pin| if is_owed { pin.due = Due::Present } else { pin.give_up() });
    }

    pub(super) fn change(&mut self, cid: &Cid, change: impl FnOnce(&mut PinPromise)) {
        if let Some(pin) = self.pins.get_mut(cid) {
            pin.changed = Instant::now();
            change(pin);
        }
    }
}

/// Returns whether `block` is among `blocks`. A shard links to some blocks as raw ones, so only the hashes are compared.
pub(super) fn is_among<'a>(block: &LongCid, blocks: impl IntoIterator<Item = &'a LongCid>) -> bool {
    blocks.into_iter().any(|other| other.hash() == block.hash())
}

impl PinPromise {
    pub(super) fn of_upload(dag: Vec<LongCid>) -> Self {
        let due = Due::Present;
        let blocks = Blocks::Owed;
        let changed = Instant::now();
        Self {
            due,
            blocks,
            dag,
            changed,
            expires: None,
            is_in_doubt: false,
            vanished: None,
            last_held: changed,
        }
    }

    pub(super) fn give_up(&mut self) {
        self.due = Due::Either;
        self.blocks = Blocks::NotOwed;
        self.is_in_doubt = true;
    }
}
