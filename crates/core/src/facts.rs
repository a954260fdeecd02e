//! The facts of a cluster that are no pins: who drains, who is retired, who is trusted, which tokens exist, and what the
//! planner is to do (reference/copies.md#facts-of-the-cluster).

use crate::{
    PeerId, UnixMillis,
    access::Grant,
    pinset::{RowReader, RowWriter, Staged},
    ports::datastore::{Datastore, Durability, Snapshot, StoreError, Tree},
};
use crdts::{CvRDT, LWWReg};
use libp2p_identity::{Keypair, PublicKey, SigningError};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

const VERSION: u8 = 1;

/// Key of the row with all facts. It is in the tree `Requests`, because Raft's snapshots include that.
pub const KEY: &[u8] = b"facts";

/// Something that is so or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fact {
    /// The peer's pins are to move to other peers.
    Drains(PeerId),
    /// The peer is a learner of Raft only because it drains.
    VoteSuspended(PeerId),
    /// The peer was removed with `peers rm --forget`. Nobody trusts it, whatever else says so.
    Retired(PeerId),
    /// The peer is a follower although it is trusted, so nobody waits for its changes.
    Follows(PeerId),
    /// The planner is to change nothing.
    Paused,
    /// The planner is to even out the fill of the peers.
    Rebalancing,
    /// The peer is trusted, even if `trusted_peers` does not name it.
    Trusted(PeerId),
    /// In `trusted_peers`, `*` stands only for the peers that are [`Fact::Trusted`].
    OnlyListedTrusted,
}

const DRAINS: &str = "drains/";
const RETIRED: &str = "retired/";
const TRUSTED: &str = "trusted/";
const TOKEN: &str = "token/";

impl Fact {
    fn name(self) -> String {
        match self {
            Self::Drains(peer) => format!("{DRAINS}{peer}"),
            Self::VoteSuspended(peer) => format!("vote-suspended/{peer}"),
            Self::Retired(peer) => format!("{RETIRED}{peer}"),
            Self::Follows(peer) => format!("follows/{peer}"),
            Self::Paused => "paused".to_owned(),
            Self::Rebalancing => "rebalancing".to_owned(),
            Self::Trusted(peer) => format!("{TRUSTED}{peer}"),
            Self::OnlyListedTrusted => "only-listed-trusted".to_owned(),
        }
    }
}

fn pass_name(hash: [u8; 32]) -> String {
    format!("pass/{}", data_encoding::HEXLOWER.encode(&hash[..16]))
}

fn vouched_text(name: &str) -> Vec<u8> {
    format!("ipfs-cluster-rs voucher: {name}").into_bytes()
}

/// Returns the key and the signature of a voucher.
fn read_voucher(value: &[u8]) -> Option<(PublicKey, &[u8])> {
    let mut row = RowReader::new(value, VERSION)?;
    Some((PublicKey::try_decode_protobuf(row.bytes()?).ok()?, row.bytes()?))
}

/// A name in the map of facts, and its new value.
#[derive(Debug, Clone)]
pub struct Write(String, Vec<u8>);

impl Write {
    /// Makes `fact` so or not.
    pub fn fact(fact: Fact, is_so: bool) -> Self {
        Self(fact.name(), Vec::from_iter(is_so.then_some(1)))
    }

    /// Makes `peer` trusted, with a *voucher*: a signature that proves this to a peer that has missed the write.
    ///
    /// # Errors
    /// When the key cannot sign.
    pub fn vouch(peer: PeerId, by: &Keypair) -> Result<Self, SigningError> {
        let name = Fact::Trusted(peer).name();
        let voucher = RowWriter::new(VERSION).bytes(&by.public().encode_protobuf());
        Ok(Self(name.clone(), voucher.bytes(&by.sign(&vouched_text(&name))?).finish()))
    }

    /// Stores a token, or revokes it.
    pub fn token(name: &str, grant: Option<&Grant>) -> Self {
        Self(format!("{TOKEN}{name}"), grant.map(Grant::encode).unwrap_or_default())
    }

    /// Stores the hash of an invitation's pass, and when it stops working.
    pub fn pass(hash: [u8; 32], end: UnixMillis) -> Self {
        Self(pass_name(hash), end.0.to_be_bytes().to_vec())
    }
}

/// A value, which is empty if the fact is not so. Of two writes, that with the greater time and author wins.
type Register = LWWReg<Vec<u8>, (u64, PeerId)>;

