//! The commands. Each function calls the API and prints the result.

mod access;
mod add;
mod backup;
mod deny;
mod disks;
mod files;
mod follow;
mod followers;
mod health;
mod history;
mod name_keys;
mod name_options;
mod names;
mod parse;
mod peer_names;
mod peers;
mod pin_many;
mod pin_options;
mod pins;
mod publish;
mod repairs;
mod restore;
mod search;
mod settle;
mod status;
mod tenants;
mod waiting;
mod watch;

use crate::{
    cli::{Cli, Command, IpfsCommand, RepairCommand},
    exit::Exit,
    failure::Failure,
    output::Output,
    session::{Session, connect},
};
use cluster_cli::Program;
use cluster_client::Scope;
use std::{io, process::ExitCode};

/// Runs the command and returns the exit code.
pub(crate) async fn run(program: &Program, cli: Cli, mut output: Output) -> ExitCode {
    let Cli { global, command } = cli;
    let client = match &command {
        Command::Commands => return print(Ok(program.commands().join("\n") + "\n"), output),
        Command::Manuals(manuals) => return print(program.manuals(manuals), output),
        _ => match connect(&global).await {
            Ok(client) => client,
            Err(failure) => return failure.report(&mut output),
        },
    };
    output.progress().begin();
    let mut session = Session { client, output };
    let done = dispatch(&mut session, command).await;
    // If the command failed, its buffered output is still flushed, either by `report` or when `session` is dropped.
    match done.and_then(|()| Ok(session.output.flush()?)) {
        Ok(()) => Exit::Success.into(),
        Err(failure) => {
            session.output.progress().end();
            failure.report(&mut session.output)
        }
    }
}

async fn dispatch(session: &mut Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Id => peers::id(session).await,
        Command::Add(args) => add::add(session, *args).await,
        Command::Get(args) => crate::get::get(session, &parse::parse_path(&args.path)?, &args).await,
        Command::Backup(args) => backup::backup(session, &args).await,
        Command::Publish(args) => publish::publish(session, args).await,
        Command::Name(command) => names::name(session, command).await,
        Command::Files(command) => files::files(session, command).await,
        Command::Token(command) => access::token(session, command).await,
        Command::Tenant(command) => tenants::tenant(session, command).await,
        Command::Followers(command) => followers::followers(session, command).await,
        Command::Disks(command) => disks::disks(session, command).await,
        Command::Deny(command) => deny::deny(session, command).await,
        Command::Audit(args) => access::audit(session, args).await,
        Command::History { command } => history::history(session, command).await,
        Command::Peers(command) => peers::peers(session, command).await,
        Command::Pin(command) => pins::pin(session, command).await,
        Command::Status { cids, local, filter, search, watch, verbose } => {
            if verbose {
                session.client = session.client.verbose();
            }
            let request =
                status::Request { cids: &cids, scope: scope(local), filter: &filter, search: &search, watch };
            status::status(session, request).await
        }
        Command::Rebalance { dry_run: true, .. } => repairs::plan_rebalance(session).await,
        Command::Rebalance { stop: true, .. } => Ok(session.client.stop_rebalance().await?),
        Command::Rebalance { wait, .. } => repairs::rebalance(session, wait).await,
        Command::Repair(RepairCommand::Pause) => Ok(session.client.pause_repairs().await?),
        Command::Repair(RepairCommand::Resume) => Ok(session.client.resume_repairs().await?),
        Command::Watch { cursor, no_follow } => watch::watch(session, cursor, !no_follow).await,
        Command::Totals => Ok(session.output.object(&session.client.totals().await?)?),
        Command::Recover { cid, local } => status::recover(session, cid.as_deref(), scope(local)).await,
        Command::Version => peers::version(session).await,
        Command::Health(command) => health::health(session, command).await,
        Command::Ipfs(IpfsCommand::Gc { local }) => {
            session.output.progress().set_message("collecting garbage");
            health::collect_garbage(session, scope(local)).await
        }
        Command::Manuals(_) | Command::Commands => Ok(()),
    }
}

/// Prints the output of a command that runs without contacting a peer, such as `completions`.
fn print(text: io::Result<String>, mut output: Output) -> ExitCode {
    let text = text.map_err(|error| Failure::client("making manuals", error));
    let printed = text.and_then(|text| Ok(output.bytes(text.as_bytes()).and_then(|()| output.flush())?));
    match printed {
        Ok(()) => Exit::Success.into(),
        Err(failure) => failure.report(&mut output),
    }
}

fn scope(local: bool) -> Scope {
    if local { Scope::Local } else { Scope::Cluster }
}
