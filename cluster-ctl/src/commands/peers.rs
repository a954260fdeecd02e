//! The `peers` commands, and the text output of `id` and `version`.

use crate::{
    domains::peers_at,
    failure::{Failure, eprint_line},
    peer_names::find_peer,
    session::Session,
    table::{Row, Tone},
    text::{Text, amount, pins, problem_line, site_in},
    waiting::Waiting,
};
use clap::Subcommand;
use cluster_client::{
    Multiaddr, PeerAddress, PeerId, Scope,
    api_types::{
        AddrText, Drain, Id, Invitation, PeerTags, PeerTrust, Version,
        core::policy::{SITE, Tags},
    },
};
use futures_util::TryStreamExt;
use indicatif::{BinaryBytes, HumanDuration};
use std::{
    io::{self, IsTerminal, Write, stdout},
    time::{Duration, Instant},
};

/// Commands about peers.
#[derive(Debug, Subcommand)]
pub(crate) enum PeersCommand {
    /// List the peers and their IPFS daemons
    #[command(after_help = "peers ls\n\
        peers ls --all")]
    Ls {
        /// Also list the peers that have fallen silent, and say why each is trusted
        #[arg(short = 'a', long)]
        all: bool,
    },
    /// Print a secret token with which a new machine joins
    ///
    /// There, run "cluster-service init --join" with the token, and then "cluster-service daemon".
    #[command(after_help = "peers invite\n\
        peers invite --follower")]
    Invite {
        /// Invite somebody who may only follow the pinset
        #[arg(long)]
        follower: bool,
        /// Invite a follower although a writer is off, and so still trusts whoever has the secret
        #[arg(long, requires = "follower")]
        force: bool,
    },
    /// Add a peer to the cluster
    ///
    /// The contacted peer connects to the new peer. A peer that was removed with --forget is trusted again.
    #[command(after_help = "peers add /ip4/192.0.2.7/tcp/9096/p2p/$PEER_ID")]
    Add {
        /// The peer's ID, or an address that ends in /p2p/<peer ID>; /dnsaddr/<domain> adds all peers that the domain
        /// lists
        #[arg(value_name = "peer ID|multiaddress")]
        peer: String,
        /// Further addresses of the peer
        #[arg(value_name = "multiaddress")]
        addresses: Vec<String>,
    },
    /// Move all pins away from a peer, and give it no new ones
    ///
    /// The drain goes on across restarts. Run the command again to see how far it is.
    #[command(after_help = "peers drain --wait beta")]
    Drain {
        /// The peer to empty
        #[arg(value_name = "peer ID|name")]
        peer: String,
        /// Wait until the peer is safe to switch off
        #[arg(long)]
        wait: bool,
    },
    /// End a drain, so that the peer gets pins again
    #[command(after_help = "peers undrain beta")]
    Undrain {
        /// The peer
        #[arg(value_name = "peer ID|name")]
        peer: String,
    },
    /// Remove a peer from the cluster
    ///
    /// If the peer is running, the copies that pins need are first made on other peers.
    ///
    /// If that is not possible, or takes long, the command fails and says how many pins are at risk.
    ///
    /// With Raft the peer stops, and its pins are reallocated unless disable_repinning is set.
    ///
    /// With CRDT, it needs --forget. Run it on one peer: all stop trusting the removed one.
    #[command(after_help = "peers rm --forget beta")]
    Rm {
        /// The peer to remove
        #[arg(value_name = "peer ID|name")]
        peer: String,
        /// Stop trusting the peer and refuse its connections until it is added again; its pins are reallocated
        #[arg(long)]
        forget: bool,
        /// Do not copy first, even if the peer has copies that pins need
        #[arg(long)]
        force: bool,
    },
    /// Make a member a voter (Raft)
    #[command(after_help = "peers promote beta")]
    Promote {
        /// The member
        #[arg(value_name = "peer ID|name")]
        peer: String,
    },
    /// Make a member a learner, which does not vote (Raft)
    #[command(after_help = "peers demote beta")]
    Demote {
        /// The member
        #[arg(value_name = "peer ID|name")]
        peer: String,
    },
}

