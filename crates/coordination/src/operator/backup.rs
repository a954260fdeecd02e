//! Streams one snapshot of the store as an encrypted backup (internals/state.md#cluster-backups).

use crate::{
    MfsService, Recovery, SyncStatus, Tables,
    pinset_reader::{PinsetReader, pages},
    roster::Roster,
};
use cluster_backup::{
    ClusterKeys, Header, Identity, Manifest, Recipient, Writer, parse_recipients, recipient_of,
};
use cluster_core::{
    PeerId,
    backup::{self, Ancestry, Backup, BackupId, BackupKeys, Contents},
    keyring::Keyring,
    ports::{
        BackupApi, BoxStream,
        cluster_api::{Answer, ApiError},
        datastore::Snapshot,
    },
    tables::OnlyListedTrusted,
};
use cluster_runtime::now;
use futures_util::TryStreamExt;
use parking_lot::Mutex;
use std::{collections::BTreeSet, io, sync::Arc};
use tokio::sync::Notify;

/// Rows that are read at a time. A pin can have 512 KiB.
const PAGE: usize = 256;

pub(super) fn impossible(cause: impl ToString) -> ApiError {
    ApiError::Impossible { what: "make a backup", cause: cause.to_string() }
}

/// Makes backups, and records which ones the state descends from.
pub struct BackupService {
    pub(crate) keyring: Option<Arc<Keyring>>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) files: MfsService,
    /// Another writer has taken a backup.
    pub(crate) backup_taken: Arc<Notify>,
}

impl BackupApi for BackupService {
    fn backup(&self, keys: BackupKeys) -> Answer<'_, Backup> {
        Box::pin(async move {
            if self.roster.is_follower {
                return Err(impossible("a follower has no tenants, tokens or keys: ask a trusted peer"));
            }
            let given = keys.recipients.iter().map(|text| parse_recipients(text));
            let mut recipients = given.collect::<Result<Vec<_>, _>>().map_err(impossible)?.concat();
            self.sync_status.learn_of_writers().await;
            // Before catching up, so that what these backups have is among the changes that arrive.
            let of_writers = Box::pin(self.ancestry_of_writers()).await;
            let (lacks, lacks_of_kubo) = Box::pin(self.catch_up_for_backup()).await?;
            let local = self.roster.local;
            let others = Vec::from_iter(self.sync_status.writers().await.into_keys());
            let mut key_holders = Box::pin(self.sync_status.writers_known_to_others()).await;
            key_holders.extend(&others);
            let (own, cluster_keys) =
                keys.cluster_secret.then(|| self.cluster_keys(&key_holders)).transpose()?.unzip();
            recipients.extend(own.into_iter().flatten());
            let snapshot = self.pinset.read(move |store| {
                let taken = now();
                let view = store.long_snapshot()?;
                let mut manifest = Manifest::new(local, &others, taken, Contents::count(&*view)?, lacks);
                manifest.ancestry = Ancestry::read(&*view)?;
                Ok((manifest, view))
            });
            let (mut manifest, view) = snapshot.await?;
            manifest.cluster_keys = cluster_keys;
            manifest.lacks_of_kubo = lacks_of_kubo;
            if !manifest.lacks_cluster_state() {
                manifest.ancestry.extend(of_writers);
            }
            let (id, file) = encrypt(view, &manifest, &recipients)?;
            self.remember(manifest.ancestry.clone().with(id, manifest.created_unix_ms)).await;
            if !manifest.lacks_cluster_state() {
                Box::pin(self.tell_writers()).await;
            }
            Ok(Backup { is_complete: manifest.lacks.is_empty(), file })
        })
    }

    fn file_key(&self, header: Vec<u8>, recipient: String) -> Answer<'_, Vec<u8>> {
        Box::pin(async move {
            let refuse = |cause: &dyn ToString| ApiError::Impossible {
                what: "decrypt the backup",
                cause: cause.to_string(),
            };
            if self.roster.is_follower {
                return Err(refuse(&"a follower reads no backups: ask a trusted peer"));
            }
            let recipients = parse_recipients(&recipient).map_err(|error| refuse(&error))?;
            let [recipient] = recipients.as_slice() else { return Err(refuse(&"name one recipient")) };
            let secrets = self.keyring.iter().flat_map(|keyring| keyring.accepted());
            let own = secrets
                .map(|secret| Identity::of_cluster(&secret))
                .chain([Identity::of_peer(&self.tables.key)]);
            let own = Vec::from_iter(own.flatten());
            let header = Header::read(&mut header.as_slice()).map_err(|error| refuse(&error))?;
            header.pass_key_to(&own, recipient).map_err(|error| refuse(&error))
        })
    }

    fn preview(&self) -> Answer<'_, (Contents, Vec<String>)> {
        Box::pin(async move {
            let lacks = Box::pin(self.local_gaps()).await?;
            Ok((self.pinset.read(|store| Ok(Contents::count(&*store.long_snapshot()?)?)).await?, lacks))
        })
    }
}

