//! Text output for `backup`.

use super::Text;
use cluster_backup::Manifest;
use std::io::{self, Write};

impl Text for Manifest {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let verdict = if self.lacks.is_empty() { "Complete" } else { "PARTIAL" };
        let guarded = self.contents.guarded().map(|list| format!(", {list}")).unwrap_or_default();
        writeln!(out, "{verdict} backup, without content | pins: {}{guarded}", self.contents.pins)
    }
}
