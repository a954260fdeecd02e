//! Finds the header of a table, and knows what people and services call a CID and its name.

use super::{
    entry::{is_comment, is_filler},
    row::{SEPARATORS, cells, is_link},
};
use crate::link::mentions_cid;
use csv::StringRecord;

/// Names of the CID, in order of preference, as [`position`] compares them.
pub(super) const CID_NAMES: [&str; 7] =
    ["cid", "ipfshash", "ipfspinhash", "ipfscid", "rootcid", "contentid", "datacid"];

/// Names that other things have too, such as checksums.
pub(super) const VAGUE_CID_NAMES: [&str; 2] = ["hash", "root"];

/// Names of the pin's name, in order of preference.
pub(super) const NAME_NAMES: [&str; 5] = ["name", "pinname", "filename", "metadataname", "title"];

/// Returns which of `labels` is the most preferred of `names`. Case, spaces and marks do not count.
pub(super) fn position<'a>(labels: impl Iterator<Item = &'a str> + Clone, names: &[&str]) -> Option<usize> {
    let is = |label: &str, name: &str| {
        label.chars().filter(|c| c.is_alphanumeric()).map(|c| c.to_ascii_lowercase()).eq(name.chars())
    };
    names.iter().find_map(|name| labels.clone().position(|label| is(label, name)))
}

/// The header of a table.
pub(super) struct Header {
    /// How many lines are above it.
    pub(super) above: usize,
    pub(super) separator: u8,
    /// The column that is named as that of the CIDs, or else the first that has one.
    pub(super) cid: usize,
    /// Whether the column `cid` is named as such. If it is not, CIDs in other columns count too.
    pub(super) is_named: bool,
    pub(super) name: Option<usize>,
}

impl Header {
    /// Finds the header among the lines `top`. `first` is the line below them, which has a CID, or is empty.
    pub(super) fn find(top: &[String], first: &str) -> Option<Self> {
        let rows = SEPARATORS.map(|separator| (separator, cells(first, separator)));
        let has_cells = rows.iter().any(|(_, row)| row.len() > 1);
        let lines = top.iter().enumerate().filter(|(_, line)| !is_filler(line));
        let tried = lines.flat_map(|(above, line)| {
            rows.iter().filter_map(move |(separator, row)| {
                let labels = cells(line, *separator);
                let header = Self::new(above, *separator, &labels, row)?;
                let is_as_wide = labels.len() == row.len() && row.len() > 1;
                let is_plausible = if is_comment(line) {
                    // A first column is often called `#`.
                    header.is_named && (is_as_wide || &labels[0] == "#")
                } else if header.is_named {
                    // A lone "CID" above rows of several cells is a title.
                    labels.len() > 1 || !has_cells
                } else {
                    // A spreadsheet fills up its title with empty cells.
                    let is_filled = labels.iter().filter(|label| !label.is_empty()).count() > 1;
                    is_filled && (is_as_wide || header.name.is_some())
                };
                let is_clean = row.get(header.cid).is_some_and(is_link);
                let rank =
                    (header.is_named, header.name.is_some(), is_as_wide, is_clean, above, labels.len());
                is_plausible.then_some((rank, header))
            })
        });
        tried.max_by_key(|(rank, _)| *rank).map(|(_, header)| header)
    }

    /// Takes `labels` for the header of `row`. `None` if neither shows where the CIDs are.
    fn new(above: usize, separator: u8, labels: &StringRecord, row: &StringRecord) -> Option<Self> {
        let has_cid = |at: &usize| row.get(*at).is_some_and(mentions_cid);
        let vague =
            position(labels.iter(), &VAGUE_CID_NAMES).filter(|at| row.as_slice().is_empty() || has_cid(at));
        let named = position(labels.iter(), &CID_NAMES).or(vague);
        let name = position(labels.iter(), &NAME_NAMES);
        let cid = named.or_else(|| (0..row.len()).filter(has_cid).min_by_key(|at| Some(*at) == name))?;
        Some(Self {
            above,
            separator,
            cid,
            is_named: named.is_some(),
            name: name.filter(|name| *name != cid),
        })
    }
}
