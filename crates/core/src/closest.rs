//! Picks the peer responsible for removing an expired pin
//! (reference/behaviour.md#expiry, internals/wire-protocol.md#duties-of-a-trusted-peer).

use blake2::{Blake2b, Digest, digest::consts::U32};
use cid::Cid;
use libp2p_identity::PeerId;

/// Precomputed peer ID hashes, for finding the peers that are closer to a CID than this peer by XOR distance.
#[derive(Debug, Clone)]
pub struct Closeness {
    me: [u8; 32],
    others: Vec<(PeerId, [u8; 32])>,
}

impl Closeness {
    /// Hashes the IDs of this peer (`me`) and of `peers`, which may include `me`.
    pub fn new(me: &PeerId, peers: &[PeerId]) -> Self {
        let others = peers.iter().map(|peer| (*peer, hash(&peer.to_bytes()))).collect();
        Self { me: hash(&me.to_bytes()), others }
    }

    /// Returns the peers that are closer to `cid` than this peer. They get the first chance to remove the pin.
    ///
    /// The distance is a big-endian number: the XOR of the BLAKE2b-256 hashes of the binary CID and the binary peer ID.
    pub fn closer<'a>(&'a self, cid: &Cid) -> impl Iterator<Item = &'a PeerId> + use<'a> {
        let cid = hash(&cid.to_bytes());
        let mine = distance(&cid, &self.me);
        self.others.iter().filter(move |(_, hash)| distance(&cid, hash) < mine).map(|(peer, _)| peer)
    }
}

fn distance(cid: &[u8; 32], peer: &[u8; 32]) -> [u8; 32] {
    std::array::from_fn(|i| cid[i] ^ peer[i])
}

fn hash(bytes: &[u8]) -> [u8; 32] {
    Blake2b::<U32>::digest(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const C1: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
    const A: &str = "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5";
    const B: &str = "12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq";

    #[test]
    fn the_worked_example_of_the_reference() {
        let cid = hash(&Cid::try_from(C1).unwrap().to_bytes());
        assert_eq!(hex::encode(cid), "9403d421697ea165f6f809db78f7fdbdcc48639e0ad5af59d19cd58b027e1202");
        let to = |peer: &str| distance(&cid, &hash(&peer.parse::<PeerId>().unwrap().to_bytes()));
        assert_eq!(hex::encode(&to(A)[..4]), "f9b780f1");
        assert_eq!(hex::encode(&to(B)[..4]), "3d913e49");
    }

    #[test]
    fn each_peer_lists_the_ones_closer_than_itself() {
        let cid = Cid::try_from(C1).unwrap();
        let a = A.parse().unwrap();
        let b = B.parse().unwrap();
        let closer = |me: &PeerId, peers: &[PeerId]| -> Vec<PeerId> {
            Closeness::new(me, peers).closer(&cid).copied().collect()
        };
        assert_eq!(closer(&b, &[a, b]), []);
        assert_eq!(closer(&a, &[a, b]), [b]);
        assert_eq!(closer(&a, &[b]), [b]);
        // A peer at the same distance does not count as closer.
        assert_eq!(closer(&a, &[a, a]), []);
        assert_eq!(closer(&a, &[]), []);
        let many: Vec<PeerId> = (0..50).map(|_| PeerId::random()).collect();
        let mut places: Vec<usize> = many.iter().map(|me| closer(me, &many).len()).collect();
        places.sort_unstable();
        assert_eq!(places, (0..50).collect::<Vec<_>>());
    }
}
