//! `health content` (reference/copies.md#is-the-content-safe).

use crate::{
    failure::Failure,
    session::Session,
    text::{Text, amount, pins, problem_line, site_in},
};
use cluster_client::api_types::{ContentHealth, PeerContent};
use indicatif::BinaryBytes;
use serde::Serialize;
use std::io::{self, Write};

pub(super) async fn content(session: &mut Session) -> Result<(), Failure> {
    session.output.progress().set_message("asking the peers for their copies");
    let health = session.client.content_health().await?;
    session.output.object(&health)?;
    for (figure, _) in [
        ("below-minimum", health.below_minimum),
        ("never-arrived", health.never_arrived),
        ("misplaced", health.misplaced),
    ]
    .iter()
    .filter(|(_, pins)| *pins > 0)
    {
        session.output.note(&format!("These pins and their owners: cluster-ctl pin ls --health {figure}"));
    }
    if health.awaiting_rebalance > 0 {
        session.output.note(&format!(
            "A user may have placed {} by hand. To spread them over the sites: cluster-ctl rebalance",
            pins(health.awaiting_rebalance)
        ));
    }
    // A pin below its minimum needs no higher factor: it is healed.
    if health.survives_losses == Some(0) && health.single_copy > health.below_minimum {
        session.output.note(&if health.peers.len() < 2 {
            "To survive the loss of this machine, add a second one: cluster-ctl peers invite"
        } else {
            "To survive the loss of a peer, list these pins with `cluster-ctl pin ls --health single-copy`, and give \
             each a second copy with `cluster-ctl pin edit -r 2 <CID>` (a tenant's: `tenant edit --replication 2`)"
        });
    }
    match health.not_known {
        _ if health.safe => Ok(()),
        Some(_) if health.below_minimum + health.against_policy == 0 => Err(Failure::NotKnown),
        _ => Err(Failure::NotSafe),
    }
}

impl Text for ContentHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        match (&self.not_known, self.below_minimum) {
            _ if self.safe => writeln!(out, "SAFE: every pin has its minimum of living copies")?,
            (Some(cause), 0) if self.against_policy == 0 => writeln!(out, "NOT KNOWN: {cause}")?,
            (doubt, short) => {
                let faults = [
                    (short, "with fewer living copies than the minimum"),
                    (self.against_policy, "placed against their policy"),
                ];
                for (count, fault) in faults.into_iter().filter(|(count, _)| *count > 0) {
                    writeln!(out, "NOT SAFE: {} {fault}", pins(count))?;
                }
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
        super::loss::write_sites(self, out)?;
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
        if self.misplaced > 0 {
            writeln!(out, "  > {:<20} : {}", "misplaced", self.misplaced)?;
        }
        let copies = amount(self.moving_copies, ("copy", "copies"));
        let bytes = BinaryBytes(self.moving_bytes);
        writeln!(out, "moving: {copies}, {bytes}{}", if self.rebalancing { " (rebalancing)" } else { "" })?;
        if self.unclaimed_bytes > 0 {
            let size = BinaryBytes(self.unclaimed_bytes);
            writeln!(
                out,
                "unclaimed: {size}, kept until a pin needs it or `cluster-ctl ipfs gc --unclaimed` deletes it"
            )?;
        }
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
                    BinaryBytes(bytes),
                    100.0 * bytes as f64 / peer.capacity.max(1) as f64
                )
            };
            match peer.bytes_after {
                _ if !peer.up => write!(out, " | DOWN")?,
                Some(after) => write!(out, " | {} -> {}", fill(peer.bytes), fill(after))?,
                None => write!(out, " | {} of {}", fill(peer.bytes), BinaryBytes(peer.capacity))?,
            }
            if peer.unclaimed_bytes > 0 {
                write!(out, " | {} unclaimed", BinaryBytes(peer.unclaimed_bytes))?;
            }
            if let Some(site) = site_in(&peer.tags) {
                write!(out, " | site {site}")?;
            }
            let state = [(peer.retired, " | RETIRED"), (peer.draining, " | DRAINING")]
                .into_iter()
                .find(|(is_so, _)| *is_so);
            writeln!(out, "{}", state.map_or("", |(_, name)| name))?;
        }
        Ok(())
    }
}
