//! What the tables say about who is trusted (reference/trust.md#who-is-trusted).

use super::{Collaborative, OnlyListedTrusted, Retired, Row, Rows, Spec, Table, Trusted, rows::name_of};
use crate::{
    ClusterSecret, PeerId,
    pinset::{RowReader, RowWriter},
    secret::SecretKind,
};
use libp2p_identity::{Keypair, PublicKey};

const VERSION: u8 = 1;

/// Releases up to 0.5.0 read this as a voucher without a signature.
const OF_OPENING: [u8; 2] = [VERSION, 0];

/// The signature of the peer that made another one trusted. It proves this to a peer that has missed the write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voucher(Vec<u8>);

impl Voucher {
    /// Vouches for `peer`. If the key cannot sign, the voucher is bare, as those of 0.3.0 are.
    pub fn new(peer: &PeerId, by: &Keypair) -> Self {
        let row = RowWriter::new(VERSION);
        Self(match by.sign(&signed_text(peer)) {
            Ok(signature) => row.bytes(&by.public().encode_protobuf()).bytes(&signature).finish(),
            Err(_) => row.finish(),
        })
    }

    /// Marks a peer that is a writer when the cluster is restricted. It has no signature, so its peer cannot pass it off as an
    /// invitation.
    pub fn of_opening() -> Self {
        Self(OF_OPENING.to_vec())
    }

    /// Returns whether it counts only where `trusted_peers` is `*`.
    pub fn is_of_opening(&self) -> bool {
        self.0 == OF_OPENING
    }

    /// Returns whether it is an invitation that lacks its signature.
    pub fn is_bare(&self) -> bool {
        self.read().is_none() && !self.is_of_opening()
    }

    fn read(&self) -> Option<(PublicKey, &[u8])> {
        let mut row = RowReader::new(&self.0, VERSION)?;
        Some((PublicKey::try_decode_protobuf(row.bytes()?).ok()?, row.bytes()?))
    }
}

fn signed_text(peer: &PeerId) -> Vec<u8> {
    format!("ipfs-cluster-rs voucher: {}", name_of::<Trusted>(peer)).into_bytes()
}

impl Row for Voucher {
    fn encode(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        Some(Self(bytes.to_vec()))
    }
}

/// Whether the secret may be published. Trust is restricted either way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restriction {
    /// Some writer may not have stored the restriction, and so may still trust whoever has the secret.
    Pending,
    /// All writers have confirmed it, or the operator has forced it. Releases up to 0.5.0 write only this.
    Confirmed,
}

const PENDING: [u8; 2] = [VERSION, 0];

impl Row for Restriction {
    fn encode(&self) -> Vec<u8> {
        match self {
            Self::Pending => PENDING.to_vec(),
            Self::Confirmed => vec![VERSION],
        }
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        Some(if bytes == PENDING { Self::Pending } else { Self::Confirmed })
    }
}

impl Rows {
    /// Returns the rows that say who is trusted, and who is a volunteer.
    #[must_use]
    pub fn about_trust(&self) -> Self {
        let tables = [Trusted::SPEC, Retired::SPEC, OnlyListedTrusted::SPEC, Collaborative::SPEC];
        let of = |Spec { prefix, .. }| {
            self.0.range(prefix.to_owned()..).take_while(move |(name, _)| name.starts_with(prefix))
        };
        tables.into_iter().flat_map(of).map(|(name, version)| (name.clone(), version.clone())).collect()
    }

    /// Returns whether followers are given `secret`. For one without a kind, only the restriction tells that.
    pub fn publishes(&self, secret: &ClusterSecret) -> bool {
        match secret.kind() {
            Some(kind) => kind == SecretKind::Public,
            None => self.get::<OnlyListedTrusted>(&()) == Some(Restriction::Confirmed),
        }
    }

    /// Lists the peers that are [`Trusted`] and not [`Retired`].
    pub fn trusted(&self) -> impl Iterator<Item = PeerId> {
        self.keys::<Trusted>().filter(|peer| !self.has::<Retired>(peer))
    }

    /// Returns the vouchers that are signed by a peer that `is_trusted`, for peers that pass `is_wanted`. They count whoever
    /// has sent them. A forged one ends the search, so that a stranger can cost only one check of a signature.
    #[must_use]
    pub fn vouchers(
        &self,
        is_trusted: impl Fn(&PeerId) -> bool,
        is_wanted: impl Fn(&PeerId) -> bool,
    ) -> Self {
        let signed =
            self.list::<Trusted>().filter(|(peer, _)| is_wanted(peer)).filter_map(|(peer, voucher)| {
                let (key, signature) = voucher.read()?;
                is_trusted(&key.to_peer_id()).then(|| (peer, key.verify(&signed_text(&peer), signature)))
            });
        let names = signed.map_while(|(peer, is_genuine)| is_genuine.then(|| name_of::<Trusted>(&peer)));
        names.filter_map(|name| Some((name.clone(), self.0.get(&name)?.clone()))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Version, *};

    #[test]
    fn a_voucher_counts_only_for_its_peer_and_from_a_trusted_signer() {
        let inviter = Keypair::generate_ed25519();
        let [invited, other] = [(); 2].map(|()| PeerId::random());
        let signer = inviter.public().to_peer_id();
        let voucher = Voucher::new(&invited, &inviter);
        let proven = |peer, voucher: &Voucher, trusted: PeerId| {
            let version = Version { val: voucher.encode(), marker: (1, signer) };
            let rows = Rows::from_iter([(name_of::<Trusted>(&peer), version)]);
            Vec::from_iter(rows.vouchers(|peer| *peer == trusted, |_| true).trusted())
        };
        assert_eq!(proven(invited, &voucher, signer), [invited]);
        assert_eq!(proven(invited, &voucher, other), []);
        assert_eq!(proven(other, &voucher, signer), []);
        assert_eq!(proven(invited, &Voucher(vec![VERSION]), signer), []);
    }
}
