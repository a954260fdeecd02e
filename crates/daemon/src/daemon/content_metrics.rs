//! Prometheus metrics of `health content` (reference/observability.md#metrics). A job refreshes them, because they take
//! calls to the other peers, for which a scrape must not wait.

use cluster_coordination::HealthWatch;
use cluster_core::{peer_state::Reachability, ports::repair_api::ContentHealth};
use cluster_runtime::{delay_after, round};
use prometheus::{Gauge, Opts, Registry};
use std::time::{Duration, Instant};

type Read = fn(&ContentHealth) -> u64;

const GAUGES: [(&str, &str, Read); 18] = [
    ("pins_at_factor", "Pins with all the living copies that they should have", |health| {
        health.census.at_factor
    }),
    ("pins_below_factor", "Pins with fewer living copies than they should have", |health| {
        health.census.below_factor
    }),
    ("pins_below_minimum", "Pins with fewer living copies than their minimum", |health| {
        health.census.below_minimum
    }),
    ("pins_single_copy", "Pins with exactly one living copy", |health| health.census.single_copy()),
    ("pins_no_copy", "Pins without a living copy", |health| health.census.no_copy()),
    ("pins_arriving", "Pins without a living copy that are new, and being fetched", |health| {
        health.census.arriving
    }),
    ("pins_never_arrived", "Pins of tenants whose content the cluster has never had", |health| {
        health.census.never_arrived
    }),
    ("pins_misplaced", "Pins that break their policy, or could be spread better", |health| {
        health.misplaced.all
    }),
    ("pins_against_policy", "Pins that break their policy", |health| health.misplaced.against_policy),
    ("sites", "Number of sites; 0 unless there are several", |health| health.sites.len() as u64),
    (
        "pins_lost_with_a_site",
        "The most pins that the loss of one site would take, without those that ask for one copy or site",
        |health| health.sites.iter().map(|(_, loss)| loss.pins).max().unwrap_or(0),
    ),
    ("pins_stuck", "Pins that the planner cannot help", |health| health.stuck),
    ("peers_silent", "Peers that should hold pins and do not answer", |health| {
        health.peers.iter().filter(|peer| !peer.is_up && peer.pins > 0).count() as u64
    }),
    ("fullest_peer_percent", "The greatest share of its capacity that a peer has filled", |health| {
        let fills =
            health.peers.iter().filter_map(|peer| peer.bytes.saturating_mul(100).checked_div(peer.capacity));
        fills.max().unwrap_or(0)
    }),
    ("moving_copies", "Copies in flight", |health| health.moving_copies),
    ("moving_bytes", "Bytes of the copies in flight", |health| health.moving_bytes),
    ("repairs_paused", "1 while the planner is paused", |health| health.is_paused.into()),
    ("rebalancing", "1 during a rebalance", |health| health.is_rebalancing.into()),
];

/// Runs the job. While the figures are not known, the gauges are NaN.
pub(super) async fn run(registry: Registry, mut watch: HealthWatch, interval: Duration) {
    let register = |options: Opts| {
        let gauge = Gauge::with_opts(options.namespace("ipfscluster_content")).ok()?;
        gauge.set(f64::NAN);
        registry.register(Box::new(gauge.clone())).ok().map(|()| gauge)
    };
    let gauges = GAUGES.map(|(name, help, read)| Some((register(Opts::new(name, help))?, read)));
    let peers = Reachability::ALL.map(|state| {
        let options = Opts::new("peers", "Peers by whether this peer can call them");
        Some((register(options.const_label("state", state.name()))?, state))
    });
    let mut pause = interval;
    loop {
        // The pause comes first: right after the start, the other peers have not been heard.
        tokio::time::sleep(pause).await;
        let began = Instant::now();
        let health = round(watch.figures()).await.ok();
        for (gauge, state) in peers.iter().flatten() {
            let count = |health: &ContentHealth| {
                health.peers.iter().filter(|peer| peer.reachability == *state).count()
            };
            gauge.set(health.as_ref().map_or(f64::NAN, |health| count(health) as f64));
        }
        // Pins that are known to lack copies must raise their alert even so.
        let health = health.filter(|health| health.doubt.is_none() || health.census.below_minimum > 0);
        gauges.iter().flatten().for_each(|(gauge, read)| {
            gauge.set(health.as_ref().map_or(f64::NAN, |health| read(health) as f64))
        });
        pause = delay_after(began, interval).min(4 * interval);
    }
}
