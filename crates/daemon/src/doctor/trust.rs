//! Says whom the peer trusts and why, and which secret it uses. The files that it reads are there whether or not the peer runs.

use super::Report;
use cluster_config::{Config, KeyringFile, TrustFiles};
use cluster_coordination::NOT_ACCEPTED;
use cluster_core::{
    Multiaddr, Named, PeerId,
    trust::{Standing, Trust},
};
use serde::Serialize;
use std::path::Path;

/// A peer that the configuration or a voucher names.
#[derive(Debug, Serialize)]
pub(super) struct TrustEntry {
    pub(super) peer: String,
    pub(super) trusted: bool,
    pub(super) reason: String,
}

impl Report {
    /// `command_line` is that of the running peer. The check of the start reports a file that cannot be read.
    pub(super) fn check_trust(&mut self, base: &Path, config: &Config, own: PeerId, command_line: &str) {
        let addresses =
            command_line.split(['\0', ',', '=']).filter_map(|word| word.parse::<Multiaddr>().ok());
        let bootstrap = addresses.filter(|_| !command_line.contains("-no-trust")).filter_map(|address| {
            match Named::by(&address) {
                Some(Named::Peer(peer)) => Some(peer),
                _ => None,
            }
        });
        let Ok(trust) = TrustFiles::of(base).open(own, config, &Vec::from_iter(bootstrap)) else { return };
        let entry = |peer: PeerId| {
            let standing = trust.standing(&peer);
            TrustEntry {
                peer: peer.to_string(),
                trusted: standing.is_trusted(),
                reason: standing.to_string(),
            }
        };
        if trust.effective() == Trust::Everyone {
            let reason = Standing::HasSecret.to_string();
            self.trust.push(TrustEntry { peer: "every peer".to_owned(), trusted: true, reason });
        }
        let mut peers = trust.mentioned();
        peers.extend(trust.forgotten());
        self.trust.extend(peers.into_iter().filter(|peer| *peer != own).map(entry));
        if config.cluster.follower_mode {
            return;
        }
        if trust.is_accepted() != Some(true) {
            self.found("trust", "this peer refuses changes", NOT_ACCEPTED);
        }
        self.notes.extend(trust.beyond_configuration().into_iter().map(|peer| {
            format!("the peer {peer} is trusted although trusted_peers does not name it. `cluster-ctl peers rm --forget` ends that")
        }));
        if trust.is_restricted() {
            self.notes.push(
                "the secret decrypts no new backup: keep a copy of identity.json off this machine".to_owned(),
            );
        }
    }

    /// Puts the secret that the peer uses into `config`, for the visits of the other checks.
    pub(super) fn check_keyring(&mut self, base: &Path, config: &mut Config) {
        let Ok(Some(keyring)) = KeyringFile::of(base).open(config.cluster.secret.as_ref()) else { return };
        if config.cluster.secret.replace(keyring.current()) != Some(keyring.current()) {
            self.notes.push(
                "the rotated secret in keyring.json overrides cluster.secret. Before a downgrade, configure that of `cluster-ctl \
                 secret export`"
                    .to_owned(),
            );
        }
        if keyring.missing().is_some() {
            self.found(
                "secret",
                "the secret was rotated, but this peer has not got the new one",
                "start a peer that has it. If none does, run `cluster-ctl secret rotate` again",
            );
        } else if keyring.rotation().is_some_and(|rotation| !rotation.is_retired) {
            self.notes.push("the old secret is not retired yet: see `cluster-ctl secret status`".to_owned());
        }
    }
}
