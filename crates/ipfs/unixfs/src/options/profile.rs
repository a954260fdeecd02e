//! Import profiles: named presets for the options that affect CIDs.

use super::{AddFlags, SizeEstimate};

/// A standard set of import options (IPIP-499), which yields the same CIDs in every implementation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// `unixfs-v0-2015`: Kubo's legacy defaults, with CIDv0.
    UnixfsV0_2015,
    /// `unixfs-v1-2025`: recommended for new content.
    UnixfsV1_2025,
}

impl Profile {
    /// Finds a profile by Kubo's name for it.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "unixfs-v0-2015" | "legacy-cid-v0" => Some(Self::UnixfsV0_2015),
            "unixfs-v1-2025" => Some(Self::UnixfsV1_2025),
            _ => None,
        }
    }

    /// Returns the equivalent `ipfs add` flags, which the caller can then override individually.
    pub fn flags(self) -> AddFlags {
        let (version, chunker, links, estimate) = match self {
            Self::UnixfsV0_2015 => (0, "size-262144", 174, SizeEstimate::Links),
            Self::UnixfsV1_2025 => (1, "size-1048576", 1024, SizeEstimate::Block),
        };
        AddFlags {
            cid_version: Some(version),
            raw_leaves: Some(version == 1),
            chunker: Some(chunker.to_owned()),
            hash: Some("sha2-256".to_owned()),
            max_file_links: Some(links),
            size_estimate: estimate,
            ..AddFlags::default()
        }
    }
}
