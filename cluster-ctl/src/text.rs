//! Formats API responses as text (reference/cluster-ctl.md#text-output). Scripts parse this output, so it matches Go
//! IPFS Cluster's byte for byte.

mod access;
mod added;
mod backup;
mod browse;
mod disks;
mod files;
mod followers;
mod health;
mod history;
pub(crate) mod hosting;
mod id;
mod names;
mod pin;
mod repairs;
mod status;
mod tenants;

pub(crate) use access::Restorable;
pub(crate) use cluster_client::api_types::core::text::plain;
pub(crate) use history::{Pruned, pruning_on};
pub(crate) use names::{Address, Versions};
pub(crate) use repairs::{Fills, amount, left_to_drain, problem_line};

use std::{
    fmt,
    io::{self, Write},
};

/// An API object that has a human-readable form, written as one or more newline-terminated lines.
pub(crate) trait Text {
    /// Each line ends with a `writeln!` of its own. A `write!` must not end with a text that others chose, unless that is
    /// made [`plain`].
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()>;
}

/// Writes `object`. Names and errors come from others, so all that a terminal would obey is escaped, except each line's end.
pub(crate) fn write_plain(object: &dyn Text, out: &mut dyn Write) -> io::Result<()> {
    object.write_text(&mut Escaping { out, line: String::new() })
}

struct Escaping<'a> {
    out: &'a mut dyn Write,
    line: String,
}

impl Write for Escaping<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_fmt(format_args!("{}", String::from_utf8_lossy(bytes))).map(|()| bytes.len())
    }

    fn write_fmt(&mut self, arguments: fmt::Arguments<'_>) -> io::Result<()> {
        self.line.clear();
        fmt::write(&mut self.line, arguments).map_err(io::Error::other)?;
        let (text, end) = self.line.strip_suffix('\n').map_or((&*self.line, ""), |text| (text, "\n"));
        self.out.write_all(plain(text).as_bytes())?;
        self.out.write_all(end.as_bytes())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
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
