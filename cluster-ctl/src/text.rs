//! Formats API responses as text (reference/cluster-ctl.md#text-output). Scripts parse this output, so it matches Go
//! IPFS Cluster's byte for byte.

pub(crate) use cluster_client::api_types::core::text::plain;

pub(crate) use crate::size::si_size;

use crate::table::Row;
use cluster_client::api_types::{
    CidText, Problem,
    core::policy::{DEFAULT_SITE, SITE, Tags},
};
use std::{
    fmt,
    io::{self, Write},
};

/// An API object that has a human-readable form, written as one or more newline-terminated lines.
pub(crate) trait Text {
    /// Each line ends with a `writeln!` of its own. A `write!` must not end with a text that others chose, unless that is
    /// made [`plain`].
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()>;

    /// Returns the rows for `--enc table`. An object without any is printed as text.
    fn rows(&self) -> Vec<Row> {
        Vec::new()
    }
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

/// Returns a CID's string form. As in Go IPFS Cluster, an undefined CID prints as `b`, the bare base32 multibase
/// prefix.
pub(crate) fn cid(text: &CidText) -> &str {
    if text.is_defined() { text } else { "b" }
}

/// Formats a number of pins or copies.
pub(crate) fn amount(count: u64, (one, many): (&str, &str)) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

pub(crate) fn pins(count: u64) -> String {
    amount(count, ("pin", "pins"))
}

/// Returns a peer's site, unless it has the default one.
pub(crate) fn site_in(tags: &Tags) -> Option<&String> {
    tags.get(SITE).filter(|site| *site != DEFAULT_SITE)
}

pub(crate) fn problem_line(problem: &Problem) -> String {
    let subject = if problem.pins > 0 { format!("{}: ", pins(problem.pins)) } else { String::new() };
    let example = problem.example.as_ref().map(|cid| format!(" (such as {})", cid.as_str()));
    format!("  > {subject}{}{}", problem.cause, example.unwrap_or_default())
}

#[cfg(test)]
mod tests;
