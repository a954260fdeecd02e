//! Sets or removes one key in a TOML text. Comments, order and the other keys stay. Each function returns `None` if the text is
//! not valid, or something on the `path` is no table.

use toml_edit::{DocumentMut, Item, Table, TableLike};

/// Stands in for a value or a table whose line is to go. The library would remove the comments around it too.
const REMOVED: &str = "\"\\u0000removed\"";
const REMOVED_NAME: &str = "\0removed";

/// Returns `text` with `value`, which is written in TOML, at `path`.
pub fn set(text: &str, path: &[&str], value: &str) -> Option<String> {
    let mut value: toml_edit::Value = value.parse().ok()?;
    edit(text, path, |table, key| {
        if let Some(Item::Value(old)) = table.get_mut(key) {
            *value.decor_mut() = old.decor().clone();
            *old = value;
        } else {
            table.insert(key, Item::Value(value));
        }
    })
}

/// Returns `text` without the value at `path`, or without the table there, which must be empty.
pub fn remove(text: &str, path: &[&str]) -> Option<String> {
    let marked = edit(text, path, |table, key| match table.get_mut(key) {
        Some(Item::Value(old)) => {
            let decor = old.decor().clone();
            *old = REMOVED_NAME.into();
            *old.decor_mut() = decor;
        }
        _ => drop(table.remove(key).and_then(|section| table.insert(REMOVED_NAME, section))),
    })?;
    let Some((before, after)) = marked.split_once(REMOVED) else { return Some(marked) };
    let (before, line) = before.split_at(before.rfind('\n').map_or(0, |end| end + 1));
    if line.contains('{') || after.trim_start().starts_with([',', '}']) {
        return edit(text, path, |inline_table, key| drop(inline_table.remove(key)));
    }
    let after = after.strip_prefix(']').unwrap_or(after).trim_start_matches([' ', '\t', '\r']);
    Some([before, after.strip_prefix('\n').unwrap_or(after)].concat())
}

/// Calls `change` with the table that has the key at `path`, and the key's name. Missing tables are added.
fn edit(text: &str, path: &[&str], change: impl FnOnce(&mut dyn TableLike, &str)) -> Option<String> {
    let mut document = text.parse::<DocumentMut>().ok()?;
    let (key, sections) = path.split_last()?;
    let mut empty = Table::new();
    empty.set_implicit(true);
    let table = sections.iter().try_fold(document.as_item_mut(), |item, name| {
        let table = item.as_table_like_mut()?;
        if !table.contains_key(name) {
            table.insert(name, Item::Table(empty.clone()));
        }
        table.get_mut(name)
    })?;
    change(table.as_table_like_mut()?, key);
    let new = document.to_string();
    // The library writes Unix line ends.
    Some(if text.contains("\r\n") { new.replace("\r\n", "\n").replace('\n', "\r\n") } else { new })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_comments_around_a_removed_table_stay() {
        let text = "# mine\n[all.\"a.b\"]\n# where\nhost = \"x\"\n\n# next\n[all.c]\nhost = \"y\"\n";
        let emptied = remove(text, &["all", "a.b", "host"]).unwrap();
        assert_eq!(
            remove(&emptied, &["all", "a.b"]).unwrap(),
            "# mine\n# where\n\n# next\n[all.c]\nhost = \"y\"\n"
        );
    }
}
