//! Finds out whether a new backup lacks anything of the file that it replaces (reference/backup.md#replacing-a-file).

use super::download::Download;
use cluster_backup::{Encrypted, Identity, Passphrase, ReadError, Reader};
use cluster_client::{Client, ClientError};
use cluster_runtime::OldFile;
use std::{
    fs::File,
    io::{self, BufRead, BufReader},
    path::Path,
};
use tokio::task::spawn_blocking;

/// `passphrase` is that of the new backup.
pub(super) async fn judge(
    client: &Client,
    path: &Path,
    new: Download,
    passphrase: Option<Passphrase>,
) -> io::Result<OldFile> {
    let needed = |reason: &str| Ok(OldFile::Needed(reason.to_owned()));
    let Ok(encrypted) = Encrypted::open(BufReader::new(File::open(path)?)) else {
        return needed("it is no backup");
    };
    // The ancestry needs no key, so this also works for a file that only the owner of a private key can read.
    if new.manifest.ancestry.contains(encrypted.header().id()) {
        return Ok(OldFile::Superseded);
    }
    let old = match (encrypted.needs_passphrase(), passphrase) {
        (true, Some(passphrase)) => spawn_blocking(move || encrypted.with_passphrase(passphrase)).await?.ok(),
        (true, None) => None,
        (false, _) => match decrypt_by_peer(client, encrypted).await {
            Ok(decrypted) => decrypted.ok(),
            Err(error) => return needed(&why_unchecked(&error)),
        },
    };
    let Some(old) = old else {
        return needed(
            "it is encrypted to another key, and this cluster's state is not known to descend from it",
        );
    };
    if new.manifest.ancestry.contains(old.id) {
        return Ok(OldFile::Superseded);
    }
    if !old.manifest.is_supported() {
        return needed("a later release has written it");
    }
    let differences = spawn_blocking(move || new.compare_with(old)).await?.map_err(io::Error::other)?;
    match differences.missing() {
        Some(missing) => needed(&format!("the new backup lacks some of what it has ({missing})")),
        None if differences.lacks_nothing() => Ok(OldFile::Superseded),
        None => {
            needed("it differs from the new backup, and this cluster's state is not known to descend from it")
        }
    }
}

/// Words the reason to keep a file of which the peer has not said whether its keys fit.
fn why_unchecked(error: &ClientError) -> String {
    match error.code() {
        404 => "the peer's release cannot check an earlier backup: upgrade the peer".to_owned(),
        _ => format!("the peer could not check it ({error})"),
    }
}

/// Opens a backup that is encrypted to the cluster's own keys, which only the peer has.
///
/// The outer error means that the peer has not tried its keys.
pub(super) async fn decrypt_by_peer<R: BufRead>(
    client: &Client,
    encrypted: Encrypted<R>,
) -> Result<Result<Reader<R>, ReadError>, ClientError> {
    let identity = Identity::generate();
    let header = encrypted.header().as_bytes().to_vec();
    match client.backup_key(header.into(), &identity.recipient().to_string()).await {
        Ok(key) => Ok(encrypted.with_file_key(&key, &identity)),
        Err(error) if error.code() == 412 => Ok(Err(ReadError::WrongKey)),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_client::api_types::Error;

    #[test]
    fn a_peer_that_cannot_check_the_file_is_named_as_the_cause() {
        let reason = |code| why_unchecked(&ClientError::Server(Error::new(code, "its words".to_owned())));
        assert!(reason(404).ends_with("upgrade the peer"));
        assert!(reason(503).contains("its words"));
    }
}
