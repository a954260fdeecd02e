//! A backup that the peer has just made, in a temporary file.

use super::failed;
use crate::failure::Failure;
use cluster_backup::{Encrypted, Identity, Manifest, Passphrase, ReadError, Reader, Writer};
use cluster_client::{
    BackupKeys, Client,
    api_types::core::{UnixMillis, backup::Differences},
};
use std::{
    fs::File,
    io::{self, BufReader, Read, Seek, SeekFrom, Write},
};

/// A whole backup, with a key that decrypts it.
pub(super) struct Download {
    pub(super) manifest: Manifest,
    file: File,
    identity: Identity,
}

impl Download {
    /// Has the peer send a backup into `file`, and reads it back. With `rewrite`, it also copies it to that file, under that
    /// passphrase.
    pub(super) async fn fetch(
        client: &Client,
        mut keys: BackupKeys,
        mut file: File,
        rewrite: Option<(Passphrase, File)>,
    ) -> Result<Self, Failure> {
        let identity = Identity::generate();
        keys.recipients.push(identity.recipient().to_string());
        let mut answer = client.backup(&keys).await?;
        while let Some(chunk) = answer.chunk().await? {
            file.write_all(&chunk).map_err(|error| failed(format!("cannot write the download: {error}")))?;
        }
        let check = move || {
            let manifest = read_back(open(&file, &identity)?, rewrite)?;
            Ok::<_, ReadError>(Self { manifest, file, identity })
        };
        let checked = tokio::task::spawn_blocking(check).await.map_err(failed)?;
        checked.map_err(|error| failed(format!("the download is discarded: {error}")))
    }

    /// Finds how it differs from an `earlier` backup, and reads that to its end. Blocks.
    pub(super) fn compare_with(&self, earlier: Reader<impl Read>) -> Result<Differences, ReadError> {
        let is_descendant = self.manifest.ancestry.contains(earlier.id);
        let taken = UnixMillis(earlier.manifest.created_unix_ms);
        let own_time = UnixMillis(self.manifest.created_unix_ms);
        let rows = || open(&self.file, &self.identity);
        let mut differences = Differences::between(earlier.checked(), taken, own_time, rows()?, rows()?)?;
        if is_descendant {
            differences.explain_by_descent();
        }
        Ok(differences)
    }
}

fn open<'a>(file: &'a File, identity: &Identity) -> Result<Reader<BufReader<FileCursor<'a>>>, ReadError> {
    Encrypted::open(BufReader::new(FileCursor { file, position: 0 }))?
        .with_identities(std::slice::from_ref(identity))
}

fn read_back(
    mut rows: Reader<impl Read>,
    rewrite: Option<(Passphrase, File)>,
) -> Result<Manifest, ReadError> {
    let mut of_copy = rows.manifest.clone();
    of_copy.original = Some(rows.id);
    let begin = |(passphrase, out)| Writer::with_passphrase(passphrase, &of_copy, out);
    let mut copy = rewrite.map(begin).transpose()?;
    for row in &mut rows {
        let (tree, row) = row?;
        if let Some(copy) = &mut copy {
            copy.push(tree, &row)?;
        }
    }
    copy.map(Writer::finish).transpose()?;
    Ok(rows.manifest)
}

/// One of several readers of a file that has no name to open it again by.
struct FileCursor<'a> {
    file: &'a File,
    position: u64,
}

impl Read for FileCursor<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.seek(SeekFrom::Start(self.position))?;
        let length = self.file.read(buffer)?;
        self.position += length as u64;
        Ok(length)
    }
}
