//! The untyped representation of a key's value, used while reading and writing a configuration.

use serde_json::Value;
use std::ops::Deref;
use zeroize::Zeroize;

/// A JSON value that matches its key's [`Kind`](super::kind::Kind). It may be a secret, so it is zeroed on drop and
/// does not implement `Debug`.
#[derive(Clone, PartialEq, Default)]
pub(crate) struct KeyValue(Value);

impl<T: Into<Value>> From<T> for KeyValue {
    fn from(value: T) -> Self {
        Self(value.into())
    }
}

impl Deref for KeyValue {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0
    }
}

impl KeyValue {
    /// Returns whether the value is null, an empty string or an empty list.
    pub(crate) fn is_empty(&self) -> bool {
        self.is_null() || self.as_str() == Some("") || self.as_array().is_some_and(Vec::is_empty)
    }
}

impl Drop for KeyValue {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

fn wipe(value: &mut Value) {
    match value {
        Value::String(text) => text.zeroize(),
        Value::Array(items) => items.iter_mut().for_each(wipe),
        Value::Object(entries) => entries.values_mut().for_each(wipe),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
