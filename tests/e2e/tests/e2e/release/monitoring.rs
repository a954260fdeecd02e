//! Tests the alert rules and the dashboard of `docs/install` with Prometheus.

use crate::release::{output, programs, source, succeeds};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::{Duration, Instant},
};

const RULES: &str = "docs/install/prometheus-alerts.yaml";
const CASES: &str = "tests/e2e/tests/e2e/release/alerts.yaml";
const PROMETHEUS: &str = "127.0.0.1:9090";

/// Returns a program of Prometheus, from `PROMETHEUS_BIN` or the search path.
fn tool(name: &str) -> PathBuf {
    PathBuf::from(env::var_os("PROMETHEUS_BIN").unwrap_or_default()).join(name)
}

#[test]
#[ignore = "needs prometheus"]
fn each_alert_fires_when_it_should() {
    let promtool = tool("promtool");
    output(Command::new(&promtool).args(["check", "rules"]).arg(source(RULES)));
    output(Command::new(&promtool).args(["test", "rules"]).arg(source(CASES)));
    let [rules, cases] = [RULES, CASES].map(|file| fs::read_to_string(source(file)).unwrap());
    for name in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(cases.contains(&format!("alertname=\"{name}\"")), "no case makes {name} fire");
    }
}

#[test]
#[ignore = "needs namespaces, prometheus"]
fn prometheus_scrapes_real_peers() {
    let (programs, prometheus) = (programs(), tool("prometheus"));
    if !enter_own_network("monitoring::prometheus_scrapes_real_peers") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let peers = Peers { programs, folder: folder.path() };
    // One cluster of three embedded nodes. Another has Raft, and one peer whose Kubo is down and that gets no certificate.
    let embedded = ["--ipfs", "embedded"];
    let first = peers.start(1, &embedded, &[]);
    let id = peers.ctl(1, &["id"]);
    let address = format!("{}/p2p/{}", port(1, 0), id.split(' ').next().unwrap());
    let [second, third] = [2, 3].map(|number| peers.start(number, &embedded, &["--bootstrap", &address]));
    let _running =
        (first, second, peers.start(4, &["--consensus", "raft", "--domain", "ipfs.example.org"], &[]));

    let job = |name: &str, numbers: &[u8]| {
        let targets = Vec::from_iter(numbers.iter().map(|number| format!("127.0.0.1:100{number}5")));
        json!({"job_name": name, "static_configs": [{"targets": targets}]})
    };
    let config = json!({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [source(RULES)],
        "scrape_configs": [job("cluster", &[1, 2, 3]), job("cluster-raft", &[4])],
    });
    fs::write(folder.path().join("prometheus.yml"), config.to_string()).unwrap();
    let mut command = Command::new(prometheus);
    command.args([
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        "--web.listen-address",
        PROMETHEUS,
    ]);
    let _prometheus = Running(command.current_dir(&folder).spawn().unwrap());

    let content = source("LICENSE-MIT");
    let add = ["add", "--rmin", "3", "--rmax", "3", content.to_str().unwrap()];
    until(|| succeeds(peers.ctl_command(1).args(add)).then_some(()).ok_or("cannot add".to_owned()));
    until(|| has_data("min(ipfscluster_content_pins_at_factor{job='cluster'}) == 1"));

    let dashboard = fs::read_to_string(source("docs/install/grafana-dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let queries = Vec::from_iter(list(&dashboard["panels"]).flat_map(|panel| list(&panel["targets"])));
    assert!(queries.len() > 20);
    for query in queries {
        let query = query["expr"].as_str().unwrap().replace("$__rate_interval", "1m");
        let in_job = |job| has_data(&query.replace("$job", job));
        until(|| {
            // The times of responses are known only while there are requests.
            peers.ctl(1, &["version"]);
            in_job("cluster").or_else(|_| in_job("cluster-raft"))
        });
    }

    // A rule with a wrong name of a metric is valid, and never fires.
    until(|| {
        let groups = get("rules", "")?;
        list(&groups["groups"][0]["rules"]).try_for_each(|rule| {
            let words = rule["query"].as_str().unwrap().split(|c: char| c != '_' && !c.is_alphanumeric());
            let is_metric = |word: &&str| word.starts_with("ipfscluster_") || word.starts_with("process_");
            words.filter(is_metric).try_for_each(has_data)?;
            if rule["health"] == "ok" { Ok(()) } else { Err(rule.to_string()) }
        })
    });

    until(|| alerts_are("cluster", &[]));
    until(|| has_data("ALERTS{alertname='ClusterIpfsDaemonDown', job='cluster-raft'}"));
    drop(third);
    let alerts =
        ["ClusterPeerDown", "ClusterPeerSilent", "ClusterContentBelowFactor", "ClusterContentNotSafe"];
    until(|| alerts_are("cluster", &alerts));
}

/// Runs the test again with only loopback, where all ports are free. Returns true in that second run.
fn enter_own_network(test: &str) -> bool {
    const INSIDE: &str = "SUITE_OWN_NETWORK";
    if env::var_os(INSIDE).is_some() {
        return true;
    }
    let mut unshare = Command::new("unshare");
    unshare
        .args(["-rn", "sh", "-c", r#"ip link set lo up && exec "$0" "$@""#])
        .arg(env::current_exe().unwrap());
    let said = output(unshare.args(["--exact", test, "--ignored"]).env(INSIDE, "1"));
    assert!(said.contains("1 passed"), "{said}");
    false
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

struct Peers<'a> {
    programs: PathBuf,
    folder: &'a Path,
}

impl Peers<'_> {
    fn start(&self, number: u8, init: &[&str], daemon: &[&str]) -> Running {
        let service = || {
            let mut command = Command::new(self.programs.join("cluster-service"));
            command.env_clear().arg("--config").arg(self.folder.join(number.to_string()));
            command
        };
        let listeners = ["", "RESTAPI_HTTP", "GATEWAY_", "PINSVCAPI_HTTP", "IPFSPROXY_"];
        let ports = listeners.iter().zip(0..);
        output(
            service()
                .arg("init")
                .args(init)
                .envs(ports.map(|(name, at)| (format!("CLUSTER_{name}LISTENMULTIADDRESS"), port(number, at))))
                .env("CLUSTER_METRICS_PROMETHEUSENDPOINT", port(number, 5))
                .env("CLUSTER_SECRET", if init.contains(&"raft") { "1" } else { "2" }.repeat(64))
                .env("CLUSTER_EMBEDDED_STORAGEMAX", "100MB")
                .env("CLUSTER_MONITORPINGINTERVAL", "2s")
                .env("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s")
                .env("CLUSTER_MDNSINTERVAL", "0s")
                .env("CLUSTER_ENABLEPORTMAPPING", "false"),
        );
        let running = Running(service().args(["daemon", "--stats"]).args(daemon).spawn().unwrap());
        let answers = || succeeds(self.ctl_command(number).arg("version"));
        until(|| answers().then_some(()).ok_or(format!("peer {number} does not start")));
        running
    }

    fn ctl_command(&self, number: u8) -> Command {
        let mut command = Command::new(self.programs.join("cluster-ctl"));
        command.env_clear().args(["--host", &port(number, 1)]);
        command
    }

    fn ctl(&self, number: u8, arguments: &[&str]) -> String {
        output(self.ctl_command(number).args(arguments))
    }
}

fn port(peer: u8, listener: u8) -> String {
    format!("/ip4/127.0.0.1/tcp/100{peer}{listener}")
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[track_caller]
fn until(check: impl Fn() -> Result<(), String>) {
    let began = Instant::now();
    while let Err(error) = check() {
        assert!(began.elapsed() < Duration::from_secs(90), "{error}");
        std::thread::sleep(Duration::from_millis(300));
    }
}

/// Calls the API of Prometheus.
fn get(endpoint: &str, query: &str) -> Result<Value, String> {
    let mut curl = Command::new("curl");
    curl.args(["-sG", "--noproxy", "*", "--max-time", "30", "--data-urlencode", &format!("query={query}")]);
    let body = curl.arg(format!("http://{PROMETHEUS}/api/v1/{endpoint}")).output().unwrap().stdout;
    let mut answer: Value = serde_json::from_slice(&body).map_err(|_| "Prometheus does not answer")?;
    if answer["status"] == "success" { Ok(answer["data"].take()) } else { Err(format!("{query}: {answer}")) }
}

fn has_data(query: &str) -> Result<(), String> {
    let is_known = list(&get("query", query)?["result"]).any(|series| series["value"][1] != "NaN");
    if is_known { Ok(()) } else { Err(format!("no data: {query}")) }
}

/// Checks which alerts pend or fire.
fn alerts_are(job: &str, expected: &[&str]) -> Result<(), String> {
    let found = get("query", &format!("ALERTS{{job='{job}'}}"))?;
    let names = list(&found["result"]).map(|alert| alert["metric"]["alertname"].as_str().unwrap());
    let names = BTreeSet::from_iter(names);
    if names == expected.iter().copied().collect() {
        Ok(())
    } else {
        Err(format!("{names:?}, not {expected:?}"))
    }
}
