//! The command `backup` (`docs/guides/backup.md`).
//!
//! The peer encrypts, also to a key that lives only as long as this command. With that key, the file is read back before it
//! replaces an earlier one, and is encrypted again under a passphrase, which thus never leaves this machine.

use crate::{
    failure::{Failure, eprint_line},
    platform,
    session::Session,
    text::Text,
};
use clap::Args;
use cluster_backup::{
    ClusterKeys, Encrypted, Identity, Manifest, Passphrase, ReadError, Recipient, Writer, parse_recipients,
    read_recipients,
};
use cluster_client::BackupKeys;
use std::{
    fmt::Display,
    fs::File,
    io::{self, BufReader, Seek, Write},
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

/// Flags of `backup`.
#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// Where to write it; an existing file is replaced once the new one is verified
    #[arg(value_name = "file")]
    file: PathBuf,
    /// Encrypt to this public key of age; may be repeated
    #[arg(short = 'r', long, value_name = "age1…", group = "key")]
    recipient: Vec<String>,
    /// Encrypt to the public keys in this file, one on each line; may be repeated
    #[arg(short = 'R', long, value_name = "path", conflicts_with_all = ["passphrase", "passphrase_file"])]
    recipients_file: Vec<PathBuf>,
    /// Ask for a passphrase, and encrypt with it
    #[arg(short = 'p', long, group = "key")]
    passphrase: bool,
    /// Encrypt with the passphrase in this file [default: the one in CLUSTER_BACKUP_PASSPHRASE]
    #[arg(long, value_name = "path", group = "key")]
    passphrase_file: Option<PathBuf>,
    /// If the backup would be incomplete, write nothing and exit with status 4
    #[arg(long)]
    require_complete: bool,
}

fn failed(problem: impl Display) -> Failure {
    Failure::client("backing up", problem)
}

pub(super) async fn backup(session: &mut Session, args: &BackupArgs) -> Result<(), Failure> {
    // Checked here too, so that a private key that is given by mistake is not sent.
    let given = args.recipient.iter().map(|text| parse_recipients(text));
    let lists = given.chain(args.recipients_file.iter().map(|file| read_recipients(file)));
    let recipients = lists.collect::<Result<Vec<_>, _>>().map_err(failed)?.concat();
    let passphrase = if args.passphrase {
        session.output.progress().end();
        Some(Passphrase::ask_new().map_err(failed)?)
    } else if recipients.is_empty() {
        Passphrase::given(args.passphrase_file.as_deref()).map_err(failed)?
    } else {
        None
    };
    platform::guard_against_signals(save(session, args, &recipients, passphrase)).await
}

async fn save(
    session: &mut Session,
    args: &BackupArgs,
    recipients: &[Recipient],
    passphrase: Option<Passphrase>,
) -> Result<(), Failure> {
    let unwritable = |error: io::Error| failed(format!("cannot write {}: {error}", args.file.display()));
    let path = destination(&args.file).map_err(unwritable)?;
    let folder = path.parent().unwrap_or(&path);
    // A temporary file has the mode 0600.
    let new = NamedTempFile::with_prefix_in(".backup-", folder).map_err(unwritable)?;
    let out = new.reopen().map_err(unwritable)?;
    let (mut received, rewrite) = match passphrase {
        Some(passphrase) => (tempfile::tempfile_in(folder).map_err(unwritable)?, Some((passphrase, out))),
        None => (out, None),
    };
    let identity = Identity::generate();
    let keys = BackupKeys {
        recipients: recipients.iter().chain([&identity.recipient()]).map(Recipient::to_string).collect(),
        cluster_secret: recipients.is_empty() && rewrite.is_none(),
    };
    session.output.progress().set_message("backing up");
    let mut download = session.client.backup(&keys).await?;
    while let Some(chunk) = download.chunk().await? {
        received.write_all(&chunk).map_err(unwritable)?;
    }
    let verified =
        tokio::task::spawn_blocking(|| verify(received, identity, rewrite)).await.map_err(failed)?;
    let manifest = verified.map_err(|error| failed(format!("the download is discarded: {error}")))?;
    session.output.progress().end();
    manifest.lacks.iter().for_each(|what| eprint_line(&format!("warning: the backup lacks {what}")));
    if args.require_complete && !manifest.lacks.is_empty() {
        eprint_line(&"nothing was written");
        return Err(Failure::NotKnown);
    }
    new.as_file().sync_all().map_err(unwritable)?;
    cluster_runtime::keep_copy_before_output(&path).map_err(unwritable)?;
    new.persist(&path).map_err(|error| unwritable(error.error))?;
    cluster_runtime::sync_parent(&path).map_err(unwritable)?;
    if keys.cluster_secret {
        session.output.note(&describe_keys(manifest.cluster_keys.as_ref()));
    }
    Ok(session.output.object(&manifest)?)
}

/// Says which key the operator must keep.
fn describe_keys(keys: Option<&ClusterKeys>) -> String {
    const OTHER_KEY: &str = "--recipient or --passphrase-file chooses another key";
    let Some(ClusterKeys { secret, is_rotated, identities }) = keys else {
        return format!(
            "encrypted under the cluster secret: a restore needs it, and whoever has it can read the file. {OTHER_KEY}"
        );
    };
    let identities = format!("the identity.json of {}", identities.join(", or of "));
    match secret {
        Some(secret) if *is_rotated => format!(
            "encrypted under the cluster secret {secret}, which `secret export` saves: a restore needs that, or {identities}. {OTHER_KEY}"
        ),
        Some(_) => {
            format!("encrypted under the cluster secret: a restore needs it, or {identities}. {OTHER_KEY}")
        }
        None => format!(
            "no cluster secret decrypts this file: a restore needs {identities}. Keep a copy of that off these machines. {OTHER_KEY}"
        ),
    }
}

/// Resolves links, so that the rename replaces their target.
pub(super) fn destination(file: &Path) -> io::Result<PathBuf> {
    if file == Path::new("-") || file.metadata().is_ok_and(|found| !found.is_file()) {
        return Err(io::Error::other("it must be a regular file"));
    }
    file.canonicalize().or_else(|_| std::path::absolute(file))
}

/// Reads the download to its end. With `rewrite`, it also copies it to that file, under that passphrase.
fn verify(
    mut received: File,
    identity: Identity,
    rewrite: Option<(Passphrase, File)>,
) -> Result<Manifest, ReadError> {
    received.rewind()?;
    let mut rows = Encrypted::open(BufReader::new(received))?.with_identities(&[identity])?;
    let begin = |(passphrase, out)| Writer::with_passphrase(passphrase, &rows.manifest, out);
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

impl Text for Manifest {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let verdict = if self.lacks.is_empty() { "Complete" } else { "PARTIAL" };
        let guarded = self.contents.guarded().map(|list| format!(", {list}")).unwrap_or_default();
        writeln!(out, "{verdict} backup, without content | pins: {}{guarded}", self.contents.pins)
    }
}
