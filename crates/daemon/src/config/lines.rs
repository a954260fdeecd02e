//! Converts byte offsets to line and column numbers.

/// An index of the byte offsets at which the lines of `text` start.
pub(super) struct Lines<'a> {
    text: &'a str,
    starts: Vec<usize>,
}

impl<'a> Lines<'a> {
    pub(super) fn of(text: &'a str) -> Self {
        let starts = std::iter::once(0).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        Self { text, starts }
    }

    /// Splits the text at a position reported by a parser. `line` and `column` are 1-based, and `column` counts bytes.
    pub(super) fn split(&self, line: usize, column: usize) -> (&'a str, &'a str) {
        let start = line.checked_sub(1).and_then(|line| self.starts.get(line)).copied().unwrap_or(0);
        self.text.split_at_checked(start + column.saturating_sub(1)).unwrap_or((self.text, ""))
    }

    /// Converts a byte offset to a 1-based line and column. The column counts characters.
    pub(super) fn position(&self, byte: usize) -> (usize, usize) {
        let line = self.starts.partition_point(|start| *start <= byte);
        let start = self.starts[line - 1];
        let column = self.text.get(start..byte).map_or(0, |before| before.chars().count());
        (line, column + 1)
    }
}
