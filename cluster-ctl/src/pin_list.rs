//! Reads lists of pins in several formats (reference/cluster-ctl.md#pinning-a-list): one CID per line, the output of
//! `ipfs pin ls`, a state export, or a table with a header.

mod entry;
mod json;
mod lines;
mod table;

pub(crate) use entry::Entries;

use cluster_client::api_types::core::text::TextReader;
use entry::{ListFormatError, is_comment};
use std::io::{self, BufRead, BufReader, Read};

/// Detects the format and the encoding of a list, and returns its entries.
///
/// # Errors
/// When the file cannot be read, or its format is unknown.
pub(crate) fn entries(input: impl Read + Send + 'static) -> io::Result<Entries> {
    let mut input = BufReader::new(TextReader::new(input));
    // Detect the format from the first line that is neither blank nor a comment.
    let (mut first, mut before) = (String::new(), 0);
    while first.trim().is_empty() || is_comment(&first) {
        first.clear();
        if input.read_line(&mut first)? == 0 {
            return Ok(Box::new(std::iter::empty()));
        }
        before += 1;
    }
    let whole = io::Cursor::new(first.clone()).chain(input);
    if first.trim_start().starts_with(['{', '[']) {
        return Ok(json::entries(whole));
    }
    if lines::parse(&first).is_some() {
        return Ok(lines::entries(whole));
    }
    match table::separator(&first) {
        Some(separator) => table::entries(whole, separator),
        None => Err(io::Error::new(io::ErrorKind::InvalidData, ListFormatError::Line { line: before })),
    }
}

#[cfg(test)]
mod tests;