/// Runs one of the commands of `peers`.
pub(super) async fn peers(session: &mut Session, command: PeersCommand) -> Result<(), Failure> {
    let client = session.client.clone();
    let find =
        async |text: &str| find_peer(&client, text).await.map_err(|e| Failure::client("parsing peer ID", e));
    match command {
        PeersCommand::Ls { all: true } => list_all(session, true).await,
        // No script of Go reads a table.
        PeersCommand::Ls { all: false } if session.output.table().is_some() => list_all(session, false).await,
        PeersCommand::Ls { all: false } => list_members(session).await,
        PeersCommand::Invite { follower, force } => invite(session, follower, force).await,
        PeersCommand::Add { peer, addresses } => {
            let new_peers = match peers_at(&peer).await? {
                Some(peers) => peers.into_iter().collect(),
                None if peer.starts_with('/') => vec![parse_new_peer(&peer, &addresses)?],
                None => {
                    let peer = find(&peer).await?;
                    vec![(peer, addresses_of(peer, &addresses)?)]
                }
            };
            for (peer, addresses) in new_peers {
                let id = session.client.add_peer(&peer, &addresses).await?;
                session.output.object(&id)?;
            }
            Ok(())
        }
        PeersCommand::Rm { peer, forget, force } => remove(session, &find(&peer).await?, forget, force).await,
        PeersCommand::Drain { peer, wait } => drain(session, &find(&peer).await?, wait).await,
        PeersCommand::Undrain { peer } => Ok(session.client.undrain(&find(&peer).await?).await?),
        PeersCommand::Promote { peer } => Ok(session.client.set_voter(&find(&peer).await?, true).await?),
        PeersCommand::Demote { peer } => Ok(session.client.set_voter(&find(&peer).await?, false).await?),
    }
}

/// A peer in `peers ls`.
#[derive(serde::Serialize)]
struct ListedPeer<'a> {
    #[serde(flatten)]
    id: Id,
    #[serde(skip_serializing_if = "Option::is_none")]
    trust: Option<&'a PeerTrust>,
    #[serde(skip)]
    tags: Option<&'a Tags>,
}

impl Text for ListedPeer<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        self.id.write_text(out)?;
        self.trust.iter().try_for_each(|trust| {
            writeln!(out, "  > {}: {}", if trust.trusted { "Trusted" } else { "Not trusted" }, trust.detail)
        })
    }

    fn rows(&self) -> Vec<Row> {
        let Id { id, peername, error, ipfs, cluster_peers, .. } = &self.id;
        let (state, problem) = match (&**error, &*ipfs.error) {
            ("", "") => (("up", Tone::Good), ""),
            ("", problem) => (("no IPFS", Tone::Bad), problem),
            (problem, _) => (("down", Tone::Bad), problem),
        };
        let trust =
            self.trust.map(|trust| format!("{}: {}", if trust.trusted { "yes" } else { "no" }, trust.detail));
        let other_tags = self.tags.into_iter().flatten().filter(|(key, _)| *key != SITE);
        let other_tags = other_tags.map(|(key, value)| format!("{key}={value}"));
        // A peer that is down does not say its name.
        let named = match peername.is_empty() {
            true => Row::default().peers("NAME", [id.as_str()]),
            false => Row::default().text("NAME", peername),
        };
        vec![
            named
                .state("STATE", state)
                .optional("SITE", self.tags.and_then(site_in))
                .identifier("ID", id)
                .optional(
                    "SEES",
                    cluster_peers
                        .as_ref()
                        .filter(|_| error.is_empty())
                        .map(|peers| peers.len().saturating_sub(1)),
                )
                .text("TAGS", Vec::from_iter(other_tags).join(" "))
                .text("TRUSTED", trust.unwrap_or_default())
                .notes([problem.replace('\n', " ")]),
        ]
    }
}

