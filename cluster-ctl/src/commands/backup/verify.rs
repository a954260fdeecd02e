//! The command `backup verify` (reference/backup.md#verifying).

use super::{download::Download, earlier::decrypt_by_peer, printable, report::Report};
use crate::{failure::Failure, global_flags::GlobalArgs, output::Output, session::connect};
use clap::Args;
use cluster_backup::{Encrypted, Identity, Passphrase, ReadError, Reader};
use cluster_client::{
    BackupKeys, Client,
    api_types::core::{ClusterSecret, text},
};
use std::{
    env,
    fmt::Display,
    fs::File,
    io::BufReader,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::timeout;

/// A peer that takes longer for its first answer counts as absent. Requests have no time limit by default.
const CONTACT_LIMIT: Duration = Duration::from_secs(10);

/// Flags of `backup verify`.
#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// The file of "backup"
    #[arg(value_name = "file")]
    file: PathBuf,
    /// Decrypt with this identity.json or age key file [default: the cluster secret, or the keys of the peer]
    #[arg(short = 'i', long, value_name = "path")]
    identity: Option<PathBuf>,
    /// Decrypt with the passphrase in this file [default: the one in CLUSTER_BACKUP_PASSPHRASE, or ask]
    #[arg(long, value_name = "path")]
    passphrase_file: Option<PathBuf>,
}

fn failed(problem: impl Display) -> Failure {
    Failure::client("verifying the backup", problem)
}

impl VerifyArgs {
    fn unreadable(&self, problem: impl Display) -> Failure {
        failed(format!("{}: {problem}", self.file.display()))
    }
}

/// Takes no session, because a backup matters most when no peer is left.
pub(crate) async fn verify(
    global: &GlobalArgs,
    args: &VerifyArgs,
    output: &mut Output,
) -> Result<(), Failure> {
    let file = File::open(&args.file).map_err(|error| args.unreadable(error))?;
    let encrypted = Encrypted::open(BufReader::new(file)).map_err(|error| args.unreadable(error))?;
    let client = reach_peer(global).await;
    let (rows, key) = decrypt(global, args, client.as_ref().ok(), encrypted).await?;
    if !rows.manifest.is_supported() {
        return Err(args.unreadable("a later release has written it: use that release"));
    }
    let backup = printable(&rows.manifest);
    output.progress().begin();
    output.progress().set_message("verifying");
    let present = match &client {
        Ok(client) => fetch_present_state(client, &args.file).await,
        Err(cause) => Err(cause.clone()),
    };
    let differences = match &present {
        Ok(present) => present.compare_with(rows).map(Some),
        Err(_) => rows.checked().try_for_each(|row| row.map(drop)).map(|()| None),
    };
    output.progress().end();
    let report = Report {
        backup,
        key,
        differences: differences.map_err(|error| args.unreadable(error))?,
        cluster: present.as_ref().ok().map(|present| printable(&present.manifest)),
        not_compared: present.err(),
    };
    output.object(&report)?;
    output.finish()?;
    report.verdict()
}

/// Returns why no peer answers, otherwise.
async fn reach_peer(global: &GlobalArgs) -> Result<Client, String> {
    let reach = async {
        let client = connect(global).await.map_err(|failure| failure.to_string())?;
        client.version().await.map_err(|error| error.to_object().message)?;
        Ok(client)
    };
    timeout(CONTACT_LIMIT, reach).await.unwrap_or_else(|_| Err("the peer does not answer".to_owned()))
}

/// Takes a backup that nobody else can read, as one snapshot of the cluster.
async fn fetch_present_state(client: &Client, beside: &Path) -> Result<Download, String> {
    // The folder of the backups has room for one more, but it may be read-only, or that of a pipe.
    let folder = beside.canonicalize().ok().and_then(|file| Some(file.parent()?.to_owned()));
    let file = folder.and_then(|folder| tempfile::tempfile_in(folder).ok());
    let file =
        file.map_or_else(tempfile::tempfile, Ok).map_err(|error| format!("no temporary file: {error}"))?;
    let keys = BackupKeys { recipients: Vec::new(), cluster_secret: false };
    Download::fetch(client, keys, file, None).await.map_err(|failure| match failure {
        Failure::Call(error) => error.to_object().message,
        other => other.to_string(),
    })
}

/// Returns the rows, and says which key has fitted.
async fn decrypt(
    global: &GlobalArgs,
    args: &VerifyArgs,
    client: Option<&Client>,
    encrypted: Encrypted<BufReader<File>>,
) -> Result<(Reader<BufReader<File>>, String), Failure> {
    let unreadable = |error: ReadError| args.unreadable(error);
    // A key that is named is the one to be tested, so no other stands in for it.
    if encrypted.needs_passphrase() {
        let given = Passphrase::given(args.passphrase_file.as_deref()).map_err(failed)?;
        let passphrase = given.map_or_else(Passphrase::ask, Ok).map_err(failed)?;
        return Ok((encrypted.with_passphrase(passphrase).map_err(unreadable)?, "the passphrase".to_owned()));
    }
    if let Some(file) = &args.identity {
        let identities = Identity::read_all(file).map_err(failed)?;
        return Ok((encrypted.with_identities(&identities).map_err(unreadable)?, file.display().to_string()));
    }
    if args.passphrase_file.is_some() {
        return Err(args.unreadable("it is encrypted to a key, and no passphrase decrypts it"));
    }
    let at_hand =
        keys_at_hand(global).into_iter().find(|(identities, _)| encrypted.header().is_for(identities));
    if let Some((identities, key)) = at_hand {
        return Ok((encrypted.with_identities(&identities).map_err(unreadable)?, key));
    }
    let client = client.ok_or_else(|| unreadable(ReadError::WrongKey))?;
    // Whatever keeps the peer from trying its keys, a key of the user's own is the way out.
    let rows =
        decrypt_by_peer(client, encrypted).await.unwrap_or(Err(ReadError::WrongKey)).map_err(unreadable)?;
    Ok((rows, "a key of the running peer; --identity tests your own copy".to_owned()))
}

/// Lists the cluster secrets that this program was given, and the identity of the peer on this machine, each with its name.
fn keys_at_hand(global: &GlobalArgs) -> Vec<(Vec<Identity>, String)> {
    let secret_file = global.connection().ok().and_then(|connection| connection.secret_file);
    let secrets = [
        Some(String::from(&*global.secret)),
        secret_file.and_then(|file| text::read(&file).ok()),
        env::var("CLUSTER_SECRET").ok(),
    ];
    let of_secret = |text: String| Identity::of_cluster(&ClusterSecret::parse_hex(text.trim()).ok()?).ok();
    let of_secrets = Vec::from_iter(secrets.into_iter().flatten().filter_map(of_secret));
    let mut keys = vec![(of_secrets, "the cluster secret".to_owned())];
    let folder = env::var_os("IPFS_CLUSTER_PATH").map(PathBuf::from);
    let folder = folder.or_else(|| Some(env::home_dir()?.join(".ipfs-cluster")));
    if let Some(file) = folder.map(|folder| folder.join("identity.json"))
        && let Ok(identities) = Identity::read_all(&file)
    {
        keys.push((identities, file.display().to_string()));
    }
    keys
}
