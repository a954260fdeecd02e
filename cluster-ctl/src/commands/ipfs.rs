//! The `ipfs` commands.

use super::scope;
use crate::{
    failure::Failure,
    output::Output,
    session::Session,
    text::{Text, cid},
};
use clap::Subcommand;
use cluster_client::{ClientError, Scope, api_types::GlobalRepoGc};
use indicatif::BinaryBytes;
use std::io::{self, Write};

/// How many pins without a copy are named.
const NAMED_PINS: usize = 20;

/// Commands about IPFS daemons.
#[derive(Debug, Subcommand)]
pub(crate) enum IpfsCommand {
    /// Collect garbage on the daemons of all peers
    #[command(after_help = "ipfs gc\n\
        ipfs gc --local\n\
        ipfs gc --unclaimed")]
    Gc {
        /// Only on the daemon of the contacted peer
        #[arg(long)]
        local: bool,
        /// Also delete the blocks that embedded nodes have found, and that no pin claims
        #[arg(long)]
        unclaimed: bool,
        /// Do not ask before deleting unclaimed blocks
        #[arg(long, short, alias = "force", requires = "unclaimed")]
        yes: bool,
    },
}

pub(super) async fn ipfs(session: &mut Session, command: IpfsCommand) -> Result<(), Failure> {
    let IpfsCommand::Gc { local, unclaimed, yes } = command;
    let mut discarding = Ok(());
    if unclaimed {
        let has_any = describe_unclaimed(session, scope(local)).await?;
        if has_any
            && !yes
            && Output::can_ask()
            && !session.output.agrees(&["Really delete the unclaimed blocks? [y/N]"]).await
        {
            return Err(Failure::client("collecting garbage", "nothing was changed"));
        }
        discarding = discard_unclaimed(session, scope(local)).await;
    }
    session.output.progress().set_message("collecting garbage");
    session.output.object(&session.client.collect_garbage(scope(local)).await?)?;
    discarding
}

/// Says where unclaimed blocks are, and which pins may need them. Returns whether there are any.
async fn describe_unclaimed(session: &mut Session, scope: Scope) -> Result<bool, Failure> {
    let mut disks = session.client.disks(scope).await?;
    disks.retain(|disk| disk.unclaimed_bytes > 0);
    if disks.is_empty() {
        session.output.note(&"no disk has unclaimed blocks");
        return Ok(false);
    }
    for disk in disks {
        let size = BinaryBytes(disk.unclaimed_bytes);
        session.output.note(&format!("unclaimed: {size} on {} of {}", disk.path, disk.peername));
    }
    match pins_without_copy(session).await {
        Ok(cids) if cids.is_empty() => session.output.note(&"no pin is without a copy"),
        Ok(cids) => {
            session.output.note(&"these pins have no copy. Parts of them may be among the unclaimed blocks:");
            cids.iter().take(NAMED_PINS).for_each(|cid| session.output.note(&format!("  {cid}")));
            if cids.len() > NAMED_PINS {
                session.output.note(&"  and more: cluster-ctl pin ls --health no-copy");
            }
        }
        // A follower, for one, cannot tell.
        Err(error) => {
            session.output.note(&format!("warning: it is not known which pins have no copy: {error}"))
        }
    }
    Ok(true)
}

/// Stops at the first that is not named.
async fn pins_without_copy(session: &Session) -> Result<Vec<String>, ClientError> {
    let mut pins = session.client.counted_pins("no_copy").await?;
    let mut cids = Vec::new();
    while cids.len() <= NAMED_PINS
        && let Some(found) = pins.next().await.transpose()?
    {
        cids.push(cid(&found.pin.cid).to_string());
    }
    Ok(cids)
}

/// Fails if one of the peers has.
async fn discard_unclaimed(session: &mut Session, scope: Scope) -> Result<(), Failure> {
    session.output.progress().set_message("discarding unclaimed blocks");
    let mut failures = Vec::new();
    for outcome in session.client.discard_unclaimed(scope).await? {
        if !outcome.error.is_empty() {
            failures.push(format!("{}: {}", outcome.peername, outcome.error));
        } else if outcome.bytes > 0 {
            session.output.note(&format!(
                "{} has discarded {}",
                outcome.peername,
                BinaryBytes(outcome.bytes)
            ));
        }
    }
    if failures.is_empty() {
        Ok(())
    } else {
        Err(Failure::client("discarding unclaimed blocks", failures.join("; ")))
    }
}

impl Text for GlobalRepoGc {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        for (peer, gc) in self.peer_map.iter().flatten() {
            let name = if gc.peername.is_empty() { peer } else { gc.peername.as_str() };
            if !gc.error.is_empty() {
                writeln!(out, "{name:<15} | ERROR: {}", gc.error)?;
            } else {
                writeln!(out, "{name:<15}")?;
            }
            writeln!(out, "  > CIDs:")?;
            for key in gc.keys.iter().flatten() {
                if key.error.is_empty() {
                    writeln!(out, "    - {}", cid(&key.key))?;
                } else {
                    writeln!(out, "    - ERROR: {}", key.error)?;
                }
            }
        }
        Ok(())
    }
}
