//! The `health` commands.

pub(super) mod content;
mod dot;
mod loss;
mod network;
mod one_pin;

use crate::{
    failure::Failure,
    relative_time::{now, relative},
    session::Session,
    table::{Row, Tone},
    text::{Text, si_size},
};
use clap::Subcommand;
use cluster_client::api_types::{
    Alert, BandwidthByProtocol, Certificate, CrdtHealth, Metric, RaftHealth, Timestamp, json,
};
use cluster_runtime::{OldFile, make_way_for_output};
use std::{
    fs,
    io::{self, Write},
};

/// Commands about health.
#[derive(Debug, Subcommand)]
pub(crate) enum HealthCommand {
    /// Show the certificates for HTTPS, and why an order fails
    #[command(after_help = "health certificates\n\
        health certificates --retry")]
    Certificates {
        /// Order the failing ones at once
        #[arg(long)]
        retry: bool,
    },
    /// Say whether the content is safe
    ///
    /// The exit status is 0 only if every pin has its minimum of living copies, and none breaks its policy.
    #[command(after_help = "health content\n\
        health content --without group=eu\n\
        health content $CID")]
    Content {
        /// Judge only this pin
        #[arg(value_name = "CID")]
        cid: Option<String>,
        /// Say instead whether every pin would keep a copy if this peer, or all with this tag, were destroyed; may be repeated
        #[arg(long, value_name = "peer|key=value", conflicts_with = "cid")]
        without: Vec<String>,
    },
    /// Show whether each pair of peers is direct, relayed or cut
    #[command(after_help = "health network")]
    Network,
    /// Print the graph of connections in the DOT language
    #[command(after_help = "health graph | dot -Tsvg > cluster.svg")]
    Graph {
        /// Write to this file instead of standard output
        #[arg(short = 'f', long, value_name = "path", default_value = "", hide_default_value = true)]
        file: String,
        /// Also draw IPFS daemons outside the cluster
        #[arg(long)]
        all_ipfs_peers: bool,
    },
    /// List each peer's last value of a metric, or the names of all metrics
    #[command(after_help = "health metrics freespace")]
    Metrics {
        /// Name of the metric
        #[arg(value_name = "name")]
        name: Option<String>,
    },
    /// List the latest alerts: metrics that have expired
    #[command(after_help = "health alerts")]
    Alerts,
    /// Show the heads, missing blocks and fingerprint of the Merkle-CRDT
    #[command(after_help = "health crdt")]
    Crdt,
    /// Show the leader, the members and the log of Raft
    #[command(after_help = "health raft")]
    Raft,
    /// Show the traffic by protocol
    #[command(after_help = "health bandwidth")]
    Bandwidth,
}

pub(super) async fn health(session: &mut Session, command: HealthCommand) -> Result<(), Failure> {
    match command {
        HealthCommand::Certificates { retry: false } => {
            session.print_all(session.client.certificates().await?).await
        }
        HealthCommand::Certificates { retry: true } => {
            session.print_all(session.client.retry_certificates().await?).await
        }
        HealthCommand::Content { cid: None, without } if without.is_empty() => {
            content::content(session).await
        }
        HealthCommand::Content { cid: None, without } => loss::without(session, &without).await,
        HealthCommand::Content { cid: Some(cid), .. } => one_pin::judge(session, &cid).await,
        HealthCommand::Network => {
            let health = session.client.network_health().await?;
            Ok(session.output.object(&health)?)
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
            let is_graph =
                |text: &str| text.starts_with("digraph cluster ") || text.contains("\"cluster_id\":");
            make_way_for_output(std::path::Path::new(&file), |old| OldFile::of_report(old, is_graph))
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

const NANOS: i64 = 1_000_000_000;

fn value_of(metric: &Metric) -> String {
    if metric.name == "freespace" && metric.weight > 0 {
        si_size(metric.weight.unsigned_abs())
    } else {
        metric.value.clone()
    }
}

fn expiry_of(metric: &Metric) -> Timestamp {
    Timestamp::from_unix(metric.expire / NANOS, 0)
}

impl Text for Metric {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let value = value_of(self);
        let expires = relative(self.expire / NANOS, now());
        writeln!(out, "{} | {}: {value} | Expires in: {expires}", self.peer, self.name)
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .peers("PEER", [self.peer.as_str()])
                .text("VALUE", value_of(self))
                .time("EXPIRES", expiry_of(self)),
        ]
    }
}

impl Text for Alert {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let expired = relative(self.metric.expire / NANOS, now());
        let triggered = relative(self.triggered_at.unix_seconds(), now());
        let Metric { peer, name, .. } = &self.metric;
        writeln!(out, "{peer}: {name}. Expired at: {expired}. Triggered at: {triggered}")
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .peers("PEER", [self.metric.peer.as_str()])
                .text("METRIC", &self.metric.name)
                .time("EXPIRED", expiry_of(&self.metric))
                .time("TRIGGERED", self.triggered_at),
        ]
    }
}

