//! IPNS records (reference/names.md#ipns-records).

use crate::Signer;
use bytes::Bytes;
use cid::Cid;
use cluster_core::{PeerId, UnixMillis};
use libp2p_identity::PublicKey;
use prost::Message;
use serde::{Deserialize, Serialize, Serializer};
use std::time::Duration;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// What is signed begins with this.
const SIGNED_PREFIX: &[u8] = b"ipns-signature:";

/// A record whose signature has been verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IpnsRecord {
    name: PeerId,
    bytes: Bytes,
    value: String,
    sequence: u64,
    valid_until: OffsetDateTime,
    ttl: Duration,
}

/// Why a record is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// It has more than [`IpnsRecord::MAX_BYTES`].
    #[error("the IPNS record has more than {} bytes", IpnsRecord::MAX_BYTES)]
    TooLarge,
    /// A part of it cannot be read.
    #[error("the IPNS record is malformed")]
    Malformed,
    /// It is not signed by the key of its name.
    #[error("the IPNS record has no valid V2 signature by the key of its name")]
    Signature,
    /// The fields for old readers differ from the signed ones.
    #[error("the V1 fields of the IPNS record differ from its signed data")]
    Inconsistent,
    /// Its time is over.
    #[error("the IPNS record has expired")]
    Expired,
}

/// Only `data` is signed. Fields 1 to 6 are of version 1. Some readers need its numbers also where they are 0.
#[derive(Clone, PartialEq, Message)]
struct Entry {
    #[prost(bytes = "vec", tag = "1")]
    value: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    signature_v1: Vec<u8>,
    #[prost(uint64, optional, tag = "3")]
    validity_type: Option<u64>,
    #[prost(bytes = "vec", tag = "4")]
    validity: Vec<u8>,
    #[prost(uint64, optional, tag = "5")]
    sequence: Option<u64>,
    #[prost(uint64, optional, tag = "6")]
    ttl: Option<u64>,
    #[prost(bytes = "vec", tag = "7")]
    public_key: Vec<u8>,
    #[prost(bytes = "vec", tag = "8")]
    signature: Vec<u8>,
    #[prost(bytes = "vec", tag = "9")]
    data: Vec<u8>,
}

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Data<'a> {
    #[serde(rename = "TTL", default)]
    ttl: u64,
    #[serde(serialize_with = "as_bytes")]
    value: &'a [u8],
    sequence: u64,
    #[serde(serialize_with = "as_bytes")]
    validity: &'a [u8],
    validity_type: u64,
}

fn as_bytes<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(bytes)
}

/// Makes a record of version 2 around any `data`.
#[cfg(feature = "fuzzing")]
pub(crate) fn signed(key: &dyn Signer, data: Vec<u8>) -> Vec<u8> {
    entry_of(key, data).encode_to_vec()
}

fn entry_of(key: &dyn Signer, data: Vec<u8>) -> Entry {
    let signature = key.sign(&[SIGNED_PREFIX, &data].concat()).unwrap_or_default();
    // A short key is its own name.
    let public_key = Some(key.public().encode_protobuf())
        .filter(|public| public != key.public().to_peer_id().as_ref().digest());
    Entry { public_key: public_key.unwrap_or_default(), signature, data, ..Entry::default() }
}

impl IpnsRecord {
    /// The size of the largest record.
    pub const MAX_BYTES: usize = 10 << 10;

    /// Reads a record of `name`, and checks that it is valid at `now`.
    ///
    /// # Errors
    /// When it is not.
    pub fn verify(name: PeerId, bytes: &[u8], now: UnixMillis) -> Result<Self, RecordError> {
        if bytes.len() > Self::MAX_BYTES {
            return Err(RecordError::TooLarge);
        }
        let entry = Entry::decode(bytes).map_err(|_| RecordError::Malformed)?;
        // A short key is its own name.
        let key = if entry.public_key.is_empty() { name.as_ref().digest() } else { &entry.public_key };
        let signed = [SIGNED_PREFIX, &entry.data].concat();
        if !PublicKey::try_decode_protobuf(key)
            .is_ok_and(|key| key.to_peer_id() == name && key.verify(&signed, &entry.signature))
        {
            return Err(RecordError::Signature);
        }
        let record = Self::of_entry(name, bytes, &entry)?;
        if record.valid_until() <= now { Err(RecordError::Expired) } else { Ok(record) }
    }

    /// Reads a record that a trusted peer has verified. It may have expired.
    pub fn stored(name: PeerId, bytes: &[u8]) -> Option<Self> {
        Self::of_entry(name, bytes, &Entry::decode(bytes).ok()?).ok()
    }

    fn of_entry(name: PeerId, bytes: &[u8], entry: &Entry) -> Result<Self, RecordError> {
        let data: Data<'_> =
            serde_ipld_dagcbor::from_slice(&entry.data).map_err(|_| RecordError::Malformed)?;
        let Entry { value, validity, .. } = entry;
        let ttl = entry.ttl();
        let sequence = entry.sequence();
        let validity_type = entry.validity_type();
        let has_v1 = !value.is_empty() || !entry.signature_v1.is_empty();
        if has_v1 && data != (Data { ttl, value, sequence, validity, validity_type }) {
            return Err(RecordError::Inconsistent);
        }
        let validity = str::from_utf8(data.validity).ok().filter(|_| data.validity_type == 0);
        let valid_until = validity.and_then(|text| OffsetDateTime::parse(text, &Rfc3339).ok());
        Ok(Self {
            name,
            bytes: Bytes::copy_from_slice(bytes),
            // Early records held a binary CID.
            value: Cid::try_from(data.value)
                .map_or_else(|_| String::from_utf8_lossy(data.value).into(), |cid| format!("/ipfs/{cid}")),
            sequence: data.sequence,
            valid_until: valid_until.ok_or(RecordError::Malformed)?,
            ttl: Duration::from_nanos(data.ttl),
        })
    }

