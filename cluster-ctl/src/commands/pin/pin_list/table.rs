//! Reads tables with a header, as spreadsheets and databases export them.

use super::{
    entry::{Entries, Entry, ListError, Once, is_comment, is_filler, pin},
    header::Header,
    row,
};
use crate::link::{cid_like, mentions_cid};
use csv::StringRecord;
use std::{
    io::{self, Read},
    iter,
};

/// Reads a table. `input` begins with the header.
pub(super) fn entries(input: impl Read + Send + 'static, header: Header) -> Entries {
    let mut reader = row::reader(input.chain(&b"\n"[..]), header.separator);
    let above = header.above as u64;
    let rows = iter::from_fn(move || {
        let mut row = StringRecord::new();
        let from = reader.position().line();
        match reader.read_record(&mut row) {
            Ok(false) => None,
            Ok(true) => {
                // The reader's position before a row is also before the blank lines above it, so count from its end.
                let height = row.as_slice().matches('\n').count() as u64 + 1;
                row.trim();
                Some(Ok((above + from.max(reader.position().line() - height), row)))
            }
            Err(error) => Some(Err(io::Error::from(error))),
        }
    });
    let other_columns = Once::new("a CID outside the column of CIDs is left out");
    let mut table = Table { header, labels: None, comments: Once::about_comments(), other_columns };
    Box::new(rows.flat_map(move |row| match row.and_then(|(line, row)| table.read(line, &row)) {
        Ok(entries) => entries.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    }))
}

struct Table {
    header: Header,
    labels: Option<StringRecord>,
    comments: Once,
    other_columns: Once,
}

impl Table {
    fn read(&mut self, line: u64, row: &StringRecord) -> io::Result<Vec<Entry>> {
        let Header { separator, cid, is_named, name, .. } = self.header;
        let is_row = |text: &str| text.contains(char::from(separator)) && mentions_cid(text);
        let others = || row.iter().enumerate().filter(|(at, _)| *at != cid);
        if others().any(|(_, cell)| cell.lines().skip(1).any(is_row)) {
            return Err(ListError::OpenQuote { line }.into());
        }
        // Tables that were joined repeat their header.
        if *self.labels.get_or_insert_with(|| row.clone()) == *row {
            return Ok(Vec::new());
        }
        let cell = row.get(cid).unwrap_or_default();
        // In a column before that of the CIDs, `#` can begin a name or a number.
        if row.get(0).is_some_and(is_comment) && (cid == 0 || !mentions_cid(cell)) {
            return Ok(Vec::from_iter(
                row.iter().any(mentions_cid).then(|| self.comments.note(line)).flatten(),
            ));
        }
        let rest = others().filter(|(at, _)| Some(*at) != name).map(|(_, cell)| cell);
        let name = name.and_then(|name| row.get(name)).unwrap_or_default();
        let mut pins = row::pins([cell].into_iter().chain(rest.clone().filter(|_| !is_named)), name);
        if !is_filler(cell) && !mentions_cid(cell) {
            pins.push(pin(cell, name));
        } else if pins.is_empty() && row.iter().any(mentions_cid) {
            // The row has slipped, or has another separator. As a whole it is no CID, so the peer rejects it.
            pins.push(pin(&Vec::from_iter(row).join(" | "), ""));
        }
        let is_left_out = |run: &str| !pins.iter().any(|pin| pin.cid.contains(run));
        let note =
            (is_named && rest.flat_map(cid_like).any(is_left_out)).then(|| self.other_columns.note(line));
        Ok(pins.into_iter().map(|pin| Entry::pin(Some(line), pin)).chain(note.flatten()).collect())
    }
}
