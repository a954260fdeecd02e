//! The pins that a sharded root consists of.

use super::Record;
use crate::{Cid, PeerId, Pin, PinOptions, claims::Claim};

/// The name of the claim that keeps a root whole until its shards have their copies.
const WHOLE_FORM: &str = "whole";

/// What a [`Part`] holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartKind {
    /// The list of the shards.
    Manifest,
    /// The blocks that connect other shards.
    Interior,
    /// Whole subtrees.
    Data,
}

impl PartKind {
    /// Returns the name in claims and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Manifest => "manifest",
            Self::Interior => "interior",
            Self::Data => "data",
        }
    }
}

/// A shard, or a manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    /// What it holds.
    pub kind: PartKind,
    /// The CID of its pin.
    pub cid: Cid,
    /// Its bytes.
    pub size: u64,
}

impl Part {
    /// Reads a claim of a record; `None` for that on the whole form.
    pub fn of(claim: &Claim) -> Option<Self> {
        let named = [PartKind::Manifest, PartKind::Interior].into_iter();
        let kind = { named }.find(|kind| kind.name() == claim.pin.options.name).unwrap_or(PartKind::Data);
        (claim.pin.options.name != WHOLE_FORM).then(|| Self {
            kind,
            cid: claim.pin.cid,
            size: claim.charged(),
        })
    }

    /// Makes the claim of `record`, which prefers these `holders`. The expiry stays on the record, so that one write extends it.
    pub fn claim(&self, record: &Record, holders: Vec<PeerId>) -> Claim {
        let PinOptions { replication, origins, .. } = record.options.clone();
        let mut options =
            PinOptions { replication, origins, name: self.kind.name().to_owned(), ..Default::default() };
        options.set_policy(record.options.policy());
        let pin = Pin {
            options,
            allocations: holders,
            named: record.options.user_allocations.clone(),
            ..Pin::new(self.cid)
        };
        Claim { size: Some(self.size), ..Claim::new(record.owner(), pin) }
    }
}

impl Record {
    /// Makes the claim that takes the place of the operator's `whole` pin. It has no expiry, so only that of the record counts.
    pub fn claim_on_whole_form(&self, whole: &Pin) -> Claim {
        let PinOptions { replication, origins, .. } = whole.options.clone();
        let mut options =
            PinOptions { replication, origins, name: WHOLE_FORM.to_owned(), ..Default::default() };
        options.set_policy(whole.options.policy());
        let pin = Pin {
            options,
            allocations: whole.allocations.clone(),
            named: self.options.user_allocations.clone(),
            depth: whole.depth,
            ..Pin::new(whole.cid)
        };
        // A claim without a size would end if its content could not be fetched.
        Claim { size: Some(0), ..Claim::new(self.owner(), pin) }
    }
}
