//! The text of `health network`.

use crate::text::Text;
use cluster_client::api_types::{NetworkHealth, PeerText, core::text::plain};
use std::io::{self, Write};

impl Text for NetworkHealth {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        // Peers on one machine have the same name by default.
        let is_unique = |name: &str| {
            !name.is_empty() && self.peers.iter().filter(|peer| peer.peername == name).count() == 1
        };
        let name = |id: &PeerText| match self.peers.iter().find(|peer| peer.peer == *id) {
            Some(peer) if is_unique(&peer.peername) => plain(&peer.peername).to_string(),
            _ => id.to_string(),
        };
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
        self.peers.iter().try_for_each(|peer| match peer.state.as_str() {
            "silent" => {
                writeln!(out, "{} is silent: it sends no ping, and does not answer.", name(&peer.peer))
            }
            "unreachable" => writeln!(
                out,
                "{} is unreachable from here, but its last ping is still valid.",
                name(&peer.peer)
            ),
            "unknown" => writeln!(out, "{} is not connected to this peer yet.", name(&peer.peer)),
            _ => Ok(()),
        })
    }
}
