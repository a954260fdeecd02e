//! The blocks that no pin, file or name of Kubo keeps. To some programs they are all their data, to others a cache.

use super::{AdoptError, Adoption, Holdings, folder::Last, pins::step};
use crate::left_behind::unpinned_blocks;
use cluster_core::pin::PinMode;
use cluster_kubo::NamedPin;
use cluster_unixfs::{
    Block, HashFunction, LongCid,
    cid_format::{self, DAG_CBOR, DAG_JSON},
    value::Value,
};
use serde_json::json;

const NAME: &str = "unpinned blocks of Kubo";

/// The most links of one list, which must fit into a block.
const MAX_LINKS: usize = 8192;

/// A list ends at one hash in 2,048, so that a few new blocks change only a few lists.
fn ends_list(cid: &[u8]) -> bool {
    matches!(cid, [.., ..8, 0])
}

/// Kubo does not store the codec of a block, so its roots cannot be told. The node too finds a block by its hash alone.
fn list_of(cids: &[Vec<u8>]) -> Option<Block> {
    let link = |cid: &Vec<u8>| Some(json!({"/": LongCid::try_from(&cid[..]).ok()?.to_string()}));
    let links = serde_json::to_vec(&cids.iter().map(link).collect::<Option<Vec<_>>>()?).ok()?;
    let data = Value::decode(DAG_JSON, &links).ok()?.encode(DAG_CBOR).ok()?;
    Some(Block {
        cid: cid_format::of_block(DAG_CBOR, HashFunction::SHA2_256, None, &data)?,
        data: data.into(),
    })
}

impl Adoption<'_> {
    /// Pins them if the user has asked for that, now or in an earlier run. Returns what is left behind.
    pub(super) async fn adopt_unpinned(
        &self,
        held: &Holdings,
        id: &str,
    ) -> Result<Option<String>, AdoptError> {
        let unpinned = self.find_unpinned(held).await?;
        let mut pins = Vec::new();
        let mut left = Vec::new();
        for cids in unpinned.split_inclusive(|cid| ends_list(cid)).flat_map(|cids| cids.chunks(MAX_LINKS)) {
            let with_pin = |list: Block| {
                (
                    NamedPin { cid: list.cid.to_string(), name: NAME.to_owned(), mode: PinMode::Recursive },
                    list,
                )
            };
            match list_of(cids).map(with_pin) {
                Some((pin, list)) if self.options.keep_unpinned || self.journal.has(&step(&pin)) => {
                    self.copier.made.borrow_mut().insert(list.cid, list);
                    pins.push(pin);
                }
                _ => left.extend_from_slice(cids),
            }
        }
        if !pins.is_empty() {
            cluster_runtime::say!(
                "{} unpinned blocks go into {} pins named {NAME:?}.",
                unpinned.len() - left.len(),
                pins.len()
            );
            self.adopt_pins(&pins, id).await?;
        }
        Ok(unpinned_blocks(self.kubo, &left)
            .await
            .map(|what| format!("{what}. To keep them, add --keep-unpinned")))
    }

    /// Returns their CIDs in order, as bytes, which take a quarter of the memory.
    async fn find_unpinned(&self, held: &Holdings) -> Result<Vec<Vec<u8>>, AdoptError> {
        let mut roots = Vec::from_iter(held.pins.iter().map(|pin| (pin.cid.clone(), pin.mode)));
        roots.extend(held.files.clone().map(|root| (root, PinMode::Recursive)));
        for key in &held.keys {
            if let Last::Record { path, .. } = &key.last
                && path.starts_with("/ipfs/")
            {
                roots.extend(self.kubo.resolve_offline(path).await?.map(|root| (root, PinMode::Recursive)));
            }
        }
        // What the cluster had already was not read in this run.
        for (text, mode) in roots {
            let Some(root) = cid_format::parse(&text) else { continue };
            self.copier.mark(&root);
            if mode == PinMode::Recursive && !self.copier.has_walked(&root) {
                self.kubo.each_block(Some(&text), |cid| self.copier.mark(&cid)).await?;
            }
        }
        let mut unpinned = Vec::new();
        let is_unpinned = |cid: &LongCid| !self.copier.is_marked(cid) && cid_format::built_in(cid).is_none();
        self.kubo.each_block(None, |cid| unpinned.extend(is_unpinned(&cid).then(|| cid.to_bytes()))).await?;
        unpinned.sort_unstable();
        Ok(unpinned)
    }
}
