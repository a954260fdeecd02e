//! Reads the figures of a running peer.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::http::Connection;
use std::{collections::BTreeMap, fs};

/// Scrapes all metrics, keyed by name including labels.
pub fn scrape(port: u16) -> BTreeMap<String, f64> {
    let response = Connection::open(port).unwrap().request("GET", "/metrics").unwrap();
    assert_eq!(response.status, 200);
    let text = String::from_utf8(response.body).unwrap();
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines
        .map(|line| {
            let (name, value) = line.rsplit_once(' ').unwrap();
            (name.to_owned(), value.parse().unwrap())
        })
        .collect()
}

/// Returns one of Linux's figures for the memory of a process, in MiB.
pub fn memory(pid: u32, figure: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(figure)).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() >> 10
}
