//! What the readers of all list formats give out.

use cluster_client::api_types::BulkChange;
use std::io;

/// Why a list is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ListError {
    #[error(
        "cannot read the list of pins: line {line} is not a CID, JSON or a table header, and no CID follows"
    )]
    NoCid { line: u64 },
    #[error("line {line} has a quotation mark that is not closed, so that it hides the rows below")]
    OpenQuote { line: u64 },
    #[error("value {number} of the JSON is not a pin: {cause}")]
    NotAPin { number: u64, cause: String },
}

impl From<ListError> for io::Error {
    fn from(error: ListError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// A pin in a list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Listed {
    /// The 1-based line number. JSON has none.
    pub(crate) line: Option<u64>,
    /// In place of the CID it can have an IPFS path, or any other text, which the peer will reject.
    pub(crate) change: BulkChange,
    /// Whether it is from a cluster's export or listing, which also has the pins of other owners.
    pub(crate) is_exported: bool,
}

/// A piece of a list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    Pin(Box<Listed>),
    /// Tells the user what is left out.
    Note(String),
}

pub(crate) type Entries = Box<dyn Iterator<Item = io::Result<Entry>> + Send>;

impl Entry {
    pub(super) fn pin(line: Option<u64>, change: BulkChange) -> Self {
        Self::Pin(Box::new(Listed { line, change, is_exported: false }))
    }
}

/// A note that is given only for the first line to which it applies.
pub(super) struct Once(Option<&'static str>);

impl Once {
    pub(super) fn new(text: &'static str) -> Self {
        Self(Some(text))
    }

    pub(super) fn about_comments() -> Self {
        Self::new("a CID in a comment is left out")
    }

    pub(super) fn note(&mut self, line: u64) -> Option<Entry> {
        self.0.take().map(|text| Entry::Note(format!("line {line}, and perhaps later ones: {text}")))
    }
}

pub(super) fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// Returns whether `text` is blank, or only has marks: an empty row, or the rule below a header.
pub(super) fn is_filler(text: &str) -> bool {
    !text.contains(char::is_alphanumeric)
}

/// Creates a pin with a name and no other options.
pub(super) fn pin(cid: &str, name: &str) -> BulkChange {
    let mut change = BulkChange { cid: cid.into(), ..BulkChange::default() };
    name.clone_into(&mut change.options.name);
    change
}
