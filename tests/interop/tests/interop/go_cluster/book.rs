//! Records pin and unpin requests and their outcomes, to determine which final pinsets are valid.

use cluster_client::{Cid, api_types::Pin};
use cluster_testkit::{cids::identity_cid, dice::Dice};
use std::collections::{BTreeMap, BTreeSet};

/// Number of CIDs per peer that only this peer changes. The pinset must reflect the last acknowledged change of each.
const OWN: usize = 25;

/// Number of CIDs that all peers change. Their final state is unpredictable, but must be the same on all peers.
const SHARED: usize = 40;

/// One request to a peer.
#[derive(Debug, Clone)]
pub(crate) struct Operation {
    /// The CID to pin or unpin.
    pub(crate) cid: Cid,
    /// `Some(name)` to pin the CID under that name, or `None` to unpin it.
    pub(crate) name: Option<String>,
    /// The value for both the minimum and the maximum replication factor.
    pub(crate) factor: i32,
}

/// The record of all operations.
pub(crate) struct Book {
    /// For each peer, the CIDs that only it changes, with their allowed pin names. `None` allows the pin to be absent.
    own: Vec<BTreeMap<Cid, BTreeSet<Option<String>>>>,
    shared: Vec<Cid>,
    /// All operations in order: the peer's number, the operation, and whether it was acknowledged.
    history: Vec<(usize, Operation, bool)>,
    acknowledged: usize,
    refused: usize,
}

impl Book {
    pub(crate) fn new(peers: usize) -> Self {
        let cid = |text: String| identity_cid(&text).unwrap();
        let own = |peer| {
            (0..OWN)
                .map(|n| (cid(format!("of {peer}, {n}")), BTreeSet::from([None])))
                .collect::<BTreeMap<_, _>>()
        };
        let shared = (0..SHARED).map(|n| cid(format!("of all, {n}"))).collect();
        Self { own: (0..peers).map(own).collect(), shared, history: Vec::new(), acknowledged: 0, refused: 0 }
    }

    /// Generates a random pin or unpin request for `peer`.
    pub(crate) fn draw(&self, peer: usize, number: usize, dice: &mut Dice) -> Operation {
        let own = &self.own[peer];
        let (cid, absent) = if dice.chance(60) {
            let (cid, may) = own.iter().nth(dice.index(own.len())).expect("there are some");
            (cid, may.contains(&None))
        } else {
            (&self.shared[dice.index(self.shared.len())], false)
        };
        let name = (absent || dice.chance(60)).then(|| format!("operation {number}"));
        let factor = if dice.chance(20) { 2 } else { -1 };
        Operation { cid: *cid, name, factor }
    }

    /// Records whether an operation was acknowledged. Returns `true` if a refusal is acceptable, which is the case when
    /// unpinning a shared CID: another peer may have unpinned it first.
    pub(crate) fn note(&mut self, peer: usize, operation: &Operation, is_acknowledged: bool) -> bool {
        self.history.push((peer, operation.clone(), is_acknowledged));
        let may = self.own[peer].get_mut(&operation.cid);
        let is_shared_unpin = may.is_none() && operation.name.is_none();
        if is_acknowledged || is_shared_unpin {
            self.acknowledged += 1;
        } else {
            self.refused += 1;
        }
        if let Some(may) = may {
            if is_acknowledged {
                may.clear();
            }
            may.insert(operation.name.clone());
        }
        is_shared_unpin
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged
    }

    pub(crate) fn summary(&self) -> String {
        format!("{} acknowledged, {} without an answer", self.acknowledged, self.refused)
    }

    /// Formats the operation history of every CID that appears in `text`.
    pub(crate) fn history_of(&self, text: &str) -> String {
        let mut lines = String::new();
        for (number, (peer, operation, is_acknowledged)) in self.history.iter().enumerate() {
            let cid = operation.cid.to_string();
            if text.contains(&cid) {
                let what = operation.name.as_deref().unwrap_or("unpin");
                lines += &format!("{number}: {cid} {what} by {peer}, acknowledged {is_acknowledged}\n");
            }
        }
        lines
    }

    /// Lists the CIDs changed only by `peer` whose state in `pins` contradicts the changes that it acknowledged.
    pub(crate) fn lost(&self, peer: usize, pins: &BTreeMap<String, String>) -> Vec<String> {
        let mut lost = Vec::new();
        for (cid, may) in &self.own[peer] {
            let found = pins.get(&cid.to_string()).map(|line| serde_json::from_str::<Pin>(line).unwrap());
            let found = found.map(|pin| pin.options.name);
            if !may.contains(&found) {
                lost.push(format!("{cid} is {found:?}, not one of {may:?}"));
            }
        }
        lost
    }
}
