//! Text output for added files and folders.

use super::{Text, cid};
use cluster_client::api_types::AddedOutput;
use std::io::{self, Write};

impl Text for AddedOutput {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "added {} {}", cid(&self.cid), self.name)
    }
}
