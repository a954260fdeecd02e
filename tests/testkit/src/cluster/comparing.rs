//! Compares the pinsets of the members byte by byte.

use super::Cluster;
use crate::peer::{Program, TestPeer};
use anyhow::{Context as _, Result, ensure};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The JSON of each pin, by CID.
type RawPinset = BTreeMap<String, String>;

impl<D> Cluster<D> {
    /// Waits until all running members list byte-identical pinsets that satisfy `holds`.
    ///
    /// # Errors
    /// On timeout. The error lists the differences.
    pub async fn until_equal(
        &self,
        limit: Duration,
        holds: impl Fn(&RawPinset) -> bool,
    ) -> Result<RawPinset> {
        let look = async |member: &TestPeer<D>| raw_pinset(member);
        let agree = |all: &[RawPinset]| all.iter().all(|pins| *pins == all[0]) && holds(&all[0]);
        let agreed = self.until_views("the expected pinset", limit, look, agree).await;
        Ok(agreed.with_context(|| self.differences())?.swap_remove(0))
    }

    /// Lists, for each running member, the pins that another lacks or has in another form.
    fn differences(&self) -> String {
        let pins = |member| BTreeSet::from_iter(raw_pinset(member).unwrap_or_default().into_values());
        let all = Vec::from_iter(self.running().map(|member| (member.name(), pins(member))));
        let is_disputed = |pin: &&String| all.iter().any(|(_, other)| !other.contains(*pin));
        let describe = |(name, pins): &(&str, BTreeSet<String>)| {
            format!(
                "{name}: {} pins, with {:#?}\n",
                pins.len(),
                Vec::from_iter(pins.iter().filter(is_disputed))
            )
        };
        all.iter().map(describe).collect()
    }

    /// Stops all members and checks that their `state export` outputs match. Returns the number of exported pins.
    ///
    /// # Errors
    /// When a peer does not shut down cleanly, the exports differ, or a store is damaged.
    pub fn stop_and_compare(&mut self) -> Result<usize> {
        let mut exports = Vec::new();
        let has_go = !self.of(Program::Go).is_empty();
        for member in &mut self.members {
            member.peer.stop()?;
            let mut lines = export(member)?;
            if has_go {
                // Go exports in another order.
                lines.sort();
            }
            exports.push(lines);
            if member.program() != Program::Go {
                member.peer.run(&["state", "check"]).with_context(|| member.name().to_owned())?;
            }
        }
        for (member, export) in self.members.iter().zip(&exports) {
            ensure!(*export == exports[0], "{} exports {export:#?}, not {:#?}", member.name(), exports[0]);
        }
        Ok(exports[0].len())
    }
}

/// Returns a peer's pinset as a map from CID to the pin's JSON.
///
/// # Errors
/// When the peer does not answer.
pub fn raw_pinset<D>(peer: &TestPeer<D>) -> Result<RawPinset> {
    let mut pins = BTreeMap::new();
    for line in peer.rest_text("/allocations")?.lines().filter(|line| !line.is_empty()) {
        let pin: serde_json::Value = serde_json::from_str(line)?;
        let cid = pin["cid"].as_str().context("an entry has no CID")?;
        ensure!(pins.insert(cid.to_owned(), line.to_owned()).is_none(), "{cid} is listed twice");
    }
    Ok(pins)
}

/// Returns the lines that `state export` prints for a stopped peer.
///
/// # Errors
/// When it fails.
pub fn export<D>(peer: &TestPeer<D>) -> Result<Vec<String>> {
    let run = || peer.peer.run(&["state", "export"]).with_context(|| peer.name().to_owned());
    // Go's export panics if it closes the store while background work (a Bloom filter, a repair) is still reading. A
    // retry usually succeeds.
    let closed_too_soon =
        |error: String| error.contains("bloomCached") || error.contains("panic: pebble: closed");
    let printed = match run() {
        Err(error) if peer.program() == Program::Go && closed_too_soon(format!("{error:#}")) => run()?,
        other => other?,
    };
    Ok(printed.lines().map(without_creation).collect())
}

/// Takes out the last key of an edited pin, which Go does not know.
fn without_creation(line: &str) -> String {
    line.rsplit_once(r#"Z","created":""#)
        .map_or_else(|| line.to_owned(), |(rest, _)| format!(r#"{rest}Z"}}"#))
}
