//! A row of a table, as a command describes it.

use crate::{
    relative_time::{now, short},
    size::si_size,
};
use cluster_client::api_types::Timestamp;

/// The cells of a row, the most important first: a narrow terminal hides the last ones. A row without cells is a footer.
#[derive(Default)]
pub(crate) struct Row {
    pub(super) cells: Vec<Cell>,
    pub(super) notes: Vec<String>,
}

pub(super) struct Cell {
    pub(super) header: &'static str,
    pub(super) text: String,
    pub(super) kind: Kind,
}

pub(super) enum Kind {
    /// May be cut at its end.
    Text,
    /// Shown whole or not at all, because a part would mislead.
    Whole,
    /// A CID, ID or path, which users copy: whole, and on a line of its own if its column has no room.
    Identifier,
    State(Tone),
    /// Peer IDs, which are shown by name.
    Peers(Vec<String>),
}

/// The colour of a state, in the order of urgency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    Neutral,
    Good,
    Warning,
    Bad,
}

impl Row {
    fn with(mut self, header: &'static str, text: String, kind: Kind) -> Self {
        self.cells.push(Cell { header, text, kind });
        self
    }

    pub(crate) fn text(self, header: &'static str, text: impl ToString) -> Self {
        self.with(header, text.to_string(), Kind::Text)
    }

    pub(crate) fn whole(self, header: &'static str, text: impl ToString) -> Self {
        self.with(header, text.to_string(), Kind::Whole)
    }

    /// Like [`Row::whole`]; empty for `None`.
    pub(crate) fn optional(self, header: &'static str, text: Option<impl ToString>) -> Self {
        self.whole(header, text.map(|text| text.to_string()).unwrap_or_default())
    }

    pub(crate) fn identifier(self, header: &'static str, text: &str) -> Self {
        self.with(header, text.to_owned(), Kind::Identifier)
    }

    pub(crate) fn state(self, header: &'static str, (state, tone): (&str, Tone)) -> Self {
        self.with(header, state.to_owned(), Kind::State(tone))
    }

    pub(crate) fn peers<'a>(self, header: &'static str, ids: impl IntoIterator<Item = &'a str>) -> Self {
        self.with(header, String::new(), Kind::Peers(ids.into_iter().map(str::to_owned).collect()))
    }

    pub(crate) fn size(self, header: &'static str, bytes: impl Into<Option<u64>>) -> Self {
        self.optional(header, bytes.into().map(si_size))
    }

    /// Adds a time as its distance from now.
    pub(crate) fn time(self, header: &'static str, time: impl Into<Option<Timestamp>>) -> Self {
        let time = time.into().filter(|time| !time.is_zero());
        self.optional(header, time.map(|time| short(time.unix_seconds(), now())))
    }

    /// Adds lines below the row, for texts that must not be cut, such as errors. Empty ones are skipped.
    pub(crate) fn notes(mut self, notes: impl IntoIterator<Item = impl ToString>) -> Self {
        self.notes.extend(notes.into_iter().map(|note| note.to_string()).filter(|note| !note.is_empty()));
        self
    }
}
