//! The text of `health network`.

use crate::{
    table::{Row, Tone},
    text::Text,
};
use cluster_client::api_types::{NetworkHealth, PeerText, core::text::plain};
use std::io::{self, Write};

impl Text for NetworkHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let name = |id: &PeerText| name_of(self, id);
        if self.links.is_empty() {
            writeln!(out, "This peer knows no other peer that may change the pinset.")?;
        }
        for link in &self.links {
            write!(out, "{} <-> {} | {}", name(&link.from), name(&link.to), link.path)?;
            match &link.relay {
                Some(relay) if link.path == "cut" => {
                    write!(out, ", except for a limited relay at {}", name(relay))?
                }
                Some(relay) => write!(out, " through {}", name(relay))?,
                None => {}
            }
            link.round_trip_ms.iter().try_for_each(|time| write!(out, " | {time:.1} ms"))?;
            writeln!(out)?;
        }
        problems(self).try_for_each(|problem| writeln!(out, "{problem}"))
    }

    fn rows(&self) -> Vec<Row> {
        let links = self.links.iter().map(|link| {
            let tone = match &*link.path {
                "direct" => Tone::Good,
                "relayed" => Tone::Warning,
                "cut" => Tone::Bad,
                _ => Tone::Neutral,
            };
            Row::default()
                .peers("FROM", [link.from.as_str()])
                .peers("TO", [link.to.as_str()])
                .state("PATH", (&link.path, tone))
                .peers("RELAY", link.relay.as_ref().map(PeerText::as_str))
                .optional("ROUND TRIP", link.round_trip_ms.map(|time| format!("{time:.1} ms")))
        });
        let problems = Vec::from_iter(problems(self));
        let footer = (!problems.is_empty()).then(|| Row::default().notes(problems));
        links.chain(footer).collect()
    }
}

fn name_of(health: &NetworkHealth, id: &PeerText) -> String {
    // Peers on one machine have the same name by default.
    let is_unique = |name: &str| {
        !name.is_empty() && health.peers.iter().filter(|peer| peer.peername == name).count() == 1
    };
    match health.peers.iter().find(|peer| peer.peer == *id) {
        Some(peer) if is_unique(&peer.peername) => plain(&peer.peername).to_string(),
        _ => id.to_string(),
    }
}

/// Names the peers that cannot be called.
fn problems(health: &NetworkHealth) -> impl Iterator<Item = String> {
    health.peers.iter().filter_map(|peer| {
        let problem = match peer.state.as_str() {
            "silent" => "is silent: it sends no ping, and does not answer",
            "unreachable" => "is unreachable from here, but its last ping is still valid",
            "unknown" => "is not connected to this peer yet",
            _ => return None,
        };
        Some(format!("{} {problem}.", name_of(health, &peer.peer)))
    })
}
