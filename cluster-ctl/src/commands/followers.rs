//! The `followers` commands (reference/followers.md).

use crate::{
    failure::Failure,
    output::Output,
    relative_time::{now, relative},
    session::Session,
    table::{Row, Tone},
    text::{Text, pins},
};
use clap::Subcommand;
use cluster_client::api_types::{
    FollowerInfo, FollowerInvitation, Followers, RootCoverage, Timestamp,
    core::{byte_size::ByteSize, invitation::Invitation},
};
use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

#[derive(Debug, Subcommand)]
pub(crate) enum FollowersCommand {
    /// Trust only the present peers, and print the line for volunteers
    #[command(after_help = "followers open\n\
        followers open --output follow.json")]
    Open {
        /// Also write a configuration to publish, which Go's ipfs-cluster-follow takes too
        #[arg(long, short, value_name = "file")]
        output: Option<PathBuf>,
        /// Do not ask first at a terminal
        #[arg(long, short)]
        yes: bool,
        /// Open although a writer is off, and so still trusts whoever has the secret
        #[arg(long)]
        force: bool,
    },
    /// Replace the secret, and so shut all volunteers out
    #[command(after_help = "followers close")]
    Close,
    /// List the followers, their shares and spot checks, and what they cover
    #[command(after_help = "followers ls")]
    Ls,
}

const DISCLOSED: &str = "Whoever has it can read all content and every pin's name and metadata, also those of tenants, and \
                         sees the addresses of the peers. They get no tokens or keys, and can change nothing.";

const QUESTION: [&str; 3] = [
    "This publishes a new cluster secret and the addresses of the peers. Whoever has them can read all content, and every pin's \
     name and metadata, also those of tenants.",
    "From then on, only the present peers and invited ones are trusted. That cannot be undone.",
    "Open the cluster? [y/N]",
];

pub(super) async fn followers(session: &mut Session, command: FollowersCommand) -> Result<(), Failure> {
    match command {
        FollowersCommand::Open { output, yes, force } => open(session, output, yes, force).await,
        FollowersCommand::Close => {
            let status = session.client.close_to_followers().await?;
            super::secret::print_status(session, &status)
        }
        FollowersCommand::Ls => Ok(session.output.object(&session.client.followers().await?)?),
    }
}

async fn open(
    Session { client, output }: &mut Session,
    file: Option<PathBuf>,
    yes: bool,
    force: bool,
) -> Result<(), Failure> {
    let cannot_write = |path: &Path, cause: &dyn std::fmt::Display| {
        Failure::client("writing the configuration", format!("{}: {cause}", path.display()))
    };
    if let Some(path) = file.as_ref().filter(|path| path.with_file_name("identity.json").exists()) {
        return Err(cannot_write(path, &"that is the folder of a peer; name another"));
    }
    if !yes && Output::can_ask() && !client.followers().await?.open && !output.agrees(&QUESTION).await {
        return Err(Failure::client("opening the cluster", "nothing was changed"));
    }
    let invitation =
        if force { client.force_open_to_followers().await? } else { client.open_to_followers().await? };
    output.note(&"The cluster is open. A volunteer follows it with this line, and a size of their choice:");
    output.object(&invitation)?;
    output.note(&DISCLOSED);
    invitation.notes.iter().for_each(|note| output.note(note));
    if let Some(path) = file {
        let target = path.canonicalize().unwrap_or_else(|_| path.clone());
        cluster_runtime::keep_copy_if_changed(&target, invitation.config.as_bytes())
            .and_then(|()| fs::write(&path, &invitation.config))
            .map_err(|error| cannot_write(&path, &error))?;
        output.note(&format!("Wrote {}, which gives the same access. Publish it at a URL, for `cluster-follow NAME run --init URL`.", path.display()));
    }
    Ok(())
}

impl Text for FollowerInvitation {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        // `echo` is built into shells, so the token is no argument of a process.
        let name =
            Invitation::read(&self.token).map(|invitation| invitation.suggested_name()).unwrap_or_default();
        writeln!(
            out,
            "echo {} | cluster-follow {name} run --init - --ipfs embedded --storage-max 10GB",
            self.token
        )
    }
}