impl Text for CrdtHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "Heads: {} | Height: {} | Dirty: {}", self.heads.len(), self.height, self.dirty)?;
        self.heads.iter().try_for_each(|head| writeln!(out, "  - {head}"))?;
        writeln!(
            out,
            "Blocks: {} known, {} merged, {} missing | Open walks: {}",
            self.blocks_known, self.blocks_merged, self.blocks_missing, self.open_walks
        )?;
        writeln!(
            out,
            "Elements: {} | Tombstones: {} | Pending operations: {}",
            self.elements, self.tombstones, self.pending_operations
        )?;
        writeln!(out, "Fingerprint: {}", self.fingerprint)?;
        self.reconciling.iter().try_for_each(|progress| progress.write_text(out))
    }
}

impl Text for RaftHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let index = |index: Option<u64>| index.map_or_else(|| "none".to_owned(), |index| index.to_string());
        let leader = self.leader.as_ref().map_or_else(|| "none".to_owned(), ToString::to_string);
        writeln!(
            out,
            "State: {} | Ready: {} | Term: {} | Leader: {leader}",
            self.state, self.ready, self.term
        )?;
        writeln!(
            out,
            "Log: last {}, committed {}, applied {}, snapshot {}, purged {} | Entries: {} | Lag: {}",
            index(self.last_index),
            index(self.committed_index),
            index(self.applied_index),
            index(self.snapshot_index),
            index(self.purged_index),
            self.log_entries,
            self.lag
        )?;
        for member in &self.members {
            write!(out, "  - {} | {}", member.peer, member.role)?;
            if let Some(lag) = member.lag {
                write!(out, " | Lag: {lag}")?;
            }
            if let Some(heard) = member.heard_ms_ago {
                write!(out, " | Heard {heard} ms ago")?;
            }
            writeln!(out)?;
        }
        if self.error.is_empty() { Ok(()) } else { writeln!(out, "Error: {}", self.error) }
    }
}

impl Text for BandwidthByProtocol {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        self.iter().flatten().try_for_each(|(protocol, traffic)| {
            writeln!(
                out,
                "{protocol:>25}: In: {:>7}. Out: {:>7}. RateIn: {:.2}B/s. RateOut: {:.2}B/s",
                si_size(traffic.total_in.unsigned_abs()),
                si_size(traffic.total_out.unsigned_abs()),
                traffic.rate_in,
                traffic.rate_out
            )
        })
    }

    fn rows(&self) -> Vec<Row> {
        let rate = |bytes: f64| format!("{}/s", si_size(bytes as u64));
        Vec::from_iter(self.iter().flatten().map(|(protocol, traffic)| {
            Row::default()
                .text("PROTOCOL", protocol)
                .size("IN", traffic.total_in.unsigned_abs())
                .size("OUT", traffic.total_out.unsigned_abs())
                .whole("RATE IN", rate(traffic.rate_in))
                .whole("RATE OUT", rate(traffic.rate_out))
        }))
    }
}

pub(super) fn certificate_line(
    Certificate { name, expires, next_order, error, remedy, .. }: &Certificate,
) -> String {
    let now = now();
    let state = expires.map_or("MISSING".to_owned(), |end| {
        format!(
            "{} {}",
            if end.unix_seconds() > now { "VALID until" } else { "EXPIRED at" },
            end.date_and_time()
        )
    });
    let next = next_order.map(|at| {
        format!(
            " | Next order: {}",
            if at.unix_seconds() > now { at.date_and_time() } else { "now".to_owned() }
        )
    });
    let error = (!error.is_empty()).then(|| format!(" | Failed: {error} | To do: {remedy}"));
    format!("{name} | {state}{}{}", next.unwrap_or_default(), error.unwrap_or_default())
}

impl Text for Certificate {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", certificate_line(self))
    }

    fn rows(&self) -> Vec<Row> {
        let state = match self.expires {
            None => ("missing", Tone::Bad),
            Some(end) if end.unix_seconds() > now() => ("valid", Tone::Good),
            Some(_) => ("expired", Tone::Bad),
        };
        vec![
            Row::default()
                .whole("NAME", &self.name)
                .state("STATE", state)
                .time("EXPIRES", self.expires)
                .time("NEXT ORDER", self.next_order)
                .notes([&self.error, &self.remedy]),
        ]
    }
}
