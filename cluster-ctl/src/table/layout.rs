//! Chooses the columns that fit, and their widths.

use super::row::{Cell, Kind};
use unicode_width::UnicodeWidthStr;

/// The space between two columns.
pub(super) const GAP: u16 = 2;

/// A text is not cut to fewer letters.
const MIN_TEXT: u16 = 8;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) header: &'static str,
    /// 0 as long as all its cells are empty.
    pub(super) width: u16,
    may_be_cut: bool,
}

impl Column {
    pub(super) fn empty(cell: &Cell) -> Self {
        Self { header: cell.header, width: 0, may_be_cut: matches!(cell.kind, Kind::Text | Kind::Peers(_)) }
    }

    pub(super) fn widen_for(&mut self, text: &str) {
        if !text.is_empty() {
            self.width = self.width.max(width_of(text)).max(width_of(self.header));
        }
    }

    fn min_width(&self) -> u16 {
        if self.may_be_cut { self.width.min(MIN_TEXT.max(width_of(self.header))) } else { self.width }
    }
}

fn width_of(text: &str) -> u16 {
    text.width().try_into().unwrap_or(u16::MAX)
}

/// Takes, in order, each column whose minimum still fits, and the first in any case. Then cuts the widest texts.
pub(super) fn fit(needs: &[Column], width: Option<u16>) -> Vec<Column> {
    let mut columns = Vec::from_iter(needs.iter().filter(|column| column.width > 0).cloned());
    let Some(width) = width else { return columns };
    // Each column counts with a gap, which the last one does not have.
    let room = u32::from(width) + u32::from(GAP);
    let with_gap = |width: u16| u32::from(width) + u32::from(GAP);
    let mut taken = 0;
    columns.retain(|column| {
        let fits = taken == 0 || taken + with_gap(column.min_width()) <= room;
        taken += if fits { with_gap(column.min_width()) } else { 0 };
        fits
    });
    while columns.iter().map(|column| with_gap(column.width)).sum::<u32>() > room {
        let cuttable = columns.iter_mut().filter(|column| column.width > column.min_width());
        let Some(widest) = cuttable.max_by_key(|column| column.width) else { break };
        widest.width -= 1;
    }
    columns
}