impl Text for Followers {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        if self.followers.is_empty() {
            return writeln!(
                out,
                "no followers. With the Merkle-CRDT, `cluster-ctl followers open` prints the line for volunteers"
            );
        }
        let ago = |time: Timestamp| relative(time.unix_seconds(), now());
        for follower in by_name(self) {
            write!(out, "{} | {} | ", follower.peer.as_str(), follower.peername)?;
            match &follower.share {
                Some(share) => {
                    write!(
                        out,
                        "{}, {}",
                        part(self, share.pins),
                        ByteSize::readable(share.bytes, share.limit.unwrap_or(0))
                    )?;
                    share
                        .limit
                        .map_or(Ok(()), |limit| write!(out, " of {}", ByteSize::readable(limit, limit)))?;
                }
                None => write!(out, "share not known")?,
            }
            let state = if follower.online { "" } else { "OFFLINE, " };
            write!(
                out,
                " | {state}heard {} | {}",
                ago(follower.last_contact),
                follower.check.to_uppercase()
            )?;
            if !follower.checked_at.is_zero() {
                write!(out, ", checked {}", ago(follower.checked_at))?;
            }
            writeln!(out, "{}{}", if follower.detail.is_empty() { "" } else { ": " }, follower.detail)?;
        }
        coverage(self).try_for_each(|line| writeln!(out, "{line}"))
    }

    fn rows(&self) -> Vec<Row> {
        if self.followers.is_empty() {
            return Vec::new();
        }
        let rows = by_name(self).into_iter().map(|follower| {
            let state = if follower.online { ("online", Tone::Good) } else { ("offline", Tone::Neutral) };
            let tone = match &*follower.check {
                "passed" => Tone::Good,
                "failed" => Tone::Bad,
                _ => Tone::Neutral,
            };
            let share = follower.share.as_ref();
            Row::default()
                .text("NAME", &follower.peername)
                .state("STATE", state)
                .state("CHECK", (&follower.check, tone))
                .optional("PINS", share.map(|share| share.pins))
                .size("SIZE", share.map(|share| share.bytes))
                .size("LIMIT", share.and_then(|share| share.limit))
                .time("HEARD", follower.last_contact)
                .time("CHECKED", follower.checked_at)
                .whole("ID", &follower.peer)
                .notes([&follower.detail])
        });
        rows.chain([Row::default().notes(coverage(self))]).collect()
    }
}

fn by_name(all: &Followers) -> Vec<&FollowerInfo> {
    let mut followers = Vec::from_iter(&all.followers);
    followers.sort_by_key(|follower| &follower.peername);
    followers
}

fn part(all: &Followers, count: u64) -> String {
    let total = all.coverage.iter().sum::<u64>().max(1) as f64;
    format!("{} ({:.1} %)", held(all, count), 100.0 * count as f64 / total)
}

/// Followers take single shards.
fn held(all: &Followers, count: u64) -> String {
    if all.roots.is_empty() { pins(count) } else { format!("{count} whole pins and shards") }
}

/// Says how many pins have how many copies on followers.
fn coverage(all: &Followers) -> impl Iterator<Item = String> {
    const CAVEAT: &str = "A check proves that a follower can send a block, not that it stores it: it may fetch it from elsewhere.";
    let title = format!("volunteer copies{}:", if all.estimated { ", estimated from a sample" } else { "" });
    let counts = ["0", "1", "2", "3 or more"].into_iter().zip(all.coverage);
    let lines = counts.map(|(copies, pins)| format!("  > {copies:<9} : {}", part(all, pins)));
    let roots = all.roots.iter().map(|RootCoverage { cid, name, shards, held, estimated, .. }| {
        let about = if *estimated { "about " } else { "" };
        let percent = 100.0 * *held as f64 / (*shards).max(1) as f64;
        format!("  > {cid} | {name} | {about}{held} of {shards} shards ({percent:.1} %)")
    });
    let roots_title =
        all.roots.first().map(|_| "sharded roots, as far as the volunteers hold them together:".to_owned());
    [title].into_iter().chain(lines).chain(roots_title).chain(roots).chain([CAVEAT.to_owned()])
}
