//! Collects the figures of a run.

use std::{collections::HashMap, fmt};

/// Takes the name of a row, and its figure.
pub type Record<'a> = &'a mut dyn FnMut(&str, f64);

/// Figures by row and column, both in the order of their first use.
#[derive(Default)]
pub struct Table {
    columns: Vec<&'static str>,
    rows: Vec<String>,
    cells: HashMap<(String, &'static str), f64>,
}

impl Table {
    /// Returns a function that records figures in this column.
    pub fn column(&mut self, name: &'static str) -> impl FnMut(&str, f64) {
        self.columns.extend((!self.columns.contains(&name)).then_some(name));
        move |row, figure| {
            eprintln!("{name}: {row}: {figure:.3}");
            self.rows.extend(Some(row.to_owned()).filter(|row| !self.rows.contains(row)));
            self.cells.insert((row.to_owned(), name), figure);
        }
    }

    /// Returns the figures of a row, each with its column.
    pub fn row(&self, row: &str) -> Vec<(&'static str, f64)> {
        let cell = |column: &&'static str| Some((*column, *self.cells.get(&(row.to_owned(), *column))?));
        self.columns.iter().filter_map(cell).collect()
    }

    /// Returns the names of the rows.
    pub fn rows(&self) -> &[String] {
        &self.rows
    }

    /// Returns a table with only some rows, each given by its old name and its new one.
    ///
    /// # Panics
    /// If one is missing.
    #[must_use]
    pub fn select(&self, rows: &[(&str, &str)]) -> Self {
        let mut selected = Self::default();
        for (old, new) in rows {
            let figures = self.row(old);
            assert!(!figures.is_empty(), "{old:?} was not measured");
            figures.into_iter().for_each(|(column, figure)| selected.column(column)(new, figure));
        }
        selected
    }
}

/// Formats the table as Markdown.
impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "| | {} |\n|---|{}", self.columns.join(" | "), "---:|".repeat(self.columns.len()))?;
        for row in &self.rows {
            let cell =
                |column: &&'static str| self.cells.get(&(row.clone(), *column)).map(|figure| text(*figure));
            let cells = self.columns.iter().map(|column| cell(column).unwrap_or_default());
            write!(f, "\n| {row} | {} |", Vec::from_iter(cells).join(" | "))?;
        }
        Ok(())
    }
}

/// Formats a figure with about as many digits as repeat from run to run.
pub fn text(figure: f64) -> String {
    let decimals = match figure.abs() {
        _ if figure.fract() == 0.0 => 0,
        ..2.0 => 2,
        ..20.0 => 1,
        _ => 0,
    };
    format!("{figure:.decimals$}")
}
