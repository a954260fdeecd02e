//! The fuzz targets. Any panic is a bug.

use crate::{Denylist, FixedLinks, IpnsName, IpnsRecord, dnslink, key_file, level_db, record};
use cluster_core::UnixMillis;
use libp2p_identity::Keypair;
use std::time::Duration;

/// A fuzz target's name and entry point.
pub type Target = (&'static str, fn(&[u8]));

/// All fuzz targets in this crate.
pub const TARGETS: [Target; 1] = [("names", names)];

/// Reads the bytes as a record, as the signed data of a record, as a key, as a file of LevelDB,
/// as a TXT record, as a name and as a denylist.
fn names(bytes: &[u8]) {
    let Ok(key) = Keypair::ed25519_from_bytes([7; 32]) else { return };
    let name = key.public().to_peer_id();
    _ = IpnsRecord::verify(name, bytes, UnixMillis(0));
    // Anybody can sign anything.
    if bytes.first().is_some_and(|first| !first.is_ascii()) {
        _ = IpnsRecord::verify(name, &record::signed(&key, bytes.to_vec()), UnixMillis(0));
    }
    if let Ok(secret) = key_file::read(bytes)
        && let Ok(pem) = key_file::to_pem(&secret)
    {
        assert!(key_file::read(pem.as_bytes()).is_ok());
    }
    level_db::read_in_all_ways(bytes);
    _ = dnslink::choose(&[(bytes.to_vec(), Duration::ZERO)]);
    let text = String::from_utf8_lossy(bytes);
    _ = text.parse::<FixedLinks>();
    if let Ok(name) = text.parse::<IpnsName>() {
        assert_eq!(name.to_string().parse(), Ok(name));
    }
    let denylist = Denylist::of(&text);
    denylist.denies_path(&IpnsName::cid_of(&name), bytes);
    denylist.denies_name(&IpnsName::Key(name), bytes);
}
