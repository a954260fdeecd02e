//! Prints the status of a pin.

use crate::{
    activity,
    relative_time::now,
    shards,
    table::{Row, Tone},
    text::{Text, cid, plain},
};
use cluster_client::{
    TrackerStatus,
    api_types::{GlobalPinInfo, PeerText, PinActivity, PinInfoShort, ShardSummary, VerbosePinInfo},
};
use indicatif::BinaryBytes;
use std::{
    collections::BTreeMap,
    io::{self, Write},
};

impl Text for GlobalPinInfo {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        Status(self, &BTreeMap::new(), None).write_text(out)
    }

    fn rows(&self) -> Vec<Row> {
        Status(self, &BTreeMap::new(), None).rows()
    }
}

impl Text for VerbosePinInfo {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        Status(&self.info, &self.activity, self.shards.as_ref()).write_text(out)
    }

    fn rows(&self) -> Vec<Row> {
        Status(&self.info, &self.activity, self.shards.as_ref()).rows()
    }
}

struct Status<'a>(&'a GlobalPinInfo, &'a BTreeMap<PeerText, PinActivity>, Option<&'a ShardSummary>);

impl Status<'_> {
    fn activity_lines(&self, peer: &PeerText, on: &PinInfoShort) -> Vec<String> {
        self.1.get(peer).map(|one| activity::lines(one, self.0, &on.error, now())).unwrap_or_default()
    }

    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        write!(out, "{}", cid(&self.0.cid))?;
        if !self.0.name.is_empty() {
            write!(out, " | {}", plain(&self.0.name))?;
        }
        writeln!(out, ":")?;
        for (peer, status) in self.0.peers() {
            write!(out, "    > {:<20} : {}", name(peer, status), status.status.name().to_uppercase())?;
            if !status.error.is_empty() {
                write!(out, ": {}", plain(&status.error))?;
            }
            write!(
                out,
                " | {} | Attempts: {} | Priority: {}",
                status.timestamp, status.attempt_count, status.priority_pin
            )?;
            if !status.surplus.is_empty() {
                write!(out, " | Surplus copy: {}", plain(&status.surplus))?;
            }
            if let Some(count) = self.2.and_then(|shards| shards.by_peer.get(peer)) {
                write!(out, " | Shards: {count}")?;
            }
            if let Some(size) = status.size {
                write!(out, " | Size: {}", BinaryBytes(size))?;
            }
            match &status.verified {
                Some(at) => write!(out, " | Verified: {at}")?,
                None if status.size.is_some() => write!(out, " | Verified: not yet")?,
                None => {}
            }
            writeln!(out)?;
            self.activity_lines(peer, status).iter().try_for_each(|line| writeln!(out, "        {line}"))?;
        }
        self.2.map_or(Ok(()), |shards| writeln!(out, "    {}", shards::summary(shards)))
    }

    fn rows(&self) -> Vec<Row> {
        let is_allocated =
            |id: &PeerText| self.0.allocations.as_ref().is_none_or(|all| all.is_empty() || all.contains(id));
        // A peer that is down reports an error also for the pins that it does not hold.
        let holding = Vec::from_iter(self.0.peers().filter(|(id, on)| match on.status {
            TrackerStatus::Remote => false,
            TrackerStatus::ClusterError => is_allocated(id),
            _ => true,
        }));
        let holders = Vec::from_iter(holding.iter().map(|(id, on)| (name(id, on), *on)));
        let worst = holders.iter().map(|(_, on)| state(on.status)).max_by_key(|(_, tone)| *tone);
        let mut pinned = Vec::from_iter(
            holders.iter().filter(|(_, on)| on.status == TrackerStatus::Pinned).map(|(name, _)| *name),
        );
        pinned.sort_unstable();
        let notes = holding.iter().flat_map(|(id, on)| {
            let first = match (&*on.error, &*on.surplus) {
                ("", "") => None,
                ("", surplus) => Some(format!("surplus copy: {surplus}")),
                (error, _) => Some(error.to_owned()),
            };
            first
                .into_iter()
                .chain(self.activity_lines(id, on))
                .map(|line| format!("{}: {line}", name(id, on)))
        });
        let (copies, size) = match self.2 {
            Some(shards) => {
                let wanted = shards.by_peer.values().sum::<u64>().div_ceil(shards.total.max(1));
                (format!("{}/{wanted}", shards.fewest_copies), Some(shards.bytes))
            }
            None => (
                format!("{}/{}", pinned.len(), holders.len()),
                holders.iter().filter_map(|(_, on)| on.size).max(),
            ),
        };
        vec![
            Row::default()
                .identifier("CID", cid(&self.0.cid))
                .state("STATUS", worst.unwrap_or(state(TrackerStatus::Remote)))
                .text("NAME", &self.0.name)
                .whole("COPIES", copies)
                .text("PINNED ON", pinned.join(", "))
                .size("SIZE", size)
                .time(
                    "VERIFIED",
                    // A copy that was never checked counts as the oldest.
                    holders
                        .iter()
                        .map(|(_, on)| on.verified)
                        .min_by_key(|at| at.map(|at| at.unix_seconds()))
                        .flatten(),
                )
                .time(
                    "UPDATED",
                    holders.iter().map(|(_, on)| on.timestamp).max_by_key(|at| at.unix_seconds()),
                )
                .notes(self.2.map(shards::summary).into_iter().chain(notes)),
        ]
    }
}

fn name<'a>(id: &'a PeerText, on: &'a PinInfoShort) -> &'a str {
    if on.peername.is_empty() { id } else { &on.peername }
}

/// The names are short enough to leave room for the pin's name beside a CID in 80 columns.
fn state(status: TrackerStatus) -> (&'static str, Tone) {
    use TrackerStatus as S;
    match status {
        S::Pinned => ("pinned", Tone::Good),
        S::PinError | S::UnpinError => ("error", Tone::Bad),
        S::UnexpectedlyUnpinned => ("missing", Tone::Bad),
        S::ClusterError | S::Undefined => ("unknown", Tone::Warning),
        S::PinQueued => ("queued", Tone::Warning),
        S::Pinning => ("pinning", Tone::Warning),
        S::UnpinQueued | S::Unpinning => ("unpinning", Tone::Warning),
        _ => (status.name(), Tone::Neutral),
    }
}
