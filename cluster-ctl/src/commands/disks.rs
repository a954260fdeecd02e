//! The `disks` commands (reference/disks.md).

use super::scope;
use crate::{
    failure::Failure,
    session::Session,
    table::{Row, Tone},
    text::Text,
    waiting::Waiting,
};
use clap::Subcommand;
use cluster_client::{
    Scope,
    api_types::{
        Disk,
        core::{byte_size::ByteSize, disk::DiskAction},
    },
};
use indicatif::BinaryBytes;
use std::{
    io::{self, Write},
    path::{Path, absolute},
};

/// Commands about disks.
#[derive(Debug, Subcommand)]
pub(crate) enum DisksCommand {
    /// Show the fill, errors and latency of each disk
    #[command(after_help = "disks ls")]
    Ls {
        /// Only those of the contacted peer
        #[arg(long)]
        local: bool,
    },
    /// Move the blocks of a disk of the contacted peer to its other disks
    #[command(after_help = "disks drain --wait /mnt/disk2")]
    Drain {
        /// As "disks ls" shows it
        path: String,
        /// Wait until the disk may be removed
        #[arg(short = 'w', long)]
        wait: bool,
    },
    /// Let a disk take blocks again
    #[command(after_help = "disks undrain /mnt/disk2")]
    Undrain {
        /// As "disks ls" shows it
        path: String,
    },
    /// Use the empty disk that is now mounted where another one was
    #[command(after_help = "disks replace /mnt/disk2")]
    Replace {
        /// As "disks ls" shows it
        path: String,
    },
}

pub(super) async fn disks(session: &mut Session, command: DisksCommand) -> Result<(), Failure> {
    let (action, path, wait) = match command {
        DisksCommand::Ls { local } => {
            let disks = session.client.disks(scope(local)).await?;
            disks.iter().try_for_each(|disk| session.output.object(disk))?;
            return if local { Ok(()) } else { name_silent_peers(session).await };
        }
        DisksCommand::Drain { path, wait } => (DiskAction::Drain, path, wait),
        DisksCommand::Undrain { path } => (DiskAction::Undrain, path, false),
        DisksCommand::Replace { path } => (DiskAction::Replace, path, false),
    };
    let path = absolute(&path).map_err(|error| Failure::client("parsing path", error))?;
    session.client.change_disk(action, &path.to_string_lossy()).await?;
    let mut waiting = Waiting::new();
    loop {
        let disks = waiting.poll(async || session.client.disks(Scope::Local).await).await?;
        let disk = disks
            .into_iter()
            .find(|disk| Path::new(&disk.path) == path)
            .filter(|disk| !wait || disk.status != "ok");
        let disk = disk.ok_or_else(|| Failure::client("draining", "somebody has ended the drain"))?;
        if !wait || disk.status == "drained" {
            return Ok(session.output.object(&disk)?);
        }
        let problems = String::from_iter(disk.drain_problems.iter().map(|problem| format!("; {problem}")));
        waiting
            .show_and_pause(session, format!("draining: {} left{problems}", BinaryBytes(disk.bytes)), &[])
            .await;
    }
}

async fn name_silent_peers(session: &mut Session) -> Result<(), Failure> {
    let mut peers = session.client.all_peers().await?;
    while let Some(peer) = peers.next().await.transpose()? {
        if !peer.error.is_empty() {
            session.output.note(&format!("warning: the disks of {} are not known: {}", peer.id, peer.error));
        }
    }
    Ok(())
}

impl Text for Disk {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let [bytes, capacity, free] =
            [self.bytes, self.capacity, self.free].map(|bytes| ByteSize::readable(bytes, self.capacity));
        let index = if self.has_index { " (index)" } else { "" };
        write!(out, "{} | {}{index} | {} | {bytes}", self.peername, self.path, self.status.to_uppercase())?;
        if self.capacity > 0 {
            write!(out, " of {capacity}, takes {free} more")?;
        }
        writeln!(out, " | Errors: {} | Latency: {:.1} ms", self.errors, self.latency_seconds * 1000.0)?;
        notes(self).try_for_each(|note| writeln!(out, "  > {note}"))
    }

    fn rows(&self) -> Vec<Row> {
        let tone = match &*self.status {
            "ok" => Tone::Good,
            "failed" => Tone::Bad,
            _ => Tone::Warning,
        };
        let capacity = Some(self.capacity).filter(|capacity| *capacity > 0);
        vec![
            Row::default()
                .text("PEER", &self.peername)
                .state("STATE", (&self.status, tone))
                .identifier("PATH", &self.path)
                .size("USED", self.bytes)
                .size("FREE", capacity.map(|_| self.free))
                .size("CAPACITY", capacity)
                .whole("ERRORS", self.errors)
                .whole("LATENCY", format!("{:.1} ms", self.latency_seconds * 1000.0))
                .optional("INDEX", self.has_index.then_some("yes"))
                .notes(notes(self)),
        ]
    }
}

/// Says why a disk has failed, whether it may be removed, and how much on it is unclaimed.
fn notes(disk: &Disk) -> impl Iterator<Item = String> {
    let verdict = match &*disk.status {
        "drained" if !disk.drain_problems.is_empty() => Some("it has no packs left"),
        "drained" if disk.has_index => Some("it has no packs, but keep it: the index stays there"),
        "drained" => Some("safe to remove: nothing needs this disk"),
        "failed" => Some(&*disk.error),
        _ => None,
    };
    let problems = disk.drain_problems.iter().map(|problem| format!("keep it: {problem}"));
    let unclaimed =
        (disk.unclaimed_bytes > 0).then(|| format!("unclaimed: {}", BinaryBytes(disk.unclaimed_bytes)));
    verdict.map(str::to_owned).into_iter().chain(problems).chain(unclaimed)
}
