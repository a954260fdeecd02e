//! Why a claim exists.

use super::Label;
use crate::{Cid, PeerId};
use std::fmt;

/// What has made a claim. Only that ends it, apart from the operator's force.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// A user has pinned or uploaded the content.
    Request,
    /// It is a version of this published name.
    Name(Label),
    /// It is a version of this followed name.
    Followed(Label),
    /// It is a root of the MFS on this peer.
    Mfs(PeerId),
    /// A user has replaced its pin by this CID, which is not complete yet. The user does not see this claim.
    Replaced(Cid),
}

impl Source {
    /// Returns the source of the versions of a published or followed name.
    pub fn of_name(label: Label) -> Self {
        if label.as_str().starts_with("/ipns/") { Self::Followed(label) } else { Self::Name(label) }
    }

    /// Returns the label, if this is a published or followed name.
    pub fn label(&self) -> Option<&Label> {
        match self {
            Self::Name(label) | Self::Followed(label) => Some(label),
            Self::Request | Self::Mfs(_) | Self::Replaced(_) => None,
        }
    }

    pub(super) fn read(stored: &[u8]) -> Self {
        let Some(label) = Label::read(stored) else { return Self::Request };
        let after = |prefix| label.as_str().strip_prefix(prefix);
        let mfs = after("/files/").and_then(|peer| peer.parse().ok()).map(Self::Mfs);
        let replaced = after("/replaced/").and_then(|cid| cid.parse().ok()).map(Self::Replaced);
        mfs.or(replaced).unwrap_or_else(|| Self::of_name(label))
    }
}

/// The stored form, which is also the default name of the pin.
impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request => Ok(()),
            Self::Name(label) | Self::Followed(label) => label.fmt(f),
            Self::Mfs(peer) => write!(f, "/files/{peer}"),
            Self::Replaced(by) => write!(f, "/replaced/{by}"),
        }
    }
}
