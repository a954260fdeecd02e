//! What the commands that replace a store do about trust, which outlasts it (reference/trust.md#files).

use crate::StateError;
use cluster_config::{KeyringFile, Prepared, TrustFiles};
use cluster_core::{
    PeerId,
    ports::Datastore,
    tables::{Change, OnlyListedTrusted, Restriction, Trusted, Voucher, Write, stored},
    trust::{Trust, TrustSet, TrustStorage},
};

fn trust_of(
    Prepared { base, config, identity, .. }: &Prepared,
    store: Option<&dyn Datastore>,
) -> Result<TrustSet, StateError> {
    let trust = TrustFiles::of(base).open(identity.id(), config, &[])?;
    // It may well be damaged, which is why it is replaced.
    store
        .and_then(|store| stored::small_tables(&*store.snapshot().ok()?).ok())
        .inspect(|rows| trust.follow(rows));
    Ok(trust)
}

/// Saves the restriction of a store that is about to go. After an upgrade, it may be nowhere else yet.
pub(crate) fn keep(prepared: &Prepared, old: Option<&dyn Datastore>) -> Result<(), StateError> {
    let trust = trust_of(prepared, old)?;
    if trust.rows().has::<OnlyListedTrusted>(&()) && prepared.config.consensus.crdt().is_some() {
        let path = prepared.base.clone();
        trust.save().map_err(|source| StateError::File { action: "write trust.json in", path, source })?;
        eprintln!(
            "this peer goes on trusting only the writers of its cluster. To use the folder for another cluster, delete trust.json"
        );
    }
    Ok(())
}

/// Takes back that the other writers trust this peer, which has a new identity. It refuses changes until one of them does.
pub(crate) fn forget_acceptance(prepared: &Prepared, is_alone: bool) -> Result<(), StateError> {
    let files = TrustFiles::of(&prepared.base);
    let Some(mut record) = files.record()?.filter(|record| record.is_restricted()) else { return Ok(()) };
    record.is_accepted = Some(is_alone);
    let path = prepared.base.clone();
    files.save_record(&record).map_err(|source| StateError::File {
        action: "write trust.json in",
        path,
        source,
    })
}

/// Restricts a store from before the opening to the `writers` of its time, if the secret is one for followers.
pub(crate) fn restrict_if_opened_since(
    prepared: &Prepared,
    restored: &dyn Datastore,
    writers: impl Iterator<Item = PeerId>,
) -> Result<(), StateError> {
    let view = restored.snapshot()?;
    let rows = stored::small_tables(&*view)?;
    let secret = KeyringFile::of(&prepared.base).current(&prepared.config)?;
    let is_known = rows.has::<OnlyListedTrusted>(&())
        || TrustFiles::of(&prepared.base).record()?.is_some_and(|it| it.is_restricted());
    if is_known || !secret.is_some_and(|secret| rows.publishes(&secret)) {
        return Ok(());
    }
    let unvouched = writers.filter(|peer| *peer != prepared.identity.id() && !rows.has::<Trusted>(peer));
    let vouchers = unvouched.map(|peer| Write::put::<Trusted>(&peer, &Voucher::of_opening()));
    let writes = vouchers.chain([Write::put::<OnlyListedTrusted>(&(), &Restriction::Confirmed)]).collect();
    Change::from(stored::stamp(&*view, writes, prepared.identity.id(), cluster_runtime::now())?)
        .store(restored)?;
    eprintln!(
        "the cluster was opened to followers after the backup, so this peer trusts only the writers that the backup knows"
    );
    Ok(())
}

/// Warns if neither the secret, the folder nor the `restored` store can tell whether the cluster was opened after the backup.
pub(crate) fn warn_if_unknown(prepared: &Prepared, restored: &dyn Datastore) -> Result<(), StateError> {
    let secret = KeyringFile::of(&prepared.base).current(&prepared.config)?;
    if prepared.config.consensus.crdt().is_some()
        && secret.is_some_and(|secret| secret.kind().is_none())
        && TrustFiles::of(&prepared.base).record()?.is_none()
        && trust_of(prepared, Some(restored))?.effective() == Trust::Everyone
    {
        eprintln!(
            "warning: this peer trusts whoever has the cluster secret. If followers were given that since the backup, list your \
             peers in trusted_peers before you start it, and run `cluster-ctl followers open` again"
        );
    }
    Ok(())
}
