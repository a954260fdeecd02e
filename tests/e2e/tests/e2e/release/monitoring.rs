//! Tests the alert rules and the dashboard of `docs/install` with Prometheus.

use crate::release::{output, source};
use cluster_testkit::{
    cluster::Cluster,
    own_network::OwnNetwork,
    ports::{free_ports, loopback},
    process::KillOnDrop,
    programs::Programs,
};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    env, fs,
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

const RULES: &str = "docs/install/prometheus-alerts.yaml";
const CASES: &str = "tests/e2e/tests/e2e/release/alerts.yaml";
const PROMETHEUS: &str = "127.0.0.1:9090";
/// A peer serves its metrics on this port plus its number.
const METRICS: u16 = 9100;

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
    // Nothing can be built in the test's own network.
    Programs::build().unwrap();
    let Some(_network) = OwnNetwork::enter().unwrap() else { return };
    let folder = tempfile::tempdir().unwrap();
    // One cluster of three embedded nodes. Another has Raft, and one peer whose Kubo is down and that gets no certificate.
    let mut embedded = start("crdt", ["--ipfs", "embedded"], &[1, 2, 3]);
    let third = embedded.members.pop();
    let first = &embedded.members[0];
    let _alone = start("raft", ["--domain", "ipfs.example.org"], &[4]);

    let job = |name: &str, numbers: &[u16]| {
        let targets = Vec::from_iter(numbers.iter().map(|number| format!("127.0.0.1:{}", METRICS + number)));
        json!({"job_name": name, "static_configs": [{"targets": targets}]})
    };
    let config = json!({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [source(RULES)],
        "scrape_configs": [job("cluster", &[1, 2, 3]), job("cluster-raft", &[4])],
    });
    fs::write(folder.path().join("prometheus.yml"), config.to_string()).unwrap();
    let mut command = Command::new(tool("prometheus"));
    command.args([
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        "--web.listen-address",
        PROMETHEUS,
    ]);
    let _prometheus = KillOnDrop(command.current_dir(&folder).spawn().unwrap());

    let content = source("LICENSE-MIT");
    let add = ["add", "--rmin", "3", "--rmax", "3", content.to_str().unwrap()];
    until(|| first.ctl(&add).map(drop).map_err(|error| error.to_string()));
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
            first.ctl(&["version"]).unwrap();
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

fn start(consensus: &'static str, init: [&'static str; 2], numbers: &[u16]) -> Cluster<()> {
    let variables = [
        ("CLUSTER_EMBEDDED_STORAGEMAX", "100MB"),
        ("CLUSTER_MONITORPINGINTERVAL", "2s"),
        ("CLUSTER_PUBSUBMON_CHECKINTERVAL", "1s"),
    ];
    let mut cluster = Cluster::new(&variables).unwrap().consensus(consensus);
    cluster.template.init.extend(init);
    for number in numbers {
        let [gateway] = free_ports().unwrap().map(loopback);
        let metrics = loopback(METRICS + number);
        let listen = [
            ("CLUSTER_GATEWAY_LISTENMULTIADDRESS", &*gateway),
            ("CLUSTER_METRICS_PROMETHEUSENDPOINT", &*metrics),
        ];
        let new = &mut cluster.grow((), &listen).unwrap().peer;
        new.set_arguments(&["--stats"]);
        new.start().unwrap();
    }
    cluster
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
