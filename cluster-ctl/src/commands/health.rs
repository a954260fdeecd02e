//! The `health` and `ipfs` commands.

use crate::{cli::HealthCommand, dot, failure::Failure, session::Session};
use cluster_client::{Scope, api_types::json};
use std::{fs, io};

/// Runs `health` with one of its commands: `content`, `graph`, `metrics`, `alerts`, `crdt`, `raft` or `bandwidth`.
pub(super) async fn health(session: &mut Session, command: HealthCommand) -> Result<(), Failure> {
    match command {
        HealthCommand::Certificates { retry: false } => {
            session.print_all(session.client.certificates().await?).await
        }
        HealthCommand::Certificates { retry: true } => {
            session.print_all(session.client.retry_certificates().await?).await
        }
        HealthCommand::Content => {
            session.output.progress().set_message("asking the peers for their copies");
            let health = session.client.content_health().await?;
            session.output.object(&health)?;
            for (figure, _) in
                [("below-minimum", health.below_minimum), ("never-arrived", health.never_arrived)]
                    .iter()
                    .filter(|(_, pins)| *pins > 0)
            {
                session
                    .output
                    .note(&format!("These pins and their owners: cluster-ctl pin ls --health {figure}"));
            }
            if health.survives_losses == Some(0) && health.single_copy > 0 {
                session.output.note(&if health.peers.len() < 2 {
"To survive the loss of this machine, add a second one: cluster-ctl peers invite"
} else {
"To survive the loss of a peer, list these pins with `cluster-ctl pin ls --health single-copy`, and give \
                     each a second copy with `cluster-ctl pin edit -r 2 <CID>` (a tenant's: `tenant edit --replication 2`)"
});
            }
            match health.not_known {
                _ if health.safe => Ok(()),
                Some(_) if health.below_minimum == 0 => Err(Failure::NotKnown),
                _ => Err(Failure::NotSafe),
            }
        }
        HealthCommand::Graph { file, all_ipfs_peers } => {
            let graph = session.client.graph().await?;
            let mut drawing = Vec::new();
            if session.output.is_json() {
                json::to_indented(&graph, &mut drawing).map_err(io::Error::other)?;
            } else {
                dot::draw(&graph, all_ipfs_peers, &mut drawing)?;
            }
            if file.is_empty() {
                return Ok(session.output.bytes(&drawing)?);
            }
            cluster_runtime::keep_copy_before_output(std::path::Path::new(&file))
                .and_then(|()| fs::write(&file, &drawing))
                .map_err(|e| Failure::client("creating output file", format!("{file}: {e}")))
        }
        HealthCommand::Metrics { name: None } => {
            let names = session.client.metric_names().await?;
            Ok(session.output.array(&names)?)
        }
        HealthCommand::Metrics { name: Some(name) } => {
            let metrics = session.client.metrics(&name).await?;
            Ok(session.output.array(&metrics)?)
        }
        HealthCommand::Alerts => {
            let alerts = session.client.alerts().await?;
            Ok(session.output.array(&alerts)?)
        }
        HealthCommand::Crdt => {
            let health = session.client.crdt_health().await?;
            Ok(session.output.object(&health)?)
        }
        HealthCommand::Raft => {
            let health = session.client.raft_health().await?;
            Ok(session.output.object(&health)?)
        }
        HealthCommand::Bandwidth => {
            let bandwidth = session.client.bandwidth().await?;
            Ok(session.output.object(&bandwidth)?)
        }
    }
}

/// Runs `ipfs gc`: makes IPFS daemons delete blocks that are not pinned.
pub(super) async fn collect_garbage(session: &mut Session, scope: Scope) -> Result<(), Failure> {
    let outcome = session.client.collect_garbage(scope).await?;
    Ok(session.output.object(&outcome)?)
}