impl BackupService {
    /// Returns the cluster's own keys: the identities of the writers, and the secret unless followers may have it.
    fn cluster_keys(&self, others: &BTreeSet<PeerId>) -> Result<(Vec<Recipient>, ClusterKeys), ApiError> {
        let roster = &self.roster;
        let own = Identity::of_peer(&self.tables.key).map_err(impossible)?.recipient();
        let others = others.iter().filter(|peer| !roster.is_visitor(peer));
        let others = others.filter_map(|peer| Some((recipient_of(peer)?, roster.name_of(peer))));
        let (mut recipients, identities): (Vec<_>, _) =
            [(own, roster.name_of(&roster.local))].into_iter().chain(others).unzip();

        // A conversion to Raft leaves the restriction's tombstone.
        let is_published = roster.rows().versions::<OnlyListedTrusted>().next().is_some()
            || self.keyring.iter().any(|keyring| roster.rows().publishes(&keyring.current()))
            || !roster.known_followers().is_empty();
        // A secret that is about to be replaced may have leaked.
        let keyring = self.keyring.as_ref().filter(|keyring| !is_published && keyring.missing().is_none());
        let secret = keyring.map(|keyring| keyring.current());
        if let Some(secret) = &secret {
            recipients.push(Identity::of_cluster(secret).map_err(impossible)?.recipient());
        } else {
            tracing::warn!(
                target: "cluster",
                "a backup is encrypted to the identities of the writers, not to the cluster secret: keep a copy of identity.json \
                 off this machine"
            );
        }
        let is_rotated = keyring.is_some_and(|keyring| keyring.rotation().is_some());
        Ok((
            recipients,
            ClusterKeys {
                secret: secret.map(|secret| secret.fingerprint().to_string()),
                is_rotated,
                identities,
            },
        ))
    }
}

type Chunks = BoxStream<'static, Result<Vec<u8>, ApiError>>;

fn encrypt(
    view: Box<dyn Snapshot>,
    manifest: &Manifest,
    recipients: &[Recipient],
) -> Result<(BackupId, Chunks), ApiError> {
    let buffer = SharedBuffer::default();
    let mut unfinished =
        Some(Writer::to_recipients(recipients, manifest, buffer.clone()).map_err(impossible)?);
    let id = Header::read(&mut buffer.0.lock().as_slice()).map_err(impossible)?.id();
    let mut parts = backup::parts();
    let chunks = pages::stream(move || {
        let Some(mut writer) = unfinished.take() else { return Ok(None) };
        if let Some((tree, cursor)) = parts.iter_mut().find(|(_, cursor)| !cursor.is_done()) {
            let rows = cursor.next_page_of(&*view, PAGE)?;
            rows.iter().try_for_each(|row| writer.push(*tree, row)).map_err(impossible)?;
            unfinished = Some(writer);
        } else {
            writer.finish().map_err(impossible)?;
        }
        Ok(Some(std::mem::take(&mut *buffer.0.lock())))
    });
    // The client sees only that the download breaks off.
    let chunks = chunks.inspect_err(|error| tracing::warn!(target: "cluster", %error, "a backup has failed"));
    Ok((id, Box::pin(chunks)))
}

/// Lets the stream take what age has written, although age owns its output until the end.
#[derive(Clone, Default)]
struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl io::Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
