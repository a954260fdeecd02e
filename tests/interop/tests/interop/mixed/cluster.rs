//! A running test cluster that mixes Go peers with ours.

use super::{
    peer::{Family, MixedPeer, seconds_since},
    plan::Plan,
};
use anyhow::{Context as _, Result, bail, ensure};
use cluster_client::{Cid, TrackerStatus};
use cluster_testkit::{
    cluster::random_secret,
    kubo::{Kubo, KuboBinary, rsa_identity},
    peer::client_of,
    programs::{GoPrograms, Programs},
    service::Service,
    two_sides::TwoSides,
};
use std::{
    collections::BTreeMap,
    fmt::Debug,
    path::PathBuf,
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold. It is long, because the gossip heartbeat is 10 s and a dozen
/// daemons may share two cores.
pub(crate) const LIMIT: Duration = Duration::from_secs(120);

/// Polling interval while waiting for a condition.
const POLL: Duration = Duration::from_millis(300);

/// A cluster of Go peers and ours, with their Kubos and network namespaces. Field order matters: `machines` must be
/// dropped after the processes that run in the namespaces.
#[derive(Debug)]
pub(crate) struct MixedCluster {
    /// The peers, in the order in which they were started.
    pub(crate) peers: Vec<MixedPeer>,
    /// The Kubos. [`MixedPeer::kubo`] says which one a peer uses.
    pub(crate) kubos: Vec<Kubo>,
    /// The command-line clients: `ipfs-cluster-ctl`, then `cluster-ctl`.
    pub(crate) ctls: [PathBuf; 2],
    secret: String,
    folder: tempfile::TempDir,
    /// The network namespaces in which the peers and Kubos run.
    pub(crate) machines: TwoSides,
}

impl MixedCluster {
    /// Starts a cluster and waits until all peers see each other.
    ///
    /// # Errors
    /// When a daemon does not start, or the peers do not see each other in time.
    pub(crate) async fn start(plan: &Plan) -> Result<Self> {
        let go = GoPrograms::given()?;
        let ours = Programs::build()?;
        let binary = KuboBinary::find_or_build(None)?;
        let count = plan.go + plan.ours;
        let machines = TwoSides::build_in(plan.network, u8::try_from(count + plan.spare)?, 0)?;
        let started = Instant::now();
        let folder = tempfile::tempdir()?;
        let mut kubos = Vec::new();
        for number in 0..plan.kubos {
            let machine = u8::try_from(number)?;
            let (api, swarm) = (machines.control_address(machine), machines.address(machine));
            kubos.push(Kubo::start_by(&binary, &machines.launcher(machine), api, swarm)?);
        }
        let ctls = [go.ctl, ours.ctl];
        let secret = random_secret()?;
        let mut cluster = Self { peers: Vec::new(), kubos, ctls, secret, folder, machines };
        for (number, family) in families(plan).into_iter().enumerate() {
            let program = match family {
                Family::Go => &go.service,
                Family::Ours => &ours.service,
            };
            let name = format!("{family:?}-{number}").to_lowercase();
            let kubo = number % (plan.kubos - plan.spare);
            let machine = u8::try_from(number)?;
            let machines = &cluster.machines;
            let rest = format!("/ip4/{}/tcp/9094", machines.control_address(machine));
            let suffix = if plan.websocket.contains(&number) { "/ws" } else { "" };
            let swarm = format!("/ip4/{}/tcp/9096{suffix}", machines.address(machine));
            let mut variables = vec![
                ("CLUSTER_SECRET", cluster.secret.as_str()),
                ("CLUSTER_PEERNAME", &name),
                ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", &rest),
                ("CLUSTER_LISTENMULTIADDRESS", &swarm),
            ];
            variables.extend(plan.variables.iter().map(|(name, value)| (name.as_str(), value.as_str())));
            let base = cluster.folder.path().join(&name);
            let requests = cluster.folder.path().join(format!("{name}.requests"));
            if family == Family::Go {
                // Log HTTP requests to a file: only the tail of the peer's log is kept, and they would fill it.
                variables.push(("CLUSTER_RESTAPI_HTTPLOGFILE", requests.to_str().unwrap_or_default()));
            }
            let mut service = Service::init(program, &base, cluster.kubos[kubo].api(), &variables)?;
            if plan.rsa.contains(&number) {
                service.set_identity(&rsa_identity(&binary)?)?;
            }
            if plan.reachable_by_test.contains(&number) {
                service.set_variable(
                    "CLUSTER_LISTENMULTIADDRESS",
                    &format!("{swarm},/ip4/{}/tcp/9096", machines.control_address(machine)),
                );
            }
            service.launch_by(&machines.launcher(machine));
            if family == Family::Ours {
                service.set_arguments(&["--allow-open-api"]);
            }
            if let Some(before) = cluster.peers.last().filter(|_| plan.joins) {
                service.join(&[before.service.swarm_address()]);
            }
            service.start()?;
            let client = client_of(&service)?;
            cluster.peers.push(MixedPeer { family, name, service, client, kubo });
        }
        println!("{count} peers and {} Kubos run after {}", plan.kubos, seconds_since(started));
        cluster.until_all_see(count).await?;
        Ok(cluster)
    }

    /// Returns the secret of the cluster.
    pub(crate) fn secret(&self) -> &str {
        &self.secret
    }

    /// Returns the address of a peer that is [reachable by the test](Plan::reachable_by_test).
    ///
    /// # Panics
    /// When there is no peer with that number.
    pub(crate) fn address_for_test(&self, number: usize) -> String {
        let machine = u8::try_from(number).unwrap_or(u8::MAX);
        let (address, id) = (self.machines.control_address(machine), self.peers[number].service.id());
        format!("/ip4/{address}/tcp/9096/p2p/{id}")
    }

    /// Returns the indexes of the peers that run the implementation `family`.
    pub(crate) fn of(&self, family: Family) -> Vec<usize> {
        (0..self.peers.len()).filter(|number| self.peers[*number].family == family).collect()
    }

    /// Returns the running peers.
    pub(crate) fn running(&self) -> impl Iterator<Item = &MixedPeer> {
        self.peers.iter().filter(|peer| peer.service.pid().is_some())
    }

    /// Polls every running peer with `look` until the results satisfy `holds`, and returns those results.
    ///
    /// # Errors
    /// On timeout. The error includes the results and the logs.
    pub(crate) async fn converge<T: Debug>(
        &self,
        what: &str,
        limit: Duration,
        look: impl AsyncFn(&MixedPeer) -> Result<T>,
        holds: impl Fn(&[T]) -> bool,
    ) -> Result<Vec<T>> {
        let started = Instant::now();
        loop {
            let (mut views, mut errors) = (Vec::new(), Vec::new());
            for peer in self.running() {
                match look(peer).await {
                    Ok(view) => views.push(view),
                    Err(error) => errors.push(format!("{}: {error:#}", peer.name)),
                }
            }
            if errors.is_empty() && holds(&views) {
                println!("{what} after {}", seconds_since(started));
                return Ok(views);
            }
            if started.elapsed() > limit {
                let logs: Vec<String> = self.peers.iter().map(MixedPeer::log).collect();
                bail!(
                    "timed out waiting for: {what}\n{views:#?}\n{}\n{}",
                    errors.join("\n"),
                    logs.join("\n")
                );
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until every running peer sees `count` members.
    ///
    /// # Errors
    /// On timeout.
    pub(crate) async fn until_all_see(&self, count: usize) -> Result<()> {
        self.converge(&format!("all see {count} members"), LIMIT, MixedPeer::members, |seen| {
            seen.iter().all(|n| *n == count)
        })
        .await
        .map(drop)
    }

    /// Waits until all running peers list byte-identical pinsets that satisfy `holds`.
    ///
    /// # Errors
    /// On timeout. The error lists the differences.
    pub(crate) async fn until_equal(
        &self,
        limit: Duration,
        holds: impl Fn(&BTreeMap<String, String>) -> bool,
    ) -> Result<BTreeMap<String, String>> {
        let started = Instant::now();
        loop {
            let (mut pinsets, mut errors) = (Vec::new(), Vec::new());
            for peer in self.running() {
                match peer.pinset() {
                    Ok(pins) => pinsets.push((peer.name.as_str(), pins)),
                    Err(error) => errors.push(format!("{}: {error:#}", peer.name)),
                }
            }
            if let Some((_, first)) = pinsets.first()
                && errors.is_empty()
                && pinsets.iter().all(|(_, pins)| pins == first)
                && holds(first)
            {
                println!("pinsets of {} entries are equal after {}", first.len(), seconds_since(started));
                return Ok(first.clone());
            }
            if started.elapsed() > limit {
                let logs: Vec<String> = self.peers.iter().map(MixedPeer::log).collect();
                let (errors, logs) = (errors.join("\n"), logs.join("\n"));
                bail!(
                    "timed out waiting for the expected pinset:\n{}\n{errors}\n{logs}",
                    differences(&pinsets)
                );
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until every running peer reports the statuses `wanted` for `cid`. `wanted[i]` is the status on peer `i`.
    ///
    /// # Errors
    /// On timeout.
    pub(crate) async fn until_statuses(&self, cid: &Cid, wanted: &[TrackerStatus]) -> Result<()> {
        let look = async |peer: &MixedPeer| {
            let info = peer.client.status(cid, cluster_client::Scope::Cluster).await?;
            let map: BTreeMap<String, TrackerStatus> =
                info.peer_map.into_iter().flatten().map(|(id, info)| (id.to_string(), info.status)).collect();
            Ok(self.running().map(|peer| map.get(peer.service.id()).copied()).collect::<Vec<_>>())
        };
        self.converge(&format!("statuses of {cid} {wanted:?}"), LIMIT, look, |views| {
            views.iter().all(|view| view.iter().map(Option::as_ref).eq(wanted.iter().map(Some)))
        })
        .await
        .map(drop)
    }

    /// Adds `size` random bytes to the Kubo of peer `number`, without pinning them.
    ///
    /// # Errors
    /// When the Kubo fails.
    pub(crate) fn add(&self, number: usize, size: u64) -> Result<Cid> {
        Ok(self.kubos[self.peers[number].kubo].add_random(size)?.parse()?)
    }

    /// Keeps the folders of the peers when `CLUSTER_LIVE_KEEP` is set, and prints their path.
    pub(crate) fn keep_if_configured(&mut self) {
        if std::env::var_os("CLUSTER_LIVE_KEEP").is_some() {
            self.folder.disable_cleanup(true);
            println!("kept: {}", self.folder.path().display());
        }
    }

    /// Stops all peers and checks that their `state export` outputs match. Returns the number of exported pins.
    ///
    /// # Errors
    /// When a peer does not shut down cleanly, the exports differ, or a store is damaged.
    pub(crate) fn stop_and_compare(&mut self) -> Result<usize> {
        let mut exports = Vec::new();
        for peer in &mut self.peers {
            peer.service.stop()?;
            exports.push(peer.export()?);
            if peer.family == Family::Ours {
                peer.service.run(&["state", "check"]).with_context(|| peer.name.clone())?;
            }
        }
        for (peer, export) in self.peers.iter().zip(&exports) {
            ensure!(
                *export == exports[0],
                "{} exports\n{}\nand {}\n{}",
                self.peers[0].name,
                exports[0].join("\n"),
                peer.name,
                export.join("\n")
            );
        }
        println!("{} peers export the same {} entries", exports.len(), exports[0].len());
        Ok(exports[0].len())
    }
}

/// Returns each peer's implementation, in start order. Go peers and ours alternate until one kind runs out.
fn families(plan: &Plan) -> Vec<Family> {
    let (mut go, mut ours) = (plan.go, plan.ours);
    let mut order = Vec::new();
    while go + ours > 0 {
        if go > 0 {
            order.push(Family::Go);
            go -= 1;
        }
        if ours > 0 {
            order.push(Family::Ours);
            ours -= 1;
        }
    }
    order
}

/// Lists the entries that differ between the pinsets.
fn differences(pinsets: &[(&str, BTreeMap<String, String>)]) -> String {
    let mut text = String::new();
    let mut all: Vec<&String> = pinsets.iter().flat_map(|(_, pins)| pins.keys()).collect();
    all.sort();
    all.dedup();
    for (name, pins) in pinsets {
        text += &format!("{name}: {} entries\n", pins.len());
    }
    for cid in all {
        let views: Vec<Option<&String>> = pinsets.iter().map(|(_, pins)| pins.get(cid)).collect();
        if views.iter().any(|view| *view != views[0]) {
            for ((name, _), view) in pinsets.iter().zip(views) {
                text += &format!("  {cid} at {name}: {}\n", view.map_or("absent", String::as_str));
            }
        }
    }
    text
}
