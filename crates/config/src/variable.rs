//! Parses the values of environment variables (reference/configuration.md#variables). Tolerates values pasted from a
//! file: they may have stray quotes, commas or newlines, or be JSON as in a `service.json`.
//!
//! A quoted value is rejected if it is unclear whether the quotes are part of the value. No library for environment
//! variables does this, or knows the `name:value` lists of Go IPFS Cluster.

use crate::{kind::Kind, secret_file::pair, syntax};
use cluster_core::pasted::{bare, unquoted};
use serde_json::{Map, Value};

/// Parses an environment variable's value into a JSON value of type `kind`; `None` if it does not parse.
pub(crate) fn read(kind: Kind, text: &str) -> Option<Value> {
    let lines = text.trim_end_matches(['\r', '\n']);
    match kind {
        Kind::Bool | Kind::Integer | Kind::Float => kind.plain(text),
        Kind::Duration | Kind::Size | Kind::Multiaddr | Kind::PeerId => Some(Value::from(bare(text))),
        Kind::Label => Some(Value::from(unquoted(lines.trim()).unwrap_or(lines))),
        Kind::Text => match unquoted(lines) {
            None => Some(Value::from(lines)),
            Some("") => Some(Value::from("")),
            Some(_) => None,
        },
        // Pass secrets through unchanged: stripping quotes and spaces could leave an empty string, which means "no
        // secret". Each secret's own parser does any stripping that it needs.
        Kind::Secret => Some(Value::from(text)),
        Kind::Multiaddrs | Kind::Texts | Kind::Map | Kind::SecretMap | Kind::ListMap => {
            let text = bare(text);
            if text.starts_with(['{', '[']) {
                return kind.shape(&syntax::json_value(text)?);
            }
            match kind {
                Kind::Multiaddrs | Kind::Texts => {
                    Some(entries(text).map(|part| Value::from(bare(part))).collect())
                }
                Kind::ListMap => lists(text),
                _ => parts(text)
                    .map(|part| pair(part).map(|(name, value)| (name.to_owned(), Value::from(value))))
                    .collect::<Option<Map<_, _>>>()
                    .map(Value::Object),
            }
        }
    }
}

/// Describes a valid value for a variable of this kind, for use in error messages.
pub(crate) fn expected(kind: Kind) -> &'static str {
    match kind {
        Kind::Text => "a text without quotes around it, since they would become part of it",
        Kind::Map | Kind::SecretMap => {
            "pairs without quotes such as name:value,name2:value2, or JSON such as {\"name\": \"value\"}"
        }
        Kind::ListMap => {
            "pairs without quotes such as Name:value,Name2:value2, or JSON such as {\"Name\": [\"value\"]}"
        }
        Kind::Multiaddrs => "multiaddresses such as /ip4/127.0.0.1/tcp/9094, with a comma between two",
        Kind::Texts => "texts with a comma between two, or JSON such as [\"one\", \"two\"]",
        kind => kind.expected(),
    }
}

/// Splits `text` at commas and line breaks, skipping empty items.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', '\n']).map(str::trim).filter(|part| !part.is_empty())
}

/// Like [`parts`], but keeps `/mnt/{a,b}` whole. Not for pairs: a password may have a brace.
fn entries(text: &str) -> impl Iterator<Item = &str> {
    let mut is_in_braces = false;
    let is_separator = move |letter| {
        is_in_braces = letter == '{' || (is_in_braces && letter != '}');
        letter == '\n' || (letter == ',' && !is_in_braces)
    };
    text.split(is_separator).map(str::trim).filter(|part| !part.is_empty())
}

fn lists(text: &str) -> Option<Value> {
    let mut lists = Map::new();
    for part in parts(text) {
        let (name, value) = pair(part)?;
        let list = lists.entry(name).or_insert_with(|| Value::Array(Vec::new()));
        list.as_array_mut()?.push(Value::from(value));
    }
    Some(Value::Object(lists))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn variables_take_the_shape_of_their_kind() {
        assert_eq!(read(Kind::Bool, "T"), Some(json!(true)));
        assert_eq!(read(Kind::Bool, "yes"), None);
        assert_eq!(read(Kind::Bool, ""), None);
        assert_eq!(read(Kind::Integer, "-1"), Some(json!(-1)));
        assert_eq!(read(Kind::Integer, "1.5"), None);
        assert_eq!(read(Kind::Texts, "a, b,"), Some(json!(["a", "b"])));
        assert_eq!(read(Kind::Texts, ""), Some(json!([])));
        assert_eq!(read(Kind::Map, "k:v,k2:v:2"), Some(json!({"k": "v", "k2": "v:2"})));
        assert_eq!(read(Kind::Map, ""), Some(json!({})));
        assert_eq!(read(Kind::Map, "k"), None);
        assert_eq!(read(Kind::ListMap, "A:1,A:2,B:3"), Some(json!({"A": ["1", "2"], "B": ["3"]})));
    }

    #[test]
    fn pasted_values_mean_the_same() {
        let map = json!({"me": "word", "you": "other"});
        let addresses = json!(["/ip4/1.2.3.4/tcp/1", "/ip4/1.2.3.4/tcp/2"]);
        for (kind, text, expected) in [
            (Kind::Bool, "\"true\"\n", json!(true)),
            (Kind::Integer, "'3',", json!(3)),
            (Kind::Float, "\"0.5\"", json!(0.5)),
            (Kind::Duration, "\"5m0s\",\n", json!("5m0s")),
            (Kind::Multiaddr, "\"/ip4/1.2.3.4/tcp/1\"", json!("/ip4/1.2.3.4/tcp/1")),
            (Kind::Multiaddrs, "\"/ip4/1.2.3.4/tcp/1\",\n\"/ip4/1.2.3.4/tcp/2\",\n", addresses.clone()),
            (Kind::Multiaddrs, "[\"/ip4/1.2.3.4/tcp/1\", \"/ip4/1.2.3.4/tcp/2\"]", addresses),
            (Kind::Texts, "\"*\"", json!(["*"])),
            (Kind::Texts, "[\"*\"],", json!(["*"])),
            (Kind::Label, "\"first peer\"\n", json!("first peer")),
            (Kind::Text, "/etc/key.pem\r\n", json!("/etc/key.pem")),
            (Kind::Text, "\"\"", json!("")),
            (Kind::SecretMap, "{\"me\": \"word\", \"you\": \"other\"}", map.clone()),
            (Kind::SecretMap, "me:word\nyou:other\n", map.clone()),
            (Kind::SecretMap, "\"me:word,you:other\"", map),
            (Kind::SecretMap, "{\"me\": \"a,b:\\\"c\\\"\"}", json!({"me": "a,b:\"c\""})),
            (Kind::ListMap, "{\"A\": [\"1\", \"2\"], \"B\": \"3\"}", json!({"A": ["1", "2"], "B": ["3"]})),
        ] {
            assert_eq!(read(kind, text), Some(expected), "{kind:?} {text}");
        }
    }

    #[test]
    fn ambiguous_quotes_are_refused() {
        for (kind, text) in [
            (Kind::Text, "\"/etc/key.pem\""),
            (Kind::SecretMap, "me:\"word\""),
            (Kind::SecretMap, "\"me\":\"word\""),
            (Kind::SecretMap, "{me:word}"),
            (Kind::SecretMap, "{\"me\": 5}"),
            (Kind::SecretMap, "[\"me:word\"]"),
            (Kind::Texts, "[*]"),
            (Kind::Integer, "1,000"),
        ] {
            assert_eq!(read(kind, text), None, "{kind:?} {text}");
        }
    }
}
