//! The kinds of state of which a peer can be the only holder (ADR 0029).

use cid::Cid;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The empty folder that `ipfs init` pins. It is nobody's data.
pub const KUBO_INITIAL_PIN: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

/// The welcome documents that `ipfs init` pins: by default before Kubo 0.20, since then with `--empty-repo=false`. A
/// repository keeps them through upgrades, so these are all editions since go-ipfs 0.4.0, newest first.
const INIT_DOCS: [&str; 4] = [
    "QmQPeNsJPyVWPFDVHb77w8G42Fvo15z4bG2X8D2GhfbSXc",
    "QmS4ustL54uo8FzR9455qaxZwuMiUhyvMcX9Ba8nUH4uVv",
    "QmVLDAhCY3X9P2uRudKAryuQFPM5zqA3Yij1dY8FpGbL7T",
    "QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG",
];

/// Returns whether `ipfs init` pins `cid` by itself. Such a pin is nobody's data.
pub fn is_pinned_by_ipfs_init(cid: &Cid) -> bool {
    crate::with_cid_text(cid, |text| text == KUBO_INITIAL_PIN || INIT_DOCS.contains(&text))
}

/// Returns whether this record of the key `self` is the one that `ipfs init` publishes before Kubo 0.43. Kubo renews it
/// for ever, and raises the number only when the path changes. `sequence` is `None` if the daemon does not tell it.
pub fn is_published_by_ipfs_init(path: &str, sequence: Option<u64>) -> bool {
    path.strip_prefix("/ipfs/") == Some(KUBO_INITIAL_PIN) && sequence.unwrap_or(0) == 0
}

/// A kind of state that can be lost with one peer.
///
/// Every procedure that gives a verdict, copies state or deletes it goes through [`StateKind::ALL`], and matches without a
/// wildcard. So a new kind does not compile until each procedure carries it along, refuses, or names it as left behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StateKind {
    /// Pins, and the copies that are allocated to the peer.
    Pins,
    /// Copies that the peer keeps although their pins have moved or were replaced.
    SurplusCopies,
    /// Acknowledged changes that no other peer has stored.
    UnsentChanges,
    /// Uploaded blocks whose pin is yet to come.
    UnpinnedUploads,
    /// MFS roots of the embedded node, which get their copies only after a change is acknowledged.
    MfsRoots,
    /// Tokens, tenants, claims, and names with their private keys.
    GuardedTables,
    /// The MFS of the peer's Kubo.
    KuboMfs,
    /// The IPNS keys of the peer's Kubo.
    KuboKeys,
}

impl StateKind {
    /// All kinds. State only ever turns into an earlier kind, as an upload into a change and that into a pin.
    pub const ALL: [Self; 8] = [
        Self::Pins,
        Self::SurplusCopies,
        Self::UnsentChanges,
        Self::UnpinnedUploads,
        Self::MfsRoots,
        Self::GuardedTables,
        Self::KuboMfs,
        Self::KuboKeys,
    ];
}

/// What a Kubo holds besides pins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KuboState {
    /// The root of its MFS, unless that is empty.
    pub mfs_root: Option<String>,
    /// The names of its IPNS keys, by their peer IDs. Every Kubo has `self`, which counts only while a user's record for it is valid.
    pub keys: BTreeMap<String, String>,
}

impl KuboState {
    /// Lists the names of the first keys, for a message.
    pub fn key_names(&self) -> String {
        const NAMED: usize = 10;
        let names = self.keys.values().take(NAMED).map(|name| format!("{name:?}"));
        let more = (self.keys.len() > NAMED).then(|| format!("and {} more", self.keys.len() - NAMED));
        Vec::from_iter(names.chain(more)).join(", ")
    }
}
