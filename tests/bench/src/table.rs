//! Collects the figures of a run.

use std::collections::HashMap;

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

    /// Prints the table as Markdown.
    pub fn print(&self) {
        println!("| | {} |\n|---|{}", self.columns.join(" | "), "---:|".repeat(self.columns.len()));
        for row in &self.rows {
            let text = |figure: &f64| format!("{figure:.*}", if *figure < 50.0 { 2 } else { 0 });
            let cells = self
                .columns
                .iter()
                .map(|column| self.cells.get(&(row.clone(), *column)).map(text).unwrap_or_default());
            println!("| {row} | {} |", Vec::from_iter(cells).join(" | "));
        }
    }
}
