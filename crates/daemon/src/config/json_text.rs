//! Parses JSON into a `Node` tree.

use super::{
    lines::Lines,
    mistake::SyntaxMistake,
    node::{Entry, Node, NodeValue},
};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Maximum nesting depth of JSON objects and arrays. The deepest known key needs six levels.
const MAX_DEPTH: usize = 32;

/// Parses JSON. Syntax errors give a line and column but never quote the input, which may contain secrets. As in Go, a
/// `null` value is treated as missing, and the last of duplicate keys wins.
pub(crate) fn read(text: &str) -> Result<Node, Vec<SyntaxMistake>> {
    let lines = Lines::of(text);
    let root: &RawValue = serde_json::from_str(text).map_err(|error| {
        let shown = error.to_string();
        let (before, behind) = lines.split(error.line(), error.column());
        let message = if before.trim_end().ends_with(',') && behind.starts_with([',', '}', ']']) {
            "a comma with nothing after it: remove the comma"
        } else {
            shown.split(" at line ").next().unwrap_or_default()
        };
        let message = message.to_owned();
        vec![SyntaxMistake { line: error.line(), column: error.column(), message }]
    })?;
    Ok(node(root, &Source { text, lines }, 0))
}

/// The complete JSON input, used to find the line number of each value.
struct Source<'a> {
    text: &'a str,
    lines: Lines<'a>,
}

impl Source<'_> {
    fn line_of(&self, part: &RawValue) -> usize {
        // `part` borrows from `self.text`, so the difference between their pointers is its byte offset.
        let byte = part.get().as_ptr().addr().saturating_sub(self.text.as_ptr().addr());
        self.lines.position(byte).0
    }
}

fn node(part: &RawValue, source: &Source<'_>, depth: usize) -> Node {
    let line = source.line_of(part);
    let value = value(part, source, depth).unwrap_or(NodeValue::Foreign("a text that is not Unicode"));
    Node { line, value }
}

/// Converts a syntactically valid JSON value. Returns `None` if it contains a string that is not valid Unicode.
fn value(part: &RawValue, source: &Source<'_>, depth: usize) -> Option<NodeValue> {
    Some(match part.get().as_bytes().first()? {
        b'{' | b'[' if depth == MAX_DEPTH => NodeValue::Foreign("a value that is nested too deeply"),
        b'{' => {
            let entries: BTreeMap<String, &RawValue> = parse(part)?;
            let named = entries.into_iter().filter(|(_, part)| part.get() != "null").map(|(name, part)| {
                let node = node(part, source, depth + 1);
                (name, Entry { name_line: node.line, node })
            });
            NodeValue::Table(named.collect())
        }
        b'[' => {
            let items: Vec<&RawValue> = parse(part)?;
            NodeValue::List(items.into_iter().map(|item| node(item, source, depth + 1)).collect())
        }
        b'"' => NodeValue::Text(parse(part)?),
        b't' | b'f' => NodeValue::Bool(parse(part)?),
        b'n' => NodeValue::Foreign("null"),
        _ => match (parse::<i64>(part), parse::<f64>(part)) {
            (Some(number), _) => NodeValue::Integer(number),
            (None, Some(number)) => NodeValue::Float(number),
            (None, None) => NodeValue::Foreign("a number out of range"),
        },
    })
}

fn parse<'a, T: Deserialize<'a>>(part: &'a RawValue) -> Option<T> {
    serde_json::from_str(part.get()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_with_their_lines() {
        let text = "{\n \"a\": {\n  \"b\": [1, 2.5,\n   \"x\"], \"gone\": null\n },\n \"c\": true, \"c\": false, \"d\": 1e999\n}";
        let Ok(Node { line: 1, value: NodeValue::Table(root) }) = read(text) else { panic!() };
        assert_eq!(root.keys().collect::<Vec<_>>(), ["a", "c", "d"]);
        let NodeValue::Table(a) = &root["a"].node.value else { panic!() };
        assert_eq!((root["a"].name_line, a["b"].name_line, a.len()), (2, 3, 1));
        let NodeValue::List(items) = &a["b"].node.value else { panic!() };
        assert!(
            matches!(items[0].value, NodeValue::Integer(1)) && matches!(items[1].value, NodeValue::Float(_))
        );
        assert_eq!((items[1].line, items[2].line), (3, 4));
        assert!(matches!(root["c"].node.value, NodeValue::Bool(false)));
        assert!(matches!(root["d"].node.value, NodeValue::Foreign(_)));
    }

    #[test]
    fn syntax_errors_have_line_and_column_and_never_the_text() {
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
    fn deep_nesting_and_invalid_unicode_are_no_crash() {
        let deep = format!("{}1{}", "[".repeat(100_000), "]".repeat(100_000));
        assert!(read(&deep).is_ok());
        let Ok(Node { value: NodeValue::List(items), .. }) = read("[\"\\ud800\"]") else { panic!() };
        assert!(matches!(items[0].value, NodeValue::Foreign(_)));
    }
}
