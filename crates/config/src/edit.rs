//! Sets or removes one key in the text of a configuration. Comments, order and unknown keys stay.

use crate::{format::ConfigFormat, table, toml_writer};
use cluster_runtime::toml_text;
use serde_json::{Value, json, value::RawValue};
use std::collections::BTreeMap;

/// Returns `text` with `value` at the dotted `path`, or `None` if something on the way is no table.
pub(crate) fn set(text: &str, format: ConfigFormat, path: &str, value: &Value) -> Option<String> {
    match format {
        ConfigFormat::Toml => {
            toml_text::set(text, &names_in(path), &toml_writer::show(value, table::find(path)?.kind))
        }
        ConfigFormat::Json => set_json(text, text, path, value),
    }
}

/// Returns `text` without the key at the dotted `path`, which it must have.
pub(crate) fn remove(text: &str, format: ConfigFormat, path: &str) -> Option<String> {
    match format {
        ConfigFormat::Toml => toml_text::remove(text, &names_in(path)),
        ConfigFormat::Json => remove_json(text, path),
    }
}

fn names_in(path: &str) -> Vec<&str> {
    path.split('.').collect()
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
    let before = &text[..offset(text, value)];
    let after = &text[offset(text, value) + value.len()..];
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
