//! The `disks` commands (reference/disks.md).

use super::waiting::Waiting;
use crate::{cli::DisksCommand, failure::Failure, session::Session};
use cluster_client::{Scope, api_types::core::disk::DiskAction};
use indicatif::BinaryBytes;
use std::path::{Path, absolute};

pub(super) async fn disks(session: &mut Session, command: DisksCommand) -> Result<(), Failure> {
    let (action, path, wait) = match command {
        DisksCommand::Ls { local } => {
            let disks = session.client.disks(if local { Scope::Local } else { Scope::Cluster }).await?;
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
