//! Formats API responses as text (reference/cluster-ctl.md#text-output). Scripts parse this output, so it matches Go
//! IPFS Cluster's byte for byte.

mod access;
mod added;
mod browse;
mod health;
mod history;
mod id;
mod pin;
mod repairs;
mod status;

pub(crate) use history::{Pruned, pruning_on};
pub(crate) use repairs::{Fills, amount, left_to_drain, problem_line};

use std::io::{self, Write};

/// An API object that has a human-readable form, written as one or more newline-terminated lines.
pub(crate) trait Text {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()>;
}

impl Text for String {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{self}")
    }
}

impl Text for cluster_client::api_types::Version {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", self.version)
    }
}

/// Returns a CID's string form. As in Go IPFS Cluster, an undefined CID prints as `b`, the bare base32 multibase
/// prefix.
fn cid(text: &cluster_client::api_types::CidText) -> &str {
    if text.is_defined() { text } else { "b" }
}

#[cfg(test)]
mod tests;
