//! Logs at the start who has access to this peer in a way that its configuration does not show.

use cluster_config::{Prepared, TrustFiles};
use cluster_core::keyring::Keyring;

pub(super) fn report(Prepared { base, config, .. }: &Prepared, keyring: Option<&Keyring>) {
    let cluster = &config.cluster;
    if let Some(current) =
        keyring.map(Keyring::current).filter(|current| cluster.secret.as_ref() != Some(current))
    {
        let fingerprint = current.fingerprint();
        tracing::info!(target: "cluster", %fingerprint, "using the rotated secret in keyring.json, which overrides cluster.secret");
    }
    if cluster.follower_mode && !cluster.follower_volunteer {
        tracing::info!(
            target: "cluster",
            "the cluster's tokens open the APIs of this follower. On a volunteer's machine, set cluster.follower_volunteer"
        );
    }
    let was_restricted = || {
        TrustFiles::of(base).record().is_ok_and(|record| record.is_some_and(|record| record.is_restricted()))
    };
    if config.consensus.raft().is_some()
        && keyring.is_none_or(|keyring| keyring.rotation().is_none())
        && was_restricted()
    {
        tracing::warn!(
            target: "cluster",
            "this peer's cluster has had followers, and with Raft, whoever has the secret can change the pinset. Run `cluster-ctl \
             secret rotate`. If the secret was changed by hand, delete trust.json"
        );
    }
}