/// A map of facts by name. Merging is commutative and idempotent. Names that this release does not know are passed on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts(BTreeMap<String, Register>);

impl Facts {
    /// Returns whether `fact` is so.
    pub fn holds(&self, fact: Fact) -> bool {
        self.0.get(&fact.name()).is_some_and(|register| !register.val.is_empty())
    }

    /// Lists the peers that drain or are retired.
    pub fn leaving(&self) -> Vec<PeerId> {
        self.below(DRAINS).chain(self.below(RETIRED)).filter_map(|(peer, _)| peer.parse().ok()).collect()
    }

    /// Lists the peers that are or once were [`Fact::Retired`], each with whether it is now.
    pub fn retirements(&self) -> impl Iterator<Item = (PeerId, bool)> {
        self.0.iter().filter_map(|(name, register)| {
            Some((name.strip_prefix(RETIRED)?.parse().ok()?, !register.val.is_empty()))
        })
    }

    /// Lists the peers that `author` has made trusted without a voucher, as earlier releases did.
    pub fn unvouched_by(&self, author: &PeerId) -> Vec<PeerId> {
        let bare = self.0.iter().filter(|(_, register)| register.val == [1] && register.marker.1 == *author);
        bare.filter_map(|(name, _)| name.strip_prefix(TRUSTED)?.parse().ok()).collect()
    }

    /// Returns the vouchers that are signed by a peer that `is_trusted`, for peers that pass `is_wanted`. They count whoever
    /// has sent them. A forged one ends the search, so that a stranger can cost only one check of a signature.
    #[must_use]
    pub fn vouchers(
        &self,
        is_trusted: impl Fn(&PeerId) -> bool,
        is_wanted: impl Fn(&PeerId) -> bool,
    ) -> Self {
        let signed = self.0.iter().filter_map(|(name, register)| {
            name.strip_prefix(TRUSTED)?.parse().ok().filter(&is_wanted)?;
            let (key, signature) = read_voucher(&register.val)?;
            is_trusted(&key.to_peer_id())
                .then(|| (name, register, key.verify(&vouched_text(name), signature)))
        });
        let genuine = signed.take_while(|(.., is_genuine)| *is_genuine);
        Self(genuine.map(|(name, register, _)| (name.clone(), register.clone())).collect())
    }

    /// Lists the peers that are [`Fact::Trusted`] and not retired.
    pub fn trusted(&self) -> impl Iterator<Item = PeerId> {
        let peers = self.below(TRUSTED).filter_map(|(peer, _)| peer.parse().ok());
        peers.filter(|peer| !self.holds(Fact::Retired(*peer)))
    }

    /// Lists the tokens that are not revoked, with their names.
    pub fn tokens(&self) -> impl Iterator<Item = (&str, Grant)> {
        self.below(TOKEN).filter_map(|(name, value)| Some((name, Grant::decode(value)?)))
    }

    /// Returns when the pass with this hash stops working; `None` if it is unknown.
    pub fn pass_ends(&self, hash: [u8; 32]) -> Option<UnixMillis> {
        Some(UnixMillis(u64::from_be_bytes(self.0.get(&pass_name(hash))?.val[..].try_into().ok()?)))
    }

    fn below(&self, prefix: &'static str) -> impl Iterator<Item = (&str, &[u8])> {
        let all = self.0.iter().filter(|(_, register)| !register.val.is_empty());
        all.filter_map(move |(name, register)| Some((name.strip_prefix(prefix)?, &register.val[..])))
    }

    /// Returns the change that makes `fact` so or not.
    #[must_use]
    pub fn change(&self, fact: Fact, is_so: bool, author: PeerId, now: UnixMillis) -> Self {
        self.changes(vec![Write::fact(fact, is_so)], author, now)
    }

    /// Returns the change that carries out `writes`. It wins over all that is in this map, whatever the clocks say.
    #[must_use]
    pub fn changes(&self, writes: Vec<Write>, author: PeerId, now: UnixMillis) -> Self {
        let entry = |Write(name, val)| {
            let after = self.0.get(&name).map_or(0, |register| register.marker.0.saturating_add(1));
            (name, LWWReg { val, marker: (after.max(now.0), author) })
        };
        Self(writes.into_iter().map(entry).collect())
    }

    /// Takes over the newer writes of `other`.
    pub fn merge(&mut self, other: Self) {
        for (name, register) in other.0 {
            self.0.entry(name).or_insert_with(|| register.clone()).merge(register.clone());
        }
    }

