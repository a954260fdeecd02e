//! Sets or removes one key in the text of a configuration. Comments, order and unknown keys stay.

use crate::{format::ConfigFormat, table, toml_writer};
use serde_json::{Value, json, value::RawValue};
use std::collections::BTreeMap;
use toml_edit::{DocumentMut, Item, Table};

/// Stands in for a value whose line is to go. The library would remove the comments around a key with it.
const REMOVED: &str = "\"\\u0000removed\"";

/// Returns `text` with `value` at the dotted `path`, or `None` if something on the way is no table.
pub(crate) fn set(text: &str, format: ConfigFormat, path: &str, value: &Value) -> Option<String> {
    match format {
        ConfigFormat::Toml => set_toml(text, path, &toml_writer::show(value, table::find(path)?.kind)),
        ConfigFormat::Json => set_json(text, text, path, value),
    }
}

/// Returns `text` without the key at the dotted `path`, which it must have.
pub(crate) fn remove(text: &str, format: ConfigFormat, path: &str) -> Option<String> {
    match format {
        ConfigFormat::Toml => remove_toml(text, path),
        ConfigFormat::Json => remove_json(text, path),
    }
}

fn set_toml(text: &str, path: &str, value: &str) -> Option<String> {
    let mut value: toml_edit::Value = value.parse().ok()?;
    edit_toml(text, path, |table, key| {
        if let Some(Item::Value(old)) = table.get_mut(key) {
            *value.decor_mut() = old.decor().clone();
            *old = value;
        } else {
            table.insert(key, Item::Value(value));
        }
    })
}

fn remove_toml(text: &str, path: &str) -> Option<String> {
    let marked = set_toml(text, path, REMOVED)?;
    let (before, after) = marked.split_once(REMOVED)?;
    let (before, line) = before.split_at(before.rfind('\n').map_or(0, |end| end + 1));
    if line.contains('{') || after.trim_start().starts_with([',', '}']) {
        return edit_toml(text, path, |inline_table, key| drop(inline_table.remove(key)));
    }
    let after = after.trim_start_matches([' ', '\t', '\r']);
    Some([before, after.strip_prefix('\n').unwrap_or(after)].concat())
}

/// Calls `edit` with the table that has the key at `path`, and the key's name. Missing tables are added.
fn edit_toml(
    text: &str,
    path: &str,
    edit: impl FnOnce(&mut dyn toml_edit::TableLike, &str),
) -> Option<String> {
    let (mut document, (section, key)) = (text.parse::<DocumentMut>().ok()?, path.rsplit_once('.')?);
    let mut empty = Table::new();
    empty.set_implicit(true);
    let table = section.split('.').try_fold(document.as_item_mut(), |item, name| {
        let table = item.as_table_like_mut()?;
        if !table.contains_key(name) {
            table.insert(name, Item::Table(empty.clone()));
        }
        table.get_mut(name)
    })?;
    edit(table.as_table_like_mut()?, key);
    let new = document.to_string();
    // The library writes Unix line ends.
    Some(if text.contains("\r\n") { new.replace("\r\n", "\n").replace('\n', "\r\n") } else { new })
}

/// `object` is a part of `text`, and `path` begins there.
fn set_json(text: &str, object: &str, path: &str, value: &Value) -> Option<String> {
    let (name, rest) = path.split_once('.').map_or((path, None), |(name, rest)| (name, Some(rest)));
    let mut new = text.to_owned();
    match (member(object, name), rest) {
        (Some(inner), Some(rest)) => return set_json(text, inner, rest, value),
        (Some(old), None) => {
            new.replace_range(offset(text, old)..offset(text, old) + old.len(), &value.to_string())
        }
        (None, _) => {
            let tables = rest.into_iter().flat_map(|rest| rest.rsplit('.'));
            let value = tables.fold(value.clone(), |inner, name| json!({ name: inner }));
            let inside = object.trim_start().strip_prefix('{')?;
            let indent = inside.strip_suffix(inside.trim_start())?;
            let comma = if inside.trim_start().starts_with('}') { "" } else { "," };
            new.insert_str(offset(text, inside), &format!("{indent}\"{name}\": {value}{comma}"));
        }
    }
    Some(new)
}

fn remove_json(text: &str, path: &str) -> Option<String> {
    let value = path.split('.').try_fold(text, member)?;
    let (before, after) = (&text[..offset(text, value)], &text[offset(text, value) + value.len()..]);
    let before = before[..before.rfind(&format!("\"{}\"", path.rsplit('.').next()?))?].trim_end();
    Some(match after.trim_start().strip_prefix(',') {
        Some(after) => [before, after].concat(),
        None => [before.strip_suffix(',').unwrap_or(before), after].concat(),
    })
}

fn offset(text: &str, part: &str) -> usize {
    part.as_ptr().addr() - text.as_ptr().addr()
}

/// Returns the part of the JSON text `object` that is the value of `name`.
fn member<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    serde_json::from_str::<BTreeMap<String, &'a RawValue>>(object).ok()?.remove(name).map(RawValue::get)
}
