//! Types and helpers shared by the parsers of all pin list formats.

use cluster_client::api_types::BulkChange;
use std::io;

/// An error detecting the format of a pin list file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ListFormatError {
    /// The format is unknown.
    #[error("cannot read the list of pins: line {line} is not a CID, JSON or a table header")]
    Line {
        /// The 1-based line number.
        line: u64,
    },
    /// The table's CID column could not be identified from either the header or the first row.
    #[error("cannot find the table's CID column: name it \"cid\" in the header")]
    NoColumn,
}

/// An iterator over the pins in a list. Invalid CIDs are passed through for the peer to reject.
pub(crate) type Entries = Box<dyn Iterator<Item = io::Result<BulkChange>> + Send>;

pub(super) fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// Creates a pin with a name and no other options.
pub(super) fn pin(cid: &str, name: &str) -> BulkChange {
    let mut change = BulkChange { cid: cid.into(), ..BulkChange::default() };
    name.clone_into(&mut change.options.name);
    change
}
