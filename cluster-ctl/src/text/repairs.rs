//! Text output for `health content`, `peers drain` and `rebalance`, which Go IPFS Cluster does not have.

use super::Text;
use cluster_client::api_types::core::byte_size::ByteSize;
use cluster_client::api_types::{ContentHealth, Drain, PeerContent, Problem, RebalancePlan};
use indicatif::{BinaryBytes, HumanDuration};
use serde::Serialize;
use std::{
    io::{self, Write},
    time::Duration,
};

/// Formats a number of pins or copies.
pub(crate) fn amount(count: u64, (one, many): (&str, &str)) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

fn pins(count: u64) -> String {
    amount(count, ("pin", "pins"))
}

pub(crate) fn problem_line(problem: &Problem) -> String {
    let subject = if problem.pins > 0 { format!("{}: ", pins(problem.pins)) } else { String::new() };
    let example = problem.example.as_ref().map(|cid| format!(" (such as {})", cid.as_str()));
    format!("  > {subject}{}{}", problem.cause, example.unwrap_or_default())
}

pub(crate) fn left_to_drain(drain: &Drain) -> String {
    if let Some(cause) = &drain.not_known {
        return format!("NOT KNOWN: {cause}");
    }
    let bytes =
        drain.bytes_left.filter(|bytes| *bytes > 0).map(|bytes| format!(" and {}", BinaryBytes(bytes)));
    let time = drain.seconds_left.map(|left| format!(", about {}", HumanDuration(Duration::from_secs(left))));
    format!(
        "draining: {}{} left{}",
        pins(drain.pins_left),
        bytes.unwrap_or_default(),
        time.unwrap_or_default()
    )
}

impl Text for ContentHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        match (&self.not_known, self.below_minimum) {
            _ if self.safe => writeln!(out, "SAFE: every pin has its minimum of living copies")?,
            (Some(cause), 0) => writeln!(out, "NOT KNOWN: {cause}")?,
            (doubt, short) => {
                writeln!(out, "NOT SAFE: {} with fewer living copies than the minimum", pins(short))?;
                doubt.iter().try_for_each(|cause| writeln!(out, "there may be more: {cause}"))?;
            }
        }
        match self.survives_losses {
            None => {}
            Some(0) if self.single_copy == 0 => {
                writeln!(out, "survives the loss of 0 peers: see the problems below")?
            }
            Some(0) => writeln!(
                out,
                "survives the loss of 0 peers: a single copy is all there is of {}",
                pins(self.single_copy)
            )?,
            Some(losses) => writeln!(out, "survives the loss of {}", amount(losses, ("peer", "peers")))?,
        }
        if self.on_untrusted_peers > 0 {
            writeln!(out, "depending on untrusted peers or followers: {}", pins(self.on_untrusted_peers))?;
        }
        writeln!(out, "pins: {}", self.at_factor + self.below_factor + self.never_arrived)?;
        for (name, count) in [
            ("at their factor", self.at_factor),
            ("below their factor", self.below_factor),
            ("below their minimum", self.below_minimum),
            ("with a single copy", self.single_copy),
            ("with no copy", self.no_copy),
            ("stuck", self.stuck),
        ] {
            writeln!(out, "  > {name:<20} : {count}")?;
        }
        let (copies, bytes) =
            (amount(self.moving_copies, ("copy", "copies")), BinaryBytes(self.moving_bytes));
        writeln!(out, "moving: {copies}, {bytes}{}", if self.rebalancing { " (rebalancing)" } else { "" })?;
        if !self.problems.is_empty() {
            writeln!(out, "problems:")?;
            self.problems.iter().try_for_each(|problem| writeln!(out, "{}", problem_line(problem)))?;
        }
        Fills(&self.peers).write_text(out)
    }
}

/// The peers with their fills.
#[derive(Serialize)]
pub(crate) struct Fills<'a>(pub(crate) &'a [PeerContent]);

impl Text for Fills<'_> {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "peers:")?;
        let mut peers = Vec::from_iter(self.0);
        peers.sort_by_key(|peer| &peer.peername);
        for peer in peers {
            write!(out, "  > {} | {} | {}", peer.peer.as_str(), peer.peername, pins(peer.pins))?;
            let fill = |bytes| {
                format!(
                    "{} ({:.1} %)",
                    ByteSize::readable(bytes, peer.capacity),
                    100.0 * bytes as f64 / peer.capacity.max(1) as f64
                )
            };
            match peer.bytes_after {
                _ if !peer.up => write!(out, " | DOWN")?,
                Some(after) => write!(out, " | {} -> {}", fill(peer.bytes), fill(after))?,
                None => write!(
                    out,
                    " | {} of {}",
                    fill(peer.bytes),
                    ByteSize::readable(peer.capacity, peer.capacity)
                )?,
            }
            let state = [(peer.retired, " | RETIRED"), (peer.draining, " | DRAINING")]
                .into_iter()
                .find(|(is_so, _)| *is_so);
            writeln!(out, "{}", state.map_or("", |(_, name)| name))?;
        }
        Ok(())
    }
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

impl Text for RebalancePlan {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "would move {}, {}", amount(self.copies, ("copy", "copies")), BinaryBytes(self.bytes))?;
        Fills(&self.peers).write_text(out)
    }
}
