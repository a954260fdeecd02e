//! Renders listings as tables that fit the terminal (reference/cluster-ctl.md#tables).

mod layout;
mod row;

pub(crate) use row::{Row, Tone};

use cluster_client::api_types::core::text::plain;
use comfy_table::{Attribute, Cell, Color, ColumnConstraint, Width, presets::NOTHING};
use layout::{Column, GAP};
use row::Kind;
use std::{
    collections::{BTreeSet, HashMap},
    env,
    io::{self, IsTerminal, Write},
    time::{Duration, Instant},
};

/// Rows are printed in pages, so that a long listing streams. Columns widen from page to page, and never shrink.
const PAGE_ROWS: usize = 500;

/// A page is also printed once its first row has waited this long.
const PAGE_DELAY: Duration = Duration::from_secs(1);

/// Notes are at least this wide, so that a CID in them stays on one line.
const MIN_NOTE_WIDTH: u16 = 72;

/// The table that is being printed.
pub(crate) struct Table {
    /// `None` if the output has no limit.
    width: Option<u16>,
    has_colour: bool,
    pub(crate) peer_names: HashMap<String, String>,
    page: Vec<Row>,
    page_since: Instant,
    /// What each column needs for all rows so far.
    needs: Vec<Column>,
    /// The layout of the header that was printed last.
    shown: Vec<Column>,
    /// The headers of the columns that had no room.
    pub(crate) hidden: BTreeSet<&'static str>,
}

impl Table {
    /// Makes a table for standard output.
    pub(crate) fn for_stdout() -> Self {
        let columns = env::var("COLUMNS").ok().and_then(|columns| columns.parse().ok());
        let width = columns.or_else(|| comfy_table::Table::new().width()).filter(|width| *width > 0);
        Self::new(
            width,
            io::stdout().is_terminal() && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()),
        )
    }

    fn new(width: Option<u16>, has_colour: bool) -> Self {
        let (peer_names, page, needs, shown, hidden) = Default::default();
        Self { width, has_colour, peer_names, page, page_since: Instant::now(), needs, shown, hidden }
    }

    pub(crate) fn push(&mut self, mut row: Row, out: &mut dyn Write) -> io::Result<()> {
        if !row.cells.iter().map(|cell| cell.header).eq(self.needs.iter().map(|column| column.header)) {
            self.flush(out)?;
            self.needs = Vec::from_iter(row.cells.iter().map(Column::empty));
        }
        for (cell, column) in row.cells.iter_mut().zip(&mut self.needs) {
            if let Kind::Peers(ids) = &cell.kind {
                let mut names =
                    Vec::from_iter(ids.iter().map(|id| self.peer_names.get(id).unwrap_or(id).as_str()));
                names.sort_unstable();
                cell.text += &names.join(", ");
            }
            cell.text = plain(&cell.text).to_string();
            column.widen_for(&cell.text);
        }
        if self.page.is_empty() {
            self.page_since = Instant::now();
        }
        self.page.push(row);
        if self.page.len() >= PAGE_ROWS || self.page_since.elapsed() >= PAGE_DELAY {
            self.flush(out)?;
            out.flush()?;
        }
        Ok(())
    }

    /// Prints the rows that have been held back.
    pub(crate) fn flush(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.page.is_empty() {
            return Ok(());
        }
        let layout = layout::fit(&self.needs, self.width);
        if layout != self.shown {
            if !self.shown.is_empty() {
                writeln!(out)?;
            }
            self.shown = layout;
            let headers =
                self.shown.iter().map(|column| Cell::new(column.header).add_attribute(Attribute::Bold));
            self.write_line(headers.collect(), out)?;
        }
        for Row { mut cells, notes } in std::mem::take(&mut self.page) {
            let indent = if cells.is_empty() { 0 } else { 4 };
            let is_shown = |header| self.shown.iter().any(|column| column.header == header);
            let without_room = Vec::from_iter(cells.extract_if(.., |cell| !is_shown(cell.header)));
            self.write_line(cells.iter().map(styled).collect(), out)?;
            for cell in without_room.iter().filter(|cell| !cell.text.is_empty()) {
                match cell.kind {
                    Kind::Identifier => writeln!(out, "    {}", cell.text)?,
                    _ => _ = self.hidden.insert(cell.header),
                }
            }
            notes.iter().try_for_each(|note| self.write_note(note, indent, out))?;
        }
        Ok(())
    }

    /// Each line is a table of the library's with fixed widths, because a note below a row spans all columns.
    fn write_line(&self, cells: Vec<Cell>, out: &mut dyn Write) -> io::Result<()> {
        if cells.is_empty() {
            return Ok(());
        }
        let mut row = comfy_table::Row::from(cells);
        row.max_height(1);
        let mut line = self.blank();
        line.set_truncation_indicator("…").add_row(row);
        for (column, Column { width, .. }) in line.column_iter_mut().zip(&self.shown) {
            // No text has this delimiter, so a cell is cut at its end and not at a space.
            column.set_delimiter('\0').set_padding((0, GAP));
            column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(width.saturating_add(GAP))));
        }
        writeln!(out, "{}", line.trim_fmt())
    }

    fn write_note(&self, note: &str, indent: u16, out: &mut dyn Write) -> io::Result<()> {
        let mut lines = self.blank();
        for column in lines.add_row([plain(note)]).column_iter_mut() {
            column.set_padding((indent, 0));
            if let Some(width) = self.width {
                column.set_constraint(ColumnConstraint::Absolute(Width::Fixed(width.max(MIN_NOTE_WIDTH))));
            }
        }
        writeln!(out, "{}", lines.trim_fmt())
    }

    fn blank(&self) -> comfy_table::Table {
        let mut table = comfy_table::Table::new();
        table.load_style(NOTHING).force_no_tty().style_text_only();
        if self.has_colour {
            table.enforce_styling();
        }
        table
    }
}

fn styled(cell: &row::Cell) -> Cell {
    let text = Cell::new(&cell.text);
    match cell.kind {
        Kind::State(Tone::Good) => text.fg(Color::DarkGreen),
        Kind::State(Tone::Warning) => text.fg(Color::DarkYellow),
        Kind::State(Tone::Bad) => text.fg(Color::DarkRed),
        _ => text,
    }
}

#[cfg(test)]
mod tests;
