//! The wire format of IPFS repository statistics (Go's `IPFSRepoStat`) and garbage collection results (`RepoGC`, which
//! contains one `IPFSRepoGC` per block).

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, Number, Raw, decode},
    encoder::Encoder,
};
use cluster_core::ports::{
    cluster_api::RepoGc,
    ipfs_connector::{GcItem, RepoStat},
};
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct StatFields {
    r: Number,
    s: Number,
}

impl Wire for RepoStat {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            fields.uint("r", self.repo_size);
            fields.value("s").uint(self.storage_max);
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let StatFields { r, s } = decode(value)?;
        Ok(Self { repo_size: r.unsigned(), storage_max: s.unsigned() })
    }
}

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct GcFields<'a> {
    #[serde(borrow)]
    p: Raw<'a>,
    pn: Raw<'a>,
    k: Option<Vec<Option<ItemFields<'a>>>>,
    e: Raw<'a>,
}

/// The CID of a removed block, or an error.
#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct ItemFields<'a> {
    #[serde(borrow)]
    k: Raw<'a>,
    e: Raw<'a>,
}

impl Wire for RepoGc {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            fields.peer("p", Some(&self.peer));
            fields.text("pn", &self.peername);
            let keys = fields.value("k");
            keys.array(self.keys.len());
            for item in &self.keys {
                keys.structure(|fields| match item {
                    GcItem::Removed(cid) => fields.cid("k", Some(cid)),
                    GcItem::Error(error) => fields.text("e", error),
                });
            }
            fields.text("e", &self.error);
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let GcFields { p, pn, k, e } = decode(value)?;
        let mut keys = Vec::new();
        for item in k.into_iter().flatten().flatten() {
            let cid = item.k.optional_cid()?;
            let error = item.e.text();
            keys.extend(if error.is_empty() { cid.map(GcItem::Removed) } else { Some(GcItem::Error(error)) });
        }
        Ok(Self { peer: p.peer()?, peername: pn.text(), keys, error: e.text() })
    }
}
