//! Text output for the roots of file systems.

use super::{Text, health::si_size};
use cluster_client::api_types::FilesRoot;
use std::io::{self, Write};

impl Text for FilesRoot {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Self { peer, tenant, cid, size, changed } = self;
        let label = if tenant.is_empty() { "" } else { " | Tenant: " };
        writeln!(out, "{peer} | {cid} | {} | Changed: {changed}{label}{tenant}", si_size(*size))
    }
}
