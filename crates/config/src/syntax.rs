//! Parses TOML or JSON into a list of entries with their line numbers.

use crate::{format::ConfigFormat, mistake::SyntaxMistake, table};
use serde::{Deserialize, de::IntoDeserializer};
use serde_json::{Value, json, value::RawValue};
use std::collections::BTreeMap;
use toml::de::{DeTable, DeValue};

/// A name in a file, with its value. Does not implement `Debug`, because the value may be a secret.
pub(crate) struct Entry {
    /// The dotted path.
    pub(crate) path: String,
    /// 1 for a name outside of all tables, and more inside. 0 for the whole file, if that is not a table.
    pub(crate) depth: usize,
    pub(crate) line: usize,
    /// A table of known keys is empty here, because its keys are entries of their own. Null stands for a value that no key
    /// takes, such as a date.
    pub(crate) value: Value,
}

/// Parses a file. Syntax errors give a line and column but never quote the input, which may contain secrets.
pub(crate) fn read(text: &str, format: ConfigFormat) -> Result<Vec<Entry>, Vec<SyntaxMistake>> {
    let starts = std::iter::once(0).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
    let mut reader = Reader { text, starts, entries: Vec::new() };
    match format {
        ConfigFormat::Toml => {
            let (root, errors) = DeTable::parse_recoverable(text);
            if !errors.is_empty() {
                return Err(errors.iter().map(|error| reader.toml_mistake(error)).collect());
            }
            reader.toml_table("", root.into_inner());
        }
        ConfigFormat::Json => {
            let root = serde_json::from_str(text).map_err(|error| vec![reader.json_mistake(&error)])?;
            if !reader.json_table("", root) {
                let line = reader.line(reader.offset(root));
                let value = json_value(root.get()).unwrap_or_default();
                reader.entries.push(Entry { path: String::new(), depth: 0, line, value });
            }
        }
    }
    Ok(reader.entries)
}

/// Parses the JSON value of one key. As in Go, a `null` in a table is treated as missing.
pub(crate) fn json_value(text: &str) -> Option<Value> {
    let mut value: Value = serde_json::from_str(text).ok()?;
    if let Some(table) = value.as_object_mut() {
        table.retain(|_, value| !value.is_null());
    }
    Some(value)
}

struct Reader<'a> {
    text: &'a str,
    /// The byte offsets at which the lines start.
    starts: Vec<usize>,
    entries: Vec<Entry>,
}

