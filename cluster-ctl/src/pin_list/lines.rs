//! Reads lists with one CID per line. Other columns may follow the CID.

use super::entry::{Entries, is_comment, pin};
use cluster_client::{PinMode, api_types::BulkChange, parse_cid};
use std::io::BufRead;

/// A parsed line of a pin list.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line {
    Pin(Box<BulkChange>),
    /// An indirect pin of an IPFS daemon: a block that is kept only because it belongs to another pin.
    Indirect,
}

/// Parses a line. `None` if it does not begin with a CID. Known forms are `<CID>`, `/ipfs/<CID>`,
/// `<CID> recursive [name]` (from `ipfs pin ls`) and `<CID> | <name> | …` (from `cluster-ctl pin ls`).
pub(super) fn parse(line: &str) -> Option<Line> {
    let line = line.trim();
    let (cid, rest) = line.split_once(|c: char| c.is_whitespace()).unwrap_or((line, ""));
    let cid = cid.strip_prefix("/ipfs/").unwrap_or(cid);
    parse_cid(cid).ok()?;
    let rest = rest.trim_start();
    if let Some(columns) = rest.strip_prefix("| ") {
        let mut columns = columns.split(" | ");
        let mut change = pin(cid, columns.next().unwrap_or_default().trim());
        if columns.next().is_some_and(|kind| kind.ends_with("-DIRECT")) {
            change.options.mode = PinMode::Direct;
        }
        return Some(Line::Pin(Box::new(change)));
    }
    let (kind, name) = rest.split_once(' ').unwrap_or((rest, ""));
    let mut change = pin(cid, name.trim());
    match kind {
        "indirect" => return Some(Line::Indirect),
        "direct" => change.options.mode = PinMode::Direct,
        "recursive" | "" => {}
        // The second column is not a pin type from `ipfs pin ls`, so the rest of the line may not be a name.
        _ => change.options.name.clear(),
    }
    Some(Line::Pin(Box::new(change)))
}

pub(super) fn entries(input: impl BufRead + Send + 'static) -> Entries {
    Box::new(input.lines().filter_map(|line| match line {
        Err(error) => Some(Err(error)),
        Ok(line) if line.trim().is_empty() || is_comment(&line) => None,
        Ok(line) => match parse(&line) {
            Some(Line::Indirect) => None,
            Some(Line::Pin(change)) => Some(Ok(*change)),
            None => Some(Ok(pin(line.trim(), ""))),
        },
    }))
}
