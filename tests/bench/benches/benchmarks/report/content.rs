//! The embedded node beside Kubo and nginx, and three of them beside Garage.

use super::{MIB, OURS, garage::Garage, whole_job::start};
use crate::data_path::far::{download, run, seconds};
use anyhow::{Context, Result, ensure};
use cluster_bench::{
    statistics::median,
    table::Table,
    timing::{remove, until_pinned},
};
use cluster_e2e::nginx::Nginx;
use cluster_testkit::{
    files::fill,
    peer::{Holder, Program},
    ports::free_ports,
};
use std::{path::Path, process::Command, thread::sleep, time::Duration};

pub(super) const ADD_LARGE: &str = "add 512 MiB to one node, s";
pub(super) const SERVE_SMALL: &str = "gateway: 16 KiB, 16 clients, requests/s";

/// Every figure of one side in one round.
type Round = Vec<(&'static str, f64)>;

pub(super) fn measure(garage: &Path) -> Result<Table> {
    let mut table = Table::default();
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("content");

    let nodes = start(Program::Ours, [Holder::Node; 2])?;
    let kubos = start(Program::Ours, [Holder::Kubo; 2])?;
    let [first, second] = [0, 1].map(|number| kubos.members[number].ipfs.kubo.as_ref().unwrap());
    first.connect(second)?;
    let ours = || {
        let [first, second] = &nodes.members[..] else { unreachable!() };
        let add = || first.add(&path, &["--rmin=1", "--rmax=1"]).inspect(|cid| until_pinned(first, cid));
        let copy = |cid: &str| {
            first
                .ctl(&["pin", "add", "--no-status", "--replication=2", cid])
                .map(|_| until_pinned(second, cid))
        };
        one_node(&path, first.ipfs.gateway, &add, &copy)
    };
    let kubo = || {
        let add = || Ok(first.ipfs(&["add", "-rQ", path.to_str().unwrap()])?.trim().to_owned());
        one_node(&path, kubos.members[0].ipfs.gateway, &add, &|cid| {
            second.ipfs(&["pin", "add", cid]).map(drop)
        })
    };
    alternate(&mut table, &[(OURS, &ours), ("Kubo", &kubo)])?;
    drop((nodes, kubos));

    let [port] = free_ports()?;
    let root = folder.path().display();
    let _nginx = Nginx::with_servers(
        port,
        &format!("sendfile on; server {{ listen 127.0.0.1:{port}; root {root}; }}"),
    );
    let nginx = || {
        let url = format!("http://127.0.0.1:{port}/content");
        fill(&path, 1, 16 << 10)?;
        Ok(vec![(SERVE_SMALL, requests_per_second(&url)?)])
    };
    alternate(&mut table, &[("nginx", &nginx)])?;

    let nodes = start(Program::Ours, [Holder::Node; 3])?;
    let garage = Garage::start(garage)?;
    let ours = || {
        three_nodes(&path, &|| {
            // Garage, too, answers when two of three nodes have synced the data.
            let cid = nodes.members[0].ctl(&["add", "-Q", "--rmin=2", "--rmax=3", path.to_str().unwrap()])?;
            Ok(format!("http://127.0.0.1:{}/ipfs/{cid}", nodes.members[1].ipfs.gateway))
        })
    };
    alternate(&mut table, &[(OURS, &ours), ("Garage", &|| three_nodes(&path, &|| garage.put(&path)))])?;
    Ok(table)
}

/// Records the medians of three rounds. The sides take turns, because a machine's speed drifts.
fn alternate(table: &mut Table, sides: &[(&'static str, &dyn Fn() -> Result<Round>)]) -> Result<()> {
    let mut rounds = vec![Vec::new(); sides.len()];
    for turn in (0..sides.len()).cycle().take(3 * sides.len()) {
        rounds[turn].push(sides[turn].1()?);
    }
    for ((column, _), rounds) in sides.iter().zip(rounds) {
        for (number, (row, _)) in rounds[0].iter().enumerate() {
            table.column(column)(row, median(&Vec::from_iter(rounds.iter().map(|round| round[number].1)))?);
        }
    }
    Ok(())
}

fn one_node(
    path: &Path,
    gateway: u16,
    add: &dyn Fn() -> Result<String>,
    copy: &dyn Fn(&str) -> Result<()>,
) -> Result<Round> {
    let mut round = Round::new();
    let mut cid = String::new();
    fill(path, 1, 512 * MIB)?;
    round.push((ADD_LARGE, seconds(|| cid = add().unwrap())));
    round.push(("a second node fetches it, s", seconds(|| copy(&cid).unwrap())));
    round.push(("gateway: that file, s", read(&format!("http://127.0.0.1:{gateway}/ipfs/{cid}"), path)));
    remove(path);
    fill(path, 2000, 16 << 10)?;
    round.push(("add 2,000 files of 16 KiB, s", seconds(|| cid = add().unwrap())));
    round.push(("a second node fetches them, s", seconds(|| copy(&cid).unwrap())));
    round.push((SERVE_SMALL, requests_per_second(&format!("http://127.0.0.1:{gateway}/ipfs/{cid}/7"))?));
    remove(path);
    Ok(round)
}

/// `put` uploads the file, and returns its URL on another node.
fn three_nodes(path: &Path, put: &dyn Fn() -> Result<String>) -> Result<Round> {
    let mut url = String::new();
    fill(path, 1, 256 * MIB)?;
    let written = seconds(|| url = put().unwrap());
    // The third copy arrives meanwhile.
    sleep(Duration::from_secs(2));
    Ok(vec![("write 256 MiB to three nodes, s", written), ("read it from another node, s", read(&url, path))])
}

/// Times a download that goes to no disk. A second one checks the bytes.
fn read(url: &str, content: &Path) -> f64 {
    let curl = || {
        let mut curl = Command::new("curl");
        curl.args(["-sSf", "--noproxy", "*"]);
        curl
    };
    let took = seconds(|| run(curl().args(["-o", "/dev/null", url])));
    download(&mut curl(), url, content);
    took
}

fn requests_per_second(url: &str) -> Result<f64> {
    let printed = String::from_utf8(run(Command::new("wrk").args(["-t1", "-c16", "-d2s", url])))?;
    ensure!(!printed.contains("Non-2xx"), "{printed}");
    Ok(printed
        .lines()
        .find_map(|line| line.strip_prefix("Requests/sec:"))
        .context("no rate")?
        .trim()
        .parse()?)
}
