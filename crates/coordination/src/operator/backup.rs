//! Streams one snapshot of the store as an encrypted backup (reference/state.md#cluster-backups).

use crate::{
    MfsService, Recovery, SyncStatus, Tables,
    pinset_reader::{PinsetReader, pages},
    roster::Roster,
};
use cluster_backup::{Identity, Manifest, Recipient, Writer, parse_recipient};
use cluster_core::{
    ClusterSecret,
    backup::{self, Backup, BackupKeys, Contents},
    ports::{
        BackupApi, BoxStream,
        cluster_api::{Answer, ApiError},
        datastore::Snapshot,
    },
};
use cluster_runtime::now;
use futures_util::TryStreamExt;
use parking_lot::Mutex;
use std::{io, sync::Arc};

/// Rows that are read at a time. A pin can have 512 KiB.
const PAGE: usize = 256;

pub(super) fn impossible(cause: impl ToString) -> ApiError {
    ApiError::Impossible { what: "make a backup", cause: cause.to_string() }
}

pub(crate) struct BackupService {
    pub(crate) secret: Option<ClusterSecret>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) sync_status: Arc<SyncStatus>,
    pub(crate) recovery: Arc<Recovery>,
    pub(crate) files: MfsService,
}

impl BackupApi for BackupService {
    fn backup(&self, keys: BackupKeys) -> Answer<'_, Backup> {
        Box::pin(async move {
            if self.roster.is_follower {
                return Err(impossible("a follower has no tenants, tokens or keys: ask a trusted peer"));
            }
            let recipients = self.recipients(&keys)?;
            let lacks = Box::pin(self.catch_up_for_backup()).await?;
            let (local, others) =
                (self.roster.local, Vec::from_iter(self.sync_status.writers().await.into_keys()));
            let snapshot = self.pinset.read(move |store| {
                let (taken, view) = (now(), store.long_snapshot()?);
                Ok((Manifest::new(local, &others, taken, Contents::count(&*view)?, lacks), view))
            });
            let (manifest, view) = snapshot.await?;
            Ok(Backup {
                is_complete: manifest.lacks.is_empty(),
                file: encrypt(view, &manifest, &recipients)?,
            })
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
    fn recipients(&self, keys: &BackupKeys) -> Result<Vec<Recipient>, ApiError> {
        let mut recipients = Vec::from_iter(keys.recipients.iter().map(|text| parse_recipient(text)));
        if keys.cluster_secret {
            let missing =
                "the cluster has no secret to encrypt it with: give --recipient or --passphrase-file";
            let secret = self.secret.as_ref().ok_or_else(|| impossible(missing))?;
            recipients.push(Identity::of_cluster(secret).map(|identity| identity.recipient()));
        }
        recipients.into_iter().collect::<Result<_, _>>().map_err(impossible)
    }
}

fn encrypt(
    view: Box<dyn Snapshot>,
    manifest: &Manifest,
    recipients: &[Recipient],
) -> Result<BoxStream<'static, Result<Vec<u8>, ApiError>>, ApiError> {
    let buffer = SharedBuffer::default();
    let mut unfinished =
        Some(Writer::to_recipients(recipients, manifest, buffer.clone()).map_err(impossible)?);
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
    Ok(Box::pin(chunks.inspect_err(|error| tracing::warn!(target: "cluster", %error, "a backup has failed"))))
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
