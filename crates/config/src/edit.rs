//! Sets one key in the text of a configuration. Comments, order and unknown keys stay.

use crate::{format::ConfigFormat, table, toml_writer};
use serde_json::{Value, value::RawValue};
use std::collections::BTreeMap;
use toml_edit::{DocumentMut, Item};

/// Returns `text` with `value` at the dotted `path`, or `None` if it does not have that key's table.
pub(crate) fn set(text: &str, format: ConfigFormat, path: &str, value: &Value) -> Option<String> {
    let (section, key) = path.rsplit_once('.')?;
    match format {
        ConfigFormat::Toml => {
            set_toml(text, section, key, toml_writer::show(value, table::find(path)?.kind).parse().ok()?)
        }
        ConfigFormat::Json => set_json(text, section, key, value),
    }
}

fn set_toml(text: &str, section: &str, key: &str, mut value: toml_edit::Value) -> Option<String> {
    let mut document: DocumentMut = text.parse().ok()?;
    let table = section.split('.').try_fold(document.as_item_mut(), |item, name| item.get_mut(name))?;
    let table = table.as_table_like_mut()?;
    if let Some(Item::Value(old)) = table.get_mut(key) {
        *value.decor_mut() = old.decor().clone();
        *old = value;
    } else {
        table.insert(key, Item::Value(value));
    }
    let new = document.to_string();
    // The library writes Unix line ends.
    Some(if text.contains("\r\n") { new.replace("\r\n", "\n").replace('\n', "\r\n") } else { new })
}

fn set_json(text: &str, section: &str, key: &str, value: &Value) -> Option<String> {
    let offset = |part: &str| part.as_ptr().addr() - text.as_ptr().addr();
    let (table, mut new) = (section.split('.').try_fold(text, member)?, text.to_owned());
    if let Some(old) = member(table, key) {
        new.replace_range(offset(old)..offset(old) + old.len(), &value.to_string());
    } else {
        let inside = table.strip_prefix('{')?;
        let indent = inside.strip_suffix(inside.trim_start())?;
        let comma = if inside.trim_start() == "}" { "" } else { "," };
        new.insert_str(offset(inside), &format!("{indent}\"{key}\": {value}{comma}"));
    }
    Some(new)
}

/// Returns the part of the JSON text `object` that is the value of `name`.
fn member<'a>(object: &'a str, name: &str) -> Option<&'a str> {
    serde_json::from_str::<BTreeMap<String, &'a RawValue>>(object).ok()?.remove(name).map(RawValue::get)
}