impl Reader<'_> {
    fn toml_table(&mut self, prefix: &str, table: DeTable<'_>) {
        for (name, value) in table {
            let offset = name.span().start;
            let name = name.into_inner();
            match value.get_ref() {
                DeValue::Table(inner) if table::is_table(&format!("{prefix}{name}")) => {
                    self.push(prefix, &name, offset, json!({}));
                    self.toml_table(&format!("{prefix}{name}."), inner.clone());
                }
                // serde would present a date as a table.
                DeValue::Datetime(_) => self.push(prefix, &name, offset, Value::Null),
                _ => self.push(
                    prefix,
                    &name,
                    offset,
                    Value::deserialize(value.into_deserializer()).unwrap_or_default(),
                ),
            }
        }
    }

    /// Adds the entries of `table`, or returns `false` if it is no table. As in Go, a `null` is treated as missing, and
    /// the last of duplicate keys wins.
    fn json_table(&mut self, prefix: &str, table: &RawValue) -> bool {
        let Ok(table) = serde_json::from_str::<BTreeMap<String, &RawValue>>(table.get()) else {
            return false;
        };
        for (name, raw) in table.into_iter().filter(|(_, raw)| raw.get() != "null") {
            let path = format!("{prefix}{name}");
            let is_table = table::is_table(&path) && self.json_table(&format!("{path}."), raw);
            let value = if is_table { json!({}) } else { json_value(raw.get()).unwrap_or_default() };
            self.push(prefix, &name, self.offset(raw), value);
        }
        true
    }

    /// Returns the byte offset of `part`, which borrows from the text.
    fn offset(&self, part: &RawValue) -> usize {
        part.get().as_ptr().addr().saturating_sub(self.text.as_ptr().addr())
    }

    fn push(&mut self, prefix: &str, name: &str, offset: usize, value: Value) {
        let path = format!("{prefix}{name}");
        let line = self.line(offset);
        self.entries.push(Entry { path, depth: prefix.matches('.').count() + 1, line, value });
    }

    fn line(&self, offset: usize) -> usize {
        self.starts.partition_point(|start| *start <= offset)
    }

    fn toml_mistake(&self, error: &toml::de::Error) -> SyntaxMistake {
        let offset = error.span().map_or(0, |span| span.start);
        let line = self.line(offset);
        let before = self.text.get(self.starts[line - 1]..offset).unwrap_or_default();
        SyntaxMistake {
            line,
            column: before.chars().count() + 1,
            message: error.message().replace('\n', ", "),
        }
    }

    fn json_mistake(&self, error: &serde_json::Error) -> SyntaxMistake {
        let line = error.line();
        let column = error.column();
        let shown = error.to_string();
        let offset = self.starts.get(line.saturating_sub(1)).unwrap_or(&0) + column.saturating_sub(1);
        let (before, behind) = self.text.split_at_checked(offset).unwrap_or_default();
        let message = if before.trim_end().ends_with(',') && behind.starts_with([',', '}', ']']) {
            "a comma with nothing after it: remove the comma"
        } else {
            shown.split(" at line ").next().unwrap_or_default()
        };
        SyntaxMistake { line, column, message: message.to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json_entries(text: &str) -> Value {
        let entries = read(text, ConfigFormat::Json).unwrap();
        entries.into_iter().map(|entry| (entry.path, json!([entry.line, entry.value]))).collect()
    }

    #[test]
    fn values_are_read_with_their_lines() {
        let text = "{\n \"cluster\": {\n  \"b\": [1, 2.5,\n   \"x\"], \"gone\": null\n },\n \"c\": true, \"c\": false, \"d\": 1e999\n}";
        let expected =
            json!({"cluster": [2, {}], "cluster.b": [3, [1, 2.5, "x"]], "c": [6, false], "d": [6, null]});
        assert_eq!(json_entries(text), expected);
    }

    #[test]
    fn json_errors_have_line_and_column_and_never_the_text() {
        let read = |text| read(text, ConfigFormat::Json);
        let Err(mistakes) = read("{\n \"secret\": \"5ec5ec5ec5\",,\n}") else { panic!("accepted") };
        assert_eq!((mistakes[0].line, mistakes[0].column), (2, 25), "{mistakes:?}");
        assert!(!format!("{mistakes:?}").contains("5ec5"), "{mistakes:?}");
        assert!(read("{\"secret\": \"5ec5ec5ec5\"").is_err_and(|m| !format!("{m:?}").contains("5ec5")));
        assert!(read("").is_err());
        for text in ["{\n \"a\": 1,\n}", "{\"a\": [1, 2, ]}"] {
            assert!(
                read(text).is_err_and(|m| m[0].message.starts_with("a comma with nothing after it")),
                "{text}"
            );
        }
    }

    #[test]
    fn toml_errors_have_line_and_column_and_never_the_text() {
        let text = "[cluster]\nsecret = \"5ec5ec5ec\npeername = \n";
        let Err(mistakes) = read(text, ConfigFormat::Toml) else { panic!("accepted") };
        assert_eq!((mistakes[0].line, mistakes[0].column), (2, 20), "{mistakes:?}");
        assert!(mistakes.iter().any(|m| m.line == 3), "{mistakes:?}");
        assert!(!format!("{mistakes:?}").contains("5ec5"), "{mistakes:?}");
    }

    #[test]
    fn deep_nesting_and_invalid_unicode_are_no_crash() {
        let deep = format!("{}1{}", "[".repeat(100_000), "]".repeat(100_000));
        assert_eq!(json_entries(&deep), json!({"": [1, null]}));
        assert_eq!(json_entries("{\"a\": \"\\ud800\"}"), json!({"a": [1, null]}));
    }
}
