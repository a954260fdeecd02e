//! Splits rows into cells, and finds the pins in cells.

use super::entry::pin;
use crate::link::{Link, cid_like};
use cluster_client::api_types::BulkChange;
use csv::{ReaderBuilder, StringRecord};
use std::{collections::HashSet, io::Read};

/// What can stand between columns. If two split a row equally well, the later one is used.
pub(super) const SEPARATORS: [u8; 4] = *b"|,;\t";

pub(super) fn reader<R: Read>(input: R, separator: u8) -> csv::Reader<R> {
    ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(input)
}

/// Splits one line into cells.
pub(super) fn cells(line: &str, separator: u8) -> StringRecord {
    // Making a reader costs far more than splitting a line.
    if !line.contains('"') {
        return line.split(char::from(separator)).map(str::trim).collect();
    }
    let row = reader(line.as_bytes(), separator).into_records().next().and_then(Result::ok);
    row.iter().flatten().map(str::trim).collect()
}

/// Returns whether `cell` is one CID or link, and nothing else.
pub(super) fn is_link(cell: &str) -> bool {
    !cell.contains(char::is_whitespace) && Link::parse(cell).is_some()
}

/// Returns a pin for each piece of content in `cells`, and one that will fail for each damaged CID.
pub(super) fn pins<'a>(cells: impl Iterator<Item = &'a str> + Clone, name: &str) -> Vec<BulkChange> {
    let mut pins: Vec<BulkChange> = Vec::new();
    let mut seen = HashSet::new();
    for link in cells.clone().flat_map(Link::all_in) {
        if seen.insert(link.target.clone()) {
            pins.push(pin(&link.target, if name.is_empty() { &link.name } else { name }));
        }
    }
    // The other parts of a link, such as an access token, are no damaged CIDs.
    let is_url = |word: &&str| word.contains('?') && !Link::all_in(word).is_empty();
    for word in cells.flat_map(str::split_whitespace).filter(|word| !is_url(word)) {
        let is_known = |run: &str| seen.contains(run) || seen.iter().any(|target| target.contains(run));
        if cid_like(word).any(|run| !is_known(run)) {
            pins.push(pin(word, name));
        }
    }
    pins
}
