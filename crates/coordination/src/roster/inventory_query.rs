//! The queries to a peer's inventory, and their answers.

use cluster_core::{
    Cid, Pin, PinDepth, PinKey,
    ports::ipfs_connector::{IpfsPin, IpfsPinStatus},
};
use serde::{Deserialize, Serialize};

/// A question that only a trusted peer may ask. Work that takes long is answered with `null` until it is done.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InventoryQuery {
    /// Tells that a removal runs, or has ended. Unless it ends, the peer counts as departing for 10 min.
    Removal {
        /// A random number for this removal.
        number: u64,
        /// The ID of the peer that is being removed; `None` at the end.
        peer: Option<String>,
    },
    /// Has all acknowledged changes put into blocks. Answered with whether they are.
    SendAll,
    /// The same, and waits for the blocks that are being fetched. Then the heads cover all that the peer has merged so far.
    Settle,
    /// Answered with what the IPFS daemon has of each.
    Held(Vec<Root>),
    /// Answered with the complete surplus copies among these, or among all.
    Surplus(Option<Vec<Root>>),
    /// Answered with whether one of these blocks can be read, or is hidden by a denylist.
    Intact(Vec<String>),
    /// Answered with how much of each the IPFS daemon has, pinned or not: `whole`, `partial`, `gone` or `unknown`.
    Presence(Vec<Root>),
    /// Answered with the bytes that a copy of each would add, or `null` if that is not known to be less than its size.
    NewBytes(Vec<Root>),
    /// Answered with the bytes that only each of these pins needs, or `null` if that is not known.
    UnsharedBytes(Vec<Root>),
    /// Answered with the sizes of its pins, by their holders and policies.
    Sizes,
    /// Answered with the uploads that have no pin yet.
    Uploads,
    /// Answered with the state that the pinset does not show.
    LocalState,
    /// Hurries the copies of changes of file systems, each given by its owner and number. Answered with how far each is.
    CopyChanges(Vec<(String, u64)>),
    /// Answered with the backups that the peer's state descends from.
    Ancestry,
    /// Tells that a backup was taken. The peer catches up, and then adds it to its own ancestry.
    BackupTaken,
    /// Answered with the daemon's pins that are not in the pinset.
    Strays,
    /// Answered with whether the IPFS daemon with this ID has served a holder that is not connected now.
    HadOtherPeer(String),
    /// Answered with the writers that have had the state of its store, each with the ID of its IPFS daemon.
    Companions,
    /// Has the peer fetch and keep all blocks of a pin that any peer has. Answered with the others.
    Salvage(Root),
    /// Has the peer read its copies, because another cannot fetch them.
    Verify(Vec<Root>),
    /// Answered with whether the peer has found each copy intact within so many milliseconds. It begins to read the others.
    Read(Vec<(Root, u64)>),
}

/// The root of a pin. In JSON it is `["<CID>", <whether the pin is direct>]`.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(try_from = "(String, bool)", into = "(String, bool)")]
pub struct Root {
    pub(crate) cid: Cid,
    is_direct: bool,
}

impl Root {
    pub(crate) fn of(pin: &Pin) -> Self {
        Self { cid: pin.cid, is_direct: pin.depth == PinDepth::DIRECT }
    }

    pub(crate) fn key(&self) -> PinKey {
        PinKey::from_cid(&self.cid)
    }

    pub(crate) fn depth(&self) -> PinDepth {
        if self.is_direct { PinDepth::DIRECT } else { PinDepth::RECURSIVE }
    }

    pub(crate) fn on_daemon(&self) -> IpfsPin {
        IpfsPin { cid: self.cid, status: IpfsPinStatus::of(self.depth()) }
    }
}

impl From<&IpfsPin> for Root {
    fn from(pin: &IpfsPin) -> Self {
        Self { cid: pin.cid, is_direct: pin.status == IpfsPinStatus::Direct }
    }
}

impl From<Root> for (String, bool) {
    fn from(root: Root) -> Self {
        (root.cid.to_string(), root.is_direct)
    }
}

impl TryFrom<(String, bool)> for Root {
    type Error = cid::Error;

    fn try_from((cid, is_direct): (String, bool)) -> Result<Self, Self::Error> {
        Ok(Self { cid: cid.parse()?, is_direct })
    }
}

/// What an IPFS daemon has of a pin.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Held {
    Nothing,
    /// A damaged or unfinished copy, or blocks that are not pinned.
    Part,
    Whole,
}

/// The uploads whose pin may be yet to come.
#[derive(Serialize, Deserialize)]
pub(crate) struct Uploads {
    /// Whether one is arriving, or has just arrived.
    pub(crate) has_new: bool,
    pub(crate) has_old: bool,
}

/// The pins of an IPFS daemon that are not in the pinset.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Strays {
    pub(crate) count: u64,
    /// The first of them.
    pub(crate) roots: Vec<Root>,
    /// When the last of the daemon's other pins entered its state, in milliseconds since 1970 by the peer's clock. Until
    /// then, it may have been a stray. 0.6.0 does not say.
    pub(crate) last_change: Option<u64>,
}

/// The sizes of the pins that a peer has.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Sizes {
    pub(crate) groups: Vec<SizeOfGroup>,
    /// The size of its repository some time ago, and that time in seconds.
    pub(crate) earlier: Option<(u64, u64)>,
}

/// The pins that have the same holders and policies.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SizeOfGroup {
    /// Their IDs, sorted; none for the pins on every peer.
    pub(crate) holders: Vec<String>,
    pub(crate) policy: String,
    /// The bytes of their blocks, without those that an earlier group has.
    pub(crate) bytes: u64,
    /// The bytes of those.
    pub(crate) shared_bytes: u64,
}