    /// Returns whether merging `other` would change nothing.
    pub fn includes(&self, other: &Self) -> bool {
        other.0.iter().all(|(name, theirs)| self.0.get(name).is_some_and(|ours| ours.marker >= theirs.marker))
    }

    /// Returns a number by which two peers can tell whether their facts differ.
    pub fn digest(&self) -> u32 {
        u32::from_be_bytes(Sha256::digest(self.encode()).first_chunk().copied().unwrap_or_default())
    }

    /// Encodes the facts, for the store and for other peers.
    pub fn encode(&self) -> Vec<u8> {
        let write = |row: RowWriter, (name, LWWReg { val, marker }): (&String, &Register)| {
            row.bytes(name.as_bytes()).bytes(val).int(marker.0).bytes(&marker.1.to_bytes())
        };
        self.0.iter().fold(RowWriter::new(VERSION), write).finish()
    }

    /// Decodes facts; `None` if they are malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (mut row, mut facts) = (RowReader::new(bytes, VERSION)?, BTreeMap::new());
        while !row.is_empty() {
            let (name, val) = (std::str::from_utf8(row.bytes()?).ok()?, row.bytes()?.to_vec());
            let marker = (row.int()?, PeerId::from_bytes(row.bytes()?).ok()?);
            facts.insert(name.to_owned(), LWWReg { val, marker });
        }
        Some(Self(facts))
    }

    /// Reads the stored facts.
    ///
    /// # Errors
    /// When the store fails.
    pub fn load(view: &dyn Snapshot) -> Result<Self, StoreError> {
        Ok(view.get(Tree::Requests, KEY)?.and_then(|row| Self::decode(&row)).unwrap_or_default())
    }

    /// Merges these facts into the stored ones.
    ///
    /// # Errors
    /// When the store fails.
    pub fn stage(mut self, staged: &mut Staged) -> Result<(), StoreError> {
        self.merge(staged.get(Tree::Requests, KEY)?.and_then(|row| Self::decode(&row)).unwrap_or_default());
        staged.put(Tree::Requests, KEY.to_vec(), self.encode());
        Ok(())
    }

    /// Merges these facts into those of a store to which nothing else writes.
    ///
    /// # Errors
    /// When the store fails.
    pub fn store(self, store: &dyn Datastore) -> Result<(), StoreError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let mut staged = Staged::new(store.snapshot()?);
        self.stage(&mut staged)?;
        store.commit(staged.take(), Durability::Flushed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_write_wins_in_any_order_though_its_clock_is_behind() {
        let [ahead, behind, drained] = [(); 3].map(|()| PeerId::random());
        let drain = Facts::default().change(Fact::Drains(drained), true, ahead, UnixMillis(9000));
        let undrain = drain.change(Fact::Drains(drained), false, behind, UnixMillis(1));
        let pause = Facts::default().change(Fact::Paused, true, behind, UnixMillis(1));
        assert_eq!(drain.leaving(), [drained]);
        let merged = [[&drain, &undrain, &pause], [&pause, &undrain, &drain]].map(|writes| {
            let mut facts = Facts::default();
            writes.iter().for_each(|write| facts.merge(Facts::decode(&write.encode()).unwrap()));
            facts
        });
        assert_eq!(merged[0], merged[1]);
        assert!(merged[0].holds(Fact::Paused) && merged[0].leaving().is_empty());
        assert!(merged[0].includes(&drain) && !drain.includes(&undrain));
        assert_ne!(drain.digest(), undrain.digest());
    }

    #[test]
    fn a_voucher_counts_only_for_its_peer_and_from_a_trusted_signer() {
        let (inviter, [invited, other]) = (Keypair::generate_ed25519(), [(); 2].map(|()| PeerId::random()));
        let (signer, voucher) = (inviter.public().to_peer_id(), Write::vouch(invited, &inviter).unwrap());
        let copied = Write(Fact::Trusted(other).name(), voucher.1.clone());
        let proven = |write, trusted: PeerId| {
            let facts = Facts::default().changes(vec![write], signer, UnixMillis(1));
            Vec::from_iter(facts.vouchers(|peer| *peer == trusted, |_| true).trusted())
        };
        assert_eq!(proven(voucher.clone(), signer), [invited]);
        assert_eq!(proven(voucher, other), []);
        assert_eq!(proven(copied, signer), []);
        assert_eq!(proven(Write::fact(Fact::Trusted(invited), true), signer), []);
    }
}
