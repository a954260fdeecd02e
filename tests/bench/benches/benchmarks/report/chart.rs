//! Draws each comparison of a run as a bar, on a logarithmic scale.

use super::OURS;
use anyhow::Result;
use cluster_bench::table::{Table, text};
use std::fmt::Write;

const LINE: usize = 20;
/// Where the labels end, and where both sides are equal.
const LABELS: f64 = 400.0;
const EQUAL: f64 = 510.0;
/// The length of a bar for a factor of two.
const DOUBLE: f64 = 36.0;

/// Returns an SVG image.
pub(super) fn draw(sections: &[(&str, Table)]) -> Result<String> {
    let mut body = String::new();
    let mut y = LINE;
    for (title, table) in sections {
        y += LINE * 3 / 2;
        writeln!(body, r#"<text x="12" y="{y}" font-weight="bold">{title}</text>"#)?;
        for row in table.rows() {
            let figures = table.row(row);
            let ours = figures[0].1;
            for (rival, theirs) in figures.into_iter().filter(|(column, _)| !column.starts_with(OURS)) {
                y += LINE;
                let factor = if row.ends_with("/s") { ours / theirs } else { theirs / ours };
                let length = DOUBLE * factor.log2().clamp(-2.9, 6.0);
                let left = EQUAL + length.min(0.0);
                let width = length.abs().max(1.0);
                let top = y - 12;
                let colour = if factor >= 1.0 { "#2b7bba" } else { "#d9730d" };
                let label = row.replace('`', "");
                let factor = text(factor);
                let end = left + width + 6.0;
                writeln!(
                    body,
                    r#"<text x="{LABELS}" y="{y}" text-anchor="end">{label}</text><rect x="{left:.0}" y="{top}" width="{width:.0}" height="14" fill="{colour}"/><text x="{end:.0}" y="{y}">{factor} × {rival}</text>"#
                )?;
            }
        }
    }
    let height = y + LINE;
    Ok(format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 860 {height}" width="860" font-family="sans-serif" font-size="13" fill="#222">
<rect width="860" height="{height}" fill="#fff"/>
<text x="{EQUAL}" y="{LINE}" text-anchor="middle">← ours is worse | ours is better →</text>
<path d="M{EQUAL} 30V{y}" stroke="#888"/>
{body}</svg>
"##
    ))
}
