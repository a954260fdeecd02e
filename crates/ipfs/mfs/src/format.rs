//! How a node gets its CID.

use cluster_unixfs::{
    HashFunction, LongCid,
    cid_format::{self, DAG_PB},
};

/// A version of CIDs, with a hash function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    /// With sha2-256. Raw blocks get version 1 all the same.
    #[default]
    Version0,
    /// With this function.
    Version1(HashFunction),
}

impl Format {
    pub(crate) fn of(cid: &LongCid) -> Self {
        match u64::from(cid.version()) {
            0 => Self::Version0,
            _ => Self::Version1(HashFunction::from_code(cid.hash().code()).unwrap_or(HashFunction::SHA2_256)),
        }
    }

    pub(crate) fn cid(self, codec: u64, block: &[u8]) -> LongCid {
        let with = |hash| cid_format::of_block(codec, hash, None, block);
        let usual = || with(HashFunction::SHA2_256).unwrap_or_default();
        match self {
            // A block may have outgrown its identity CID.
            Self::Version1(hash) => with(hash).unwrap_or_else(usual),
            Self::Version0 if codec == DAG_PB => LongCid::new_v0(*usual().hash()).unwrap_or_default(),
            Self::Version0 => usual(),
        }
    }
}
