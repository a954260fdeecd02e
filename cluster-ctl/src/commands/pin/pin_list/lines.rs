//! Reads lists without a header. Each line is read by itself, and every CID on it counts.

use super::{
    entry::{Entries, Entry, Once, is_comment, is_filler, pin},
    row::{self, SEPARATORS, is_link},
};
use crate::link::mentions_cid;
use cluster_client::{PinMode, api_types::BulkChange, parse_cid};
use std::io::BufRead;

pub(super) fn entries(input: impl BufRead + Send + 'static) -> Entries {
    let mut comments = Once::about_comments();
    Box::new(input.lines().zip(1..).flat_map(move |(text, line)| match text {
        Err(error) => vec![Err(error)],
        Ok(text) if is_comment(&text) => {
            Vec::from_iter(mentions_cid(&text).then(|| comments.note(line)).flatten().map(Ok))
        }
        Ok(text) if is_filler(&text) => Vec::new(),
        Ok(text) => {
            let pins = printed_pin(text.trim()).unwrap_or_else(|| any_pins(text.trim()));
            pins.into_iter().map(|pin| Ok(Entry::pin(Some(line), pin))).collect()
        }
    }))
}

/// Reads a line of `ipfs pin ls` (`<CID> recursive [name]`) or of `cluster-ctl pin ls` (`<CID> | <name> | PIN | …`).
/// Whatever else looks like a CID there is a name, a peer or a parent. Returns `None` for other lines.
fn printed_pin(line: &str) -> Option<Vec<BulkChange>> {
    let (cid, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let cid = cid.strip_prefix("/ipfs/").unwrap_or(cid);
    parse_cid(cid).ok()?;
    let rest = rest.trim_start();
    let (name, is_direct) = if let Some(columns) = rest.strip_prefix("| ") {
        let columns: Vec<&str> = columns.split(" | ").collect();
        let is_type = |column: &&str| {
            let kind = column.trim_end_matches("-DIRECT");
            kind == "PIN" || kind.ends_with("-PIN") || kind == "BAD-TYPE"
        };
        let at = columns.iter().rposition(is_type)?;
        (columns[..at].join(" | "), columns[at].ends_with("-DIRECT"))
    } else {
        match rest.split_once(char::is_whitespace).unwrap_or((rest, "")) {
            // Such a block is kept only because it belongs to another pin.
            ("indirect", _) => return Some(Vec::new()),
            (kind @ ("recursive" | "direct" | ""), name) => (name.to_owned(), kind == "direct"),
            _ => return None,
        }
    };
    let mut change = pin(cid, name.trim());
    if is_direct {
        change.options.mode = PinMode::Direct;
    }
    Some(vec![change])
}

/// Reads any other line. If it has cells, and only one of them could be a name, that is the name.
fn any_pins(line: &str) -> Vec<BulkChange> {
    let splits = SEPARATORS.into_iter().map(|separator| row::cells(line, separator));
    let is_split = |cells: &csv::StringRecord| cells.len() > 1;
    let best = splits.max_by_key(|cells| (is_split(cells) && cells.iter().any(is_link), cells.len()));
    let cells = best.filter(|cells| cells.iter().any(is_link)).unwrap_or_else(|| vec![line].into());
    let is_number = |cell: &str| cell.chars().all(|c| c.is_ascii_digit() || " +-.,:/TZ".contains(c));
    let names: Vec<&str> = cells.iter().filter(|cell| !is_number(cell) && !mentions_cid(cell)).collect();
    let pins = row::pins(cells.iter(), if let [name] = names[..] { name } else { "" });
    if pins.is_empty() { vec![pin(line, "")] } else { pins }
}