    /// Signs a record that leads to `cid`.
    pub fn issue(
        key: &dyn Signer,
        cid: &Cid,
        sequence: u64,
        until: UnixMillis,
        ttl: Duration,
    ) -> Option<Self> {
        // With all nine decimals, as some readers expect.
        let form = time::macros::format_description!(
            "[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:9]Z"
        );
        let until = OffsetDateTime::from_unix_timestamp_nanos(i128::from(until.0) * 1_000_000)
            .ok()?
            .format(form)
            .ok()?;
        Self::stored(
            key.public().to_peer_id(),
            &Self::sign(key, &format!("/ipfs/{cid}"), sequence, &until, ttl),
        )
    }

    /// Makes the bytes of a record, for readers of both versions. `valid_until` is in RFC 3339.
    pub fn sign(key: &dyn Signer, value: &str, sequence: u64, valid_until: &str, ttl: Duration) -> Vec<u8> {
        let value = value.as_bytes();
        let validity = valid_until.as_bytes();
        let ttl = ttl.as_nanos() as u64;
        let data = Data { ttl, value, sequence, validity, validity_type: 0 };
        Entry {
            value: value.to_vec(),
            signature_v1: key.sign(&[value, validity, b"EOL"].concat()).unwrap_or_default(),
            validity_type: Some(0),
            validity: validity.to_vec(),
            sequence: Some(sequence),
            ttl: Some(ttl),
            ..entry_of(key, serde_ipld_dagcbor::to_vec(&data).unwrap_or_default())
        }
        .encode_to_vec()
    }

    /// Returns whether this record replaces `other`, a record of the same name.
    pub fn is_newer_than(&self, other: &Self) -> bool {
        (self.sequence, self.valid_until) > (other.sequence, other.valid_until)
    }

    /// Picks the one that replaces the others, among records of one name.
    pub fn newest(records: impl IntoIterator<Item = Self>) -> Option<Self> {
        records.into_iter().reduce(|best, next| if next.is_newer_than(&best) { next } else { best })
    }

    /// Returns the key whose name it is.
    pub fn name(&self) -> PeerId {
        self.name
    }

    /// Returns the record as it was received.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the path that the name stands for. It has not been checked.
    pub fn value(&self) -> &str {
        &self.value
    }

    /// Returns the CID, if the path is no more than that.
    pub fn cid(&self) -> Option<Cid> {
        self.value.strip_prefix("/ipfs/")?.trim_end_matches('/').parse().ok()
    }

    /// Returns the sequence number.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns when the record expires.
    pub fn valid_until(&self) -> UnixMillis {
        UnixMillis(u64::try_from(self.valid_until.unix_timestamp_nanos() / 1_000_000).unwrap_or(0))
    }

    /// Returns for how long after `now` the record may be used without looking for a newer one.
    pub fn ttl(&self, now: UnixMillis) -> Duration {
        self.ttl.min(self.valid_until().since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use libp2p_identity::Keypair;

    const NOW: UnixMillis = UnixMillis(1_000);
    const UNTIL: &str = "1970-01-01T00:00:11.000000001Z";

    #[test]
    fn only_what_the_key_has_signed_is_taken() {
        for key in [Keypair::generate_ed25519(), Keypair::generate_secp256k1(), Keypair::generate_ecdsa()] {
            let name = key.public().to_peer_id();
            let sign =
                |key, until| IpnsRecord::sign(key, "/ipfs/bafkqaaa", 7, until, Duration::from_secs(60));
            let good = sign(&key, UNTIL);
            let record = IpnsRecord::verify(name, &good, NOW).unwrap();
            assert_eq!((record.value(), record.ttl(NOW).as_secs()), ("/ipfs/bafkqaaa", 10));
            assert_eq!(IpnsRecord::verify(name, &good, UnixMillis(11_000)), Err(RecordError::Expired));

            let changed = |change: fn(&mut Entry)| {
                let mut entry = Entry::decode(&*good).unwrap();
                change(&mut entry);
                entry.encode_to_vec()
            };
            for (bytes, error) in [
                (sign(&Keypair::generate_ed25519(), UNTIL), RecordError::Signature),
                (changed(|entry| entry.data[8] ^= 1), RecordError::Signature),
                (changed(|entry| entry.signature.clear()), RecordError::Signature),
                (changed(|entry| entry.value = b"/ipfs/other".into()), RecordError::Inconsistent),
                (changed(|entry| entry.signature_v1 = vec![0; 10 << 10]), RecordError::TooLarge),
                (sign(&key, "tomorrow"), RecordError::Malformed),
                (good[..good.len() - 1].to_vec(), RecordError::Malformed),
            ] {
                assert_eq!(IpnsRecord::verify(name, &bytes, NOW), Err(error));
            }
        }
    }

    #[test]
    fn the_sequence_decides_and_then_the_expiry() {
        let key = Keypair::generate_ed25519();
        let [first, renewed, second] = [(1, "2001"), (1, "2002"), (2, "2000")].map(|(sequence, year)| {
            let bytes =
                IpnsRecord::sign(&key, "", sequence, &format!("{year}-01-01T00:00:00Z"), Duration::ZERO);
            IpnsRecord::verify(key.public().to_peer_id(), &bytes, NOW).unwrap()
        });
        assert!(renewed.is_newer_than(&first) && second.is_newer_than(&renewed));
        assert!(!first.is_newer_than(&first) && !renewed.is_newer_than(&second));
    }
}
