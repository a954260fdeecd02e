//! Reads lists of pins (reference/cluster-ctl.md#pinning-a-list): JSON, a table with a header, or lines with CIDs.
//!
//! No CID is left out in silence. It is pinned, or it becomes an entry that the peer rejects, or a note names its line.

mod entry;
mod header;
mod json;
mod line_ends;
mod lines;
mod row;
mod table;

pub(crate) use entry::{Entries, Entry, Listed};

use crate::link;
use cluster_client::api_types::core::text::TextReader;
use entry::{ListError, is_comment, is_filler};
use header::Header;
use line_ends::LineEnds;
use std::{
    fs::File,
    io::{self, BufRead, BufReader, Cursor, Read},
    path::Path,
};

/// How many lines are searched for the first CID. They are held in memory.
const MAX_TOP: usize = 10_000;

/// Opens the list in a file, or for `-` in standard input.
pub(crate) fn open(from: &Path) -> io::Result<Entries> {
    open_with(from, link::mentions_cid)
}

/// Like [`open`]. What stands above the first line for which `is_entry` is true is a title or a header.
pub(crate) fn open_with(from: &Path, is_entry: fn(&str) -> bool) -> io::Result<Entries> {
    if from == Path::new("-") { entries(io::stdin(), is_entry) } else { entries(File::open(from)?, is_entry) }
}

/// Detects the format and the encoding of a list, and returns its entries.
///
/// # Errors
/// When the file cannot be read, or its format is unknown.
fn entries(input: impl Read + Send + 'static, is_entry: fn(&str) -> bool) -> io::Result<Entries> {
    let mut input = BufReader::new(LineEnds::new(TextReader::new(input)));
    // The lines above the first CID, and the line that has it.
    let mut top = Vec::new();
    let mut first = String::new();
    while top.len() < MAX_TOP && input.read_line(&mut first)? > 0 {
        if json::begins(&first) || (!is_comment(&first) && is_entry(&first)) {
            break;
        }
        top.push(std::mem::take(&mut first));
    }
    let is_json = json::begins(&first);
    let header = if is_json { None } else { Header::find(&top, &first) };
    let title_end = header.as_ref().map_or(top.len(), |header| header.above);
    let title = top[..title_end].iter().position(|line| is_text(line)).map(|at| at as u64 + 1);
    if let (Some(line), None, "") = (title, &header, first.as_str()) {
        return Err(ListError::NoCid { line }.into());
    }
    // Blank lines in place of what is skipped keep the line numbers right.
    top[..title_end]
        .iter_mut()
        .filter(|line| is_json || is_text(line))
        .for_each(|line| *line = "\n".to_owned());
    let note = title.map(|line| Ok(Entry::Note(format!("line {line} has no CID, and is taken for a title"))));
    let from = |line: usize| Cursor::new(top[line..].concat() + &first).chain(input);
    let entries = match header {
        Some(header) => table::entries(from(header.above), header),
        None if is_json => json::entries(from(0)),
        None => lines::entries(from(0)),
    };
    Ok(Box::new(note.into_iter().chain(entries)))
}

fn is_text(line: &str) -> bool {
    !is_filler(line) && !is_comment(line)
}

#[cfg(test)]
mod tests;
