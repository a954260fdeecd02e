//! Parses HTTP basic auth credentials, given either as a table in the configuration or in a separate file.

use super::{
    key_type::{KeyType, Wrong, text, wrong},
    key_value::KeyValue,
    kind::Kind,
    secret_text::SecretText,
    variable,
};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

type Credentials = BTreeMap<String, SecretText>;

impl KeyType for Option<Credentials> {
    const KIND: Kind = Kind::SecretMap;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        let (users, least) = match value {
            Value::Object(users) => {
                let user = |(name, word): (&String, &Value)| (name.clone(), SecretText::new(text(word)));
                (
                    Ok(users.iter().map(user).collect()),
                    "at least one user with a password, or leave the key out",
                )
            }
            // A string value is the content of `basic_auth_credentials_file`.
            _ => (in_file(text(value)), "at least one line of user:password"),
        };
        match users {
            Ok(users) if users.is_empty() => wrong("no user", least),
            Ok(users) => Ok(Some(users)),
            Err(found) => wrong(
                found,
                "lines of user:password without quotes, or JSON such as {\"user\": \"password\"}",
            ),
        }
    }

    fn write(&self) -> KeyValue {
        let entry = |(user, password): (&String, &SecretText)| (user.clone(), Value::from(password.expose()));
        self.as_ref().map(|users| users.iter().map(entry).collect::<Map<_, _>>()).into()
    }
}

/// Parses a credentials file: either `user:password` lines, or a JSON object as in `service.json`. Errors never quote
/// `text`, since it contains passwords.
fn in_file(text: &str) -> Result<Credentials, String> {
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text)
            .map_err(|error| format!("no valid JSON table of texts, on its line {}", error.line()));
    }
    let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
    let user = |(number, line)| match variable::pair(line) {
        Some((user, password)) => Ok((user.to_owned(), SecretText::new(password))),
        None => Err(format!("no user:password on its line {}", number + 1)),
    };
    lines.map(user).collect()
}
