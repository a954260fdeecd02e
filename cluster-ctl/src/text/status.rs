//! Text output for pin statuses.

use super::{Text, cid, plain};
use cluster_client::api_types::GlobalPinInfo;
use indicatif::BinaryBytes;
use std::io::{self, Write};

impl Text for GlobalPinInfo {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        write!(out, "{}", cid(&self.cid))?;
        if !self.name.is_empty() {
            write!(out, " | {}", plain(&self.name))?;
        }
        writeln!(out, ":")?;
        for (peer, status) in self.peers() {
            let name = if status.peername.is_empty() { peer } else { status.peername.as_str() };
            write!(out, "    > {name:<20} : {}", status.status.name().to_uppercase())?;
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
            if let Some(size) = status.size {
                write!(out, " | Size: {}", BinaryBytes(size))?;
            }
            match &status.verified {
                Some(at) => write!(out, " | Verified: {at}")?,
                None if status.size.is_some() => write!(out, " | Verified: not yet")?,
                None => {}
            }
            writeln!(out)?;
        }
        Ok(())
    }
}
