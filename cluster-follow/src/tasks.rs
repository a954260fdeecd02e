//! Runs the commands of `cluster-follow` and prints their results.

use crate::{
    arguments::{Choices, InitArguments, RemoveArguments, RunArguments, Verb},
    program::{GO_NAME, Parsed, Task},
    running::{Api, RunningError},
};
use cluster_client::api_types::FollowerHealth;
use cluster_config::ByteSize;
use cluster_config::{ConfigFormat, Environment};
use cluster_daemon::print;
use cluster_daemon::{
    follow::{self, FollowError, Follower, Info, InitFollower, RemoveAnswer, SourceState, StopAnswer},
    say,
};
use indicatif::{BinaryBytes, HumanDuration};
use std::time::{Duration, UNIX_EPOCH};
use std::{
    io::{self, BufWriter, Write},
    path::Path,
};

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error(transparent)]
    Follow(#[from] FollowError),
    #[error(transparent)]
    Running(#[from] RunningError),
    #[error("cannot start the async runtime: {0}")]
    Runtime(#[source] io::Error),
}

/// Runs the task given on the command line.
pub(crate) fn perform(parsed: Parsed, environment: &Environment) -> Result<(), TaskError> {
    let Parsed { program, folder, task } = parsed;
    let named = |name: &str| Follower::new(program, &folder, name);
    match task {
        Task::ListAll => list_all(program, &folder),
        Task::Describe { name, help } => {
            show_info(&named(&name)?, environment)?;
            print(format_args!("\nAdditional help:\n\n-------------------\n\n{help}"));
            Ok(())
        }
        Task::Perform { name, verb } => {
            work(&named(&name).inspect(Follower::write_as_its_user)?, verb, environment)
        }
    }
}

/// Runs a command for one follower.
fn work(follower: &Follower, verb: Verb, environment: &Environment) -> Result<(), TaskError> {
    let name = follower.name();
    match verb {
        Verb::Info => show_info(follower, environment)?,
        Verb::Init(InitArguments { url, choices }) => {
            follow::init(follower, &options(follower, url, choices, environment), environment)?
        }
        Verb::Run(RunArguments { init: url, choices }) => {
            let options = options(follower, url, choices, environment);
            follow::run(&follow::init_or_renew(follower, &options, environment)?, environment)?;
        }
        Verb::List => list(follower, environment)?,
        Verb::Stop => match follow::stop(follower)? {
            StopAnswer::Stopped => say!("The follower peer for \"{name}\" has stopped."),
            StopAnswer::NotRunning => say!("The follower peer for \"{name}\" is not running."),
        },
        Verb::Remove(RemoveArguments { force }) => match follow::remove(follower, force)? {
            RemoveAnswer::Removed => say!("The follower peer for \"{name}\" is removed."),
            RemoveAnswer::Kept => say!("Nothing is removed."),
        },
        // `completions` and `man` were already handled during argument parsing.
        Verb::Manuals(_) => {}
    }
    Ok(())
}

fn options(
    follower: &Follower,
    url: Option<String>,
    Choices { ipfs, public, storage_max, bandwidth_max, gateway }: Choices,
    environment: &Environment,
) -> InitFollower {
    let gateway = gateway.or_else(|| environment.text("IPFS_GATEWAY").map(str::to_owned));
    // Scripts that invoke this binary as `ipfs-cluster-follow` expect a `service.json`.
    let format = if follower.program() == GO_NAME { ConfigFormat::Json } else { ConfigFormat::Toml };
    InitFollower {
        url,
        gateway,
        format,
        ipfs,
        public,
        limits: follow::Limits { storage: storage_max, bandwidth: bandwidth_max },
    }
}

fn list_all(program: &str, folder: &Path) -> Result<(), TaskError> {
    let names = follow::find_all(folder)?;
    if names.is_empty() {
        say!("\nNo clusters configured yet!\n");
        say!("To follow one, take the URL that its operators publish and run:\n");
        say!("{program} \"<name>\" init <template_URL>\n{program} \"<name>\" run\n");
        say!("Tip: \"{program} --help\" for help and examples.");
        return Ok(());
    }
    say!("Configurations found for {} follower peers. For info and help, try running:\n", names.len());
    for name in names {
        say!("{program} \"{name}\"");
    }
    say!("\nTip: \"{program} --help\" for help and examples.");
    Ok(())
}

fn show_info(follower: &Follower, environment: &Environment) -> Result<(), TaskError> {
    let Info { source, ipfs_online } = follow::info(follower, environment)?;
    let api = Api::of(follower, environment)?;
    let (online, figures, health, disks) = runtime()?.block_on(async {
        (api.answers().await, api.figures().await, api.health().await, api.disks().await)
    });
    say!("Information about follower peer for Cluster \"{}\":\n", follower.name());
    say!("Config folder: {}", follower.base().display());
    match source {
        SourceState::Available(url) => say!("Config source URL: Available ({url})"),
        SourceState::Failed { url, reason, has_copy } => {
            say!("Config source URL: failed retrieving configuration source ({url})");
            let copy =
                if has_copy { "the next start uses the saved copy" } else { "there is no saved copy yet" };
            eprintln!("{reason}; {copy}");
        }
        SourceState::Local(path) => {
            say!("Config source URL: none, the settings are in {}", path.display())
        }
    }
    say!("Cluster Peer online: {online}");
    say!("IPFS peer online: {}", ipfs_online.unwrap_or(online));
    for disk in disks.iter().flatten().filter(|disk| disk.status == "failed") {
        say!("Disk {}: FAILED, {}", disk.path, disk.error);
    }
    if let Some(figures) = figures {
        say!("Sync: {figures}");
        health.inspect(|health| show_health(health, &figures));
    }
    Ok(())
}

fn show_health(health: &FollowerHealth, figures: &follow::SyncFigures) {
    let FollowerHealth { connections, trusted_connections, trusted_heard, share, .. } = health;
    say!("Connections: {connections}, to trusted peers: {trusted_connections}");
    let heard = UNIX_EPOCH + Duration::from_secs(trusted_heard.unix_seconds().unsigned_abs());
    let silence = (!trusted_heard.is_zero()).then(|| heard.elapsed().unwrap_or_default());
    say!(
        "Trusted peer last heard: {}",
        silence.map_or("not since the start".to_owned(), |time| format!("{} ago", HumanDuration(time)))
    );
    let limit = share
        .limit
        .map(|limit| format!(" of at most {}", ByteSize::readable(limit, limit)))
        .unwrap_or_default();
    say!(
        "Held: {}{limit}, in {} of {} pins",
        ByteSize::readable(share.bytes, share.limit.unwrap_or(0)),
        share.pins,
        figures.pins
    );
    say!("Served since the start: {}", BinaryBytes(health.served_bytes));
    let open = figures.pinning + figures.errors;
    if *connections == 0 {
        say!(
            "Progress: NOT CONNECTED. It reaches no peer, so it gets no changes. Check the network, and ask the host."
        );
    } else if *trusted_connections == 0 && silence.is_none_or(|time| time > Duration::from_mins(1)) {
        say!("Progress: not known. It hears no trusted peer, so it may lack changes.");
    } else if figures.missing > 0 || figures.reconciling.is_some() {
        say!("Progress: receiving the pinset");
    } else if open > 0 {
        say!(
            "Progress: {} % of its pins are fetched, {open} left",
            100 * figures.pinned / (figures.pinned + open)
        );
    } else if share.pins == 0 && share.limit.is_some() && figures.pins > 0 {
        say!(
            "Progress: nothing is queued. If that lasts, no pin fits into --storage-max, or garbage takes the room: see the log."
        );
    } else {
        say!("Progress: nothing is queued");
    }
}

/// Lists the pins. If the peer is running, asks the peer; otherwise reads the pins from the store.
fn list(follower: &Follower, environment: &Environment) -> Result<(), TaskError> {
    follower.check_initialized()?;
    let api = Api::of(follower, environment)?;
    let mut out = BufWriter::new(io::stdout().lock());
    let done = if api.is_listened_on() {
        runtime()?.block_on(api.list(&mut out)).map_err(TaskError::from)
    } else {
        follow::list_stored(follower, environment, &mut out).map_err(TaskError::from).map(|has_shards| {
            if has_shards {
                eprintln!("These are whole pins and shards. While the follower runs, the list names the root of each shard.");
            }
        })
    };
    match done {
        // The reader of the output has closed the pipe, as `head` does. That is not an error.
        Err(
            TaskError::Running(RunningError::Output(error)) | TaskError::Follow(FollowError::Output(error)),
        ) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        done => done.and_then(|()| out.flush().or(Ok(()))),
    }
}

fn runtime() -> Result<tokio::runtime::Runtime, TaskError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(TaskError::Runtime)
}