async fn list_all(Session { client, output }: &mut Session, with_trust: bool) -> Result<(), Failure> {
    // Go peers and tenants get neither the report nor the tags.
    let report = if with_trust { client.trust().await.ok() } else { None }.unwrap_or_default();
    let tags: Vec<PeerTags> = async { client.tags().await?.try_collect().await }.await.unwrap_or_default();
    let mut all = client.all_peers().await?;
    while let Some(id) = all.try_next().await? {
        let trust = report.peers.iter().find(|trust| trust.peer == id.id);
        let tags = tags.iter().find(|tagged| tagged.peer == id.id).map(|tagged| &tagged.tags);
        output.object(&ListedPeer { id, trust, tags })?;
    }
    Ok(())
}

/// As in Go, a peer whose ping has expired is not listed, and scripts wait for that. So only a person is told of it.
async fn list_members(Session { client, output }: &mut Session) -> Result<(), Failure> {
    let mut members = client.peers().await?;
    let mut listed = Vec::new();
    while let Some(member) = members.next().await.transpose()? {
        listed.push(member.id.clone());
        output.object(&ListedPeer { id: member, trust: None, tags: None })?;
    }
    if stdout().is_terminal()
        && !output.is_json()
        && let Ok(mut all) = client.all_peers().await
    {
        while let Some(Ok(peer)) = all.next().await {
            if !peer.error.is_empty() && !listed.contains(&peer.id) {
                output.note(&format!("silent, and not listed: {} {}", peer.id, peer.peername));
            }
        }
    }
    Ok(())
}

async fn remove(session: &mut Session, peer: &PeerId, forget: bool, force: bool) -> Result<(), Failure> {
    // First, because the contacted peer may be the one that goes. A Go peer has no such list.
    let roots = session.client.files(None).await.unwrap_or_default();
    match force {
        true => session.client.force_remove_peer(peer, forget).await?,
        false => session.client.remove_peer(peer, forget).await?,
    }
    if roots.iter().any(|root| root.peer.as_str() == peer.to_string()) {
        session.output.note(&format!(
            "the peer had files (MFS): `cluster-ctl files take {peer}` takes them over. If it was silent or removed by force, \
             it is not known whether newer files are left behind on its disk"
        ));
    }
    Ok(())
}

const PARSING: &str = "parsing address";

/// Parses the arguments of `peers add`. `text` is a multiaddress ending in `/p2p/<peer ID>`; `more` holds additional
/// addresses of the same peer.
fn parse_new_peer(text: &str, more: &[String]) -> Result<(PeerId, Vec<Multiaddr>), Failure> {
    let first = text.parse::<PeerAddress>().map_err(|e| Failure::client(PARSING, e))?;
    let peer = first.peer().ok_or_else(|| {
        Failure::client(PARSING, format!("\"{text}\" has no peer ID: add /p2p/<peer ID> at its end"))
    })?;
    let all = first.has_place().then(|| text.to_owned()).into_iter().chain(more.iter().cloned());
    Ok((peer, addresses_of(peer, &Vec::from_iter(all))?))
}

fn addresses_of(peer: PeerId, texts: &[String]) -> Result<Vec<Multiaddr>, Failure> {
    let whole = |text: &String| text.parse::<PeerAddress>()?.of(peer);
    texts.iter().map(|text| whole(text).map_err(|e| Failure::client(PARSING, e))).collect()
}

async fn invite(session: &mut Session, follower: bool, force: bool) -> Result<(), Failure> {
    let invitation = if force {
        session.client.force_invite_follower().await?
    } else {
        session.client.invite(follower).await?
    };
    session.output.object(&invitation)?;
    session.output.flush()?;
    let power =
        if follower { "read the pinset and all content" } else { "join, read all content, and unpin it" };
    // Only a peer with an embedded node has disks.
    let has_node = session.client.disks(Scope::Local).await.is_ok_and(|disks| !disks.is_empty());
    let ipfs = if has_node { " --ipfs embedded" } else { "" };
    eprint_line(&format!(
        "\nThis token is a secret: whoever has it can {power}.\nOn the new machine, run this and paste the token:\n\n    \
         cluster-service init{ipfs} --join -\n    cluster-service daemon"
    ));
    invitation.notes.iter().for_each(|note| eprint_line(&format!("\n{note}")));
    Ok(())
}

