//! Text output for disks.

use super::Text;
use cluster_client::api_types::{Disk, core::byte_size::ByteSize};
use std::io::{self, Write};

impl Text for Disk {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let [bytes, capacity, free] =
            [self.bytes, self.capacity, self.free].map(|bytes| ByteSize::readable(bytes, self.capacity));
        let index = if self.has_index { " (index)" } else { "" };
        write!(out, "{} | {}{index} | {} | {bytes}", self.peername, self.path, self.status.to_uppercase())?;
        if self.capacity > 0 {
            write!(out, " of {capacity}, takes {free} more")?;
        }
        writeln!(out, " | Errors: {} | Latency: {:.1} ms", self.errors, self.latency_seconds * 1000.0)?;
        match &*self.status {
            "drained" if !self.drain_problems.is_empty() => writeln!(out, "  > it has no packs left")?,
            "drained" if self.has_index => {
                writeln!(out, "  > it has no packs, but keep it: the index stays there")?
            }
            "drained" => writeln!(out, "  > safe to remove: nothing needs this disk")?,
            "failed" => writeln!(out, "  > {}", self.error)?,
            _ => {}
        }
        self.drain_problems.iter().try_for_each(|problem| writeln!(out, "  > keep it: {problem}"))
    }
}
