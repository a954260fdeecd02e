//! The command `backup` (`docs/guides/backup.md`).
//!
//! The peer encrypts, also to a key that lives only as long as this command. With that key, the file is read back before it
//! replaces an earlier one, and is encrypted again under a passphrase, which thus never leaves this machine.

mod download;
mod earlier;
mod report;
mod verify;

pub(super) use verify::verify;

use crate::{
    failure::{Failure, eprint_line},
    platform,
    session::Session,
    text::Text,
};
use clap::{Args, Subcommand};
use cluster_backup::{ClusterKeys, Manifest, Passphrase, Recipient, parse_recipients, read_recipients};
use cluster_client::BackupKeys;
use download::Download;
use std::{
    fmt::Display,
    io::{self, Write},
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

/// Flags of `backup`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(crate) struct BackupArgs {
    #[command(subcommand)]
    pub(super) command: Option<BackupCommand>,
    /// Where to write it. An existing file is kept under another name, unless the new one lacks nothing of it
    #[arg(value_name = "file", required = true)]
    file: Option<PathBuf>,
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
    /// Write no partial backup, also if it lacks only what a Kubo has of its own
    #[arg(long)]
    require_complete: bool,
}

/// The commands below `backup`.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Check a backup, show what it holds, and compare that with the cluster
    ///
    /// The file is checked even if no peer answers. The status is 3 if the cluster has lost something that the file has, and 4
    /// if the file is partial.
    #[command(after_help = "backup verify cluster.backup\n\
        backup verify --identity key.txt cluster.backup")]
    Verify(verify::VerifyArgs),
}

fn failed(problem: impl Display) -> Failure {
    Failure::client("backing up", problem)
}

fn unwritable(file: &Path) -> impl Fn(io::Error) -> Failure + Copy {
    move |error| failed(format!("cannot write {}: {error}", file.display()))
}

pub(super) async fn backup(session: &mut Session, args: &BackupArgs) -> Result<(), Failure> {
    let file = args.file.as_deref().ok_or_else(|| failed("name a file"))?;
    let path = destination(file).map_err(unwritable(file))?;
    // Keeping it under another name would not do: the next run would take the backup for its key.
    let mut key_files = args.passphrase_file.iter().chain(&args.recipients_file);
    if key_files.any(|key_file| key_file.canonicalize().is_ok_and(|key_file| key_file == path)) {
        return Err(failed(format!("{} has the key of the backup: name another file", file.display())));
    }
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
    let saved = platform::until_signal(save(session, args, &path, &recipients, passphrase)).await;
    saved.unwrap_or_else(|signal| signal.end_program())
}

async fn save(
    session: &mut Session,
    args: &BackupArgs,
    path: &Path,
    recipients: &[Recipient],
    passphrase: Option<Passphrase>,
) -> Result<(), Failure> {
    let unwritable = unwritable(path);
    let folder = path.parent().unwrap_or(path);
    // A temporary file has the mode 0600.
    let new = NamedTempFile::with_prefix_in(".backup-", folder).map_err(unwritable)?;
    let out = new.reopen().map_err(unwritable)?;
    let (received, rewrite) = match passphrase.clone() {
        Some(passphrase) => (tempfile::tempfile_in(folder).map_err(unwritable)?, Some((passphrase, out))),
        None => (out, None),
    };
    let keys = BackupKeys {
        recipients: recipients.iter().map(Recipient::to_string).collect(),
        cluster_secret: recipients.is_empty() && rewrite.is_none(),
    };
    let has_cluster_keys = keys.cluster_secret;
    session.output.progress().set_message("backing up");
    let download = Download::fetch(&session.client, keys, received, rewrite).await?;
    let manifest = printable(&download.manifest);
    session.output.progress().end();
    manifest.lacks.iter().for_each(|what| eprint_line(&format!("warning: the backup lacks {what}")));
    if args.require_complete && !manifest.lacks.is_empty() {
        eprint_line(&"nothing was written");
        return Err(Failure::NotKnown);
    }
    new.as_file().sync_all().map_err(unwritable)?;
    if cluster_runtime::has_content(path) {
        let old_file = earlier::judge(&session.client, path, download, passphrase).await;
        cluster_runtime::make_way_for_output(path, |_| old_file).map_err(unwritable)?;
    }
    new.persist(path).map_err(|error| unwritable(error.error))?;
    cluster_runtime::sync_parent(path).map_err(unwritable)?;
    if has_cluster_keys {
        session.output.note(&describe_keys(manifest.cluster_keys.as_ref()));
    }
    session.output.object(&manifest)?;
    // cron reports only the status. What a Kubo has of its own stays outside every night, so that is no failure.
    if manifest.lacks_cluster_state() { Err(Failure::NotKnown) } else { Ok(()) }
}

/// Leaves out the IDs of backups, which are many, and only for this program.
fn printable(manifest: &Manifest) -> Manifest {
    let mut manifest = manifest.clone();
    manifest.ancestry = Default::default();
    manifest.original = None;
    manifest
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

impl Text for Manifest {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let verdict = if self.lacks.is_empty() { "Complete" } else { "PARTIAL" };
        writeln!(out, "{verdict} backup, without content | {}", self.contents.listed())
    }
}