/// How long `drain --wait` waits for a peer that falls silent, once nothing is left to move. A restart is usually over by then.
const SILENCE: Duration = Duration::from_secs(30);

async fn drain(session: &mut Session, peer: &PeerId, wait: bool) -> Result<(), Failure> {
    session.client.drain(peer).await?;
    let mut waiting = Waiting::new();
    let mut answered = None;
    loop {
        let drain = waiting.poll(async || session.client.drain_progress(peer).await).await?;
        if !drain.draining {
            return Err(Failure::client("draining", "somebody has ended the drain"));
        }
        if drain.safe_to_switch_off || !wait {
            return Ok(session.output.object(&drain)?);
        }
        if !drain.silent {
            answered = Some(Instant::now());
        } else if drain.not_known.is_some() && answered.is_none_or(|last| last.elapsed() >= SILENCE) {
            session.output.object(&drain)?;
            return Err(Failure::NotKnown);
        }
        waiting.show_and_pause(session, left_to_drain(&drain), &drain.problems).await;
    }
}

impl Text for Id {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        if !self.error.is_empty() {
            let name = if self.peername.is_empty() {
                String::new()
            } else {
                format!(" (the peer {:?})", self.peername)
            };
            return writeln!(out, "{} | ERROR: {}{name}", self.id, self.error);
        }
        let others = self.cluster_peers.as_ref().map_or(0, Vec::len).saturating_sub(1);
        writeln!(out, "{} | {} | Sees {others} other peers", self.id, self.peername)?;
        writeln!(out, "  > Addresses:")?;
        write_sorted(&self.addresses, out)?;
        if !self.ipfs.error.is_empty() {
            return writeln!(out, "  > IPFS ERROR: {}", self.ipfs.error);
        }
        writeln!(out, "  > IPFS: {}", self.ipfs.id.as_deref().unwrap_or_default())?;
        write_sorted(&self.ipfs.addresses, out)
    }
}

fn write_sorted(addresses: &Option<Vec<AddrText>>, out: &mut dyn Write) -> io::Result<()> {
    let mut sorted: Vec<&AddrText> = addresses.iter().flatten().collect();
    sorted.sort();
    sorted.into_iter().try_for_each(|address| writeln!(out, "    - {address}"))
}

impl Text for Version {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.version)
    }
}

impl Text for Invitation {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.word)
    }
}

fn left_to_drain(drain: &Drain) -> String {
    if let Some(cause) = &drain.not_known {
        return format!("NOT KNOWN: {cause}");
    }
    let bytes =
        drain.bytes_left.filter(|bytes| *bytes > 0).map(|bytes| format!(" and {}", BinaryBytes(bytes)));
    let time = drain.seconds_left.map(|left| format!(", about {}", HumanDuration(Duration::from_secs(left))));
    let shards =
        (drain.shards_left > 0).then(|| format!(" ({})", amount(drain.shards_left, ("shard", "shards"))));
    format!(
        "draining: {}{}{} left{}",
        pins(drain.pins_left),
        shards.unwrap_or_default(),
        bytes.unwrap_or_default(),
        time.unwrap_or_default()
    )
}

impl Text for Drain {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        match self.safe_to_switch_off {
            true if self.problems.is_empty() => writeln!(out, "drained: safe to switch off")?,
            true => writeln!(out, "drained: safe to switch off, but these blocks were lost before")?,
            false => writeln!(out, "{}", left_to_drain(self))?,
        }
        self.problems.iter().try_for_each(|problem| writeln!(out, "{}", problem_line(problem)))
    }
}
