//! The `secret` commands (reference/trust.md#rotating-the-secret).

use crate::{failure::Failure, session::Session, text::Text};
use clap::Subcommand;
use cluster_client::api_types::SecretStatus;
use cluster_runtime::{OldFile, PRIVATE, make_way_for_output, replace_file};
use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

#[derive(Debug, Subcommand)]
pub(crate) enum SecretCommand {
    /// Give the peers a new secret, without a restart
    ///
    /// From now on, the old one admits only the listed peers. One that is off fetches the new one when it is back.
    #[command(after_help = "secret rotate")]
    Rotate {
        /// Also give it to all followers, and so to anybody who has the old secret
        #[arg(long)]
        followers: bool,
        /// Do so although a silent writer is not known to be off. Make sure that it is
        #[arg(long)]
        force: bool,
    },
    /// Stop accepting the old secret
    #[command(after_help = "secret retire")]
    Retire {
        /// Do so although a peer has not confirmed the new one
        #[arg(long)]
        force: bool,
    },
    /// Show which peers have the newest secret
    #[command(after_help = "secret status")]
    Status,
    /// Write the newest secret to a private file
    #[command(after_help = "secret export cluster.secret")]
    Export {
        /// The file, which also serves as cluster.secret_file
        #[arg(value_name = "file")]
        file: PathBuf,
    },
}

pub(super) async fn secret(session: &mut Session, command: SecretCommand) -> Result<(), Failure> {
    let status = match command {
        SecretCommand::Rotate { followers, force } => session.client.rotate_secret(followers, force).await?,
        SecretCommand::Retire { force } => session.client.retire_secret(force).await?,
        SecretCommand::Status => session.client.secret_status().await?,
        SecretCommand::Export { file } => {
            let text = session.client.export_secret().await?.secret + "\n";
            let written = super::backup::destination(&file).and_then(|path| {
                make_way_for_output(&path, |old| judge_secret(old, &text))
                    .and_then(|()| replace_file(&path, PRIVATE, text.as_bytes()))
            });
            return written.map_err(|error| {
                Failure::client("writing the secret", format!("{}: {error}", file.display()))
            });
        }
    };
    print_status(session, &status)
}

/// An earlier secret may be the only key of a backup.
fn judge_secret(old: &Path, secret: &str) -> io::Result<OldFile> {
    let is_same = OldFile::of_report(old, |text| text.trim() == secret.trim())? == OldFile::Superseded;
    Ok(if is_same {
        OldFile::Superseded
    } else {
        OldFile::Needed("it has another secret, or none".to_owned())
    })
}

pub(super) fn print_status(
    Session { output, .. }: &mut Session,
    status: &SecretStatus,
) -> Result<(), Failure> {
    output.object(status)?;
    status.notes.iter().for_each(|note| output.note(note));
    Ok(())
}

impl Text for SecretStatus {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let old = match (self.generation, self.accepts_old, self.with_followers) {
            (0, ..) => return writeln!(out, "Secret {} | never rotated", self.fingerprint),
            (_, false, _) => "is retired",
            (_, true, true) => "still admits everybody",
            (_, true, false) => "still admits these peers",
        };
        writeln!(out, "Secret {} | rotation {} | the old one {old}", self.fingerprint, self.generation)?;
        self.recipients.iter().try_for_each(|one| {
            writeln!(out, "  > {} | {} | {}", one.peer, one.peername, one.state.to_uppercase())
        })
    }
}
