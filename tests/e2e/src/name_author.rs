//! Somebody outside the cluster who signs IPNS records.

use std::time::Duration;

use cluster_core::Keypair;
use cluster_ipns::{IpnsName, IpnsRecord};
use cluster_runtime::now;

/// Has a new key.
#[derive(Debug)]
pub struct NameAuthor(Keypair);

impl Default for NameAuthor {
    fn default() -> Self {
        Self(Keypair::generate_ed25519())
    }
}

impl NameAuthor {
    /// Returns what follows `/ipns/`.
    pub fn name(&self) -> String {
        IpnsName::Key(self.0.public().to_peer_id()).to_string()
    }

    /// Signs a record that is valid for so many `seconds`; `None` if `cid` is no CID.
    pub fn record(&self, cid: &str, sequence: u64, seconds: u64) -> Option<Vec<u8>> {
        let until = now().plus(Duration::from_secs(seconds));
        Some(
            IpnsRecord::issue(&self.0, &cid.parse().ok()?, sequence, until, Duration::ZERO)?.bytes().to_vec(),
        )
    }
}
