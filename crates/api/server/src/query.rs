//! The query of a request.

use cluster_core::ports::cluster_api::Scope;
use std::borrow::Cow;

/// The decoded parameters of a query string. If a name is repeated, its first value counts.
pub struct Query<'a> {
    text: &'a str,
    pairs: Vec<(Cow<'a, str>, Cow<'a, str>)>,
}

impl<'a> Query<'a> {
    /// Decodes the part of a URL after the `?`.
    pub fn parse(query: Option<&'a str>) -> Self {
        let text = query.unwrap_or_default();
        Self { text, pairs: form_urlencoded::parse(text.as_bytes()).collect() }
    }

    /// Returns the value of a parameter; `None` if it is missing or empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.pairs
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_ref())
            .filter(|value| !value.is_empty())
    }

    /// Returns all values of a parameter, empty ones too.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.pairs.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_ref())
    }

    /// Like [`Query::get`], but a name without `=` has the value `true`.
    pub fn switch(&self, name: &str) -> Option<&str> {
        self.get(name).or_else(|| self.text.split('&').any(|part| part == name).then_some("true"))
    }

    /// Returns the metadata of a pin: key and value of each parameter `meta-<key>`.
    pub fn metadata(&self) -> impl Iterator<Item = (&str, &str)> {
        self.pairs.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix("meta-").filter(|key| !key.is_empty())?, value.as_ref()))
        })
    }

    /// Returns `Scope::Local` if the query has `local` or exactly `local=true`, and `Scope::Cluster` otherwise.
    pub fn scope(&self) -> Scope {
        if self.switch("local") == Some("true") { Scope::Local } else { Scope::Cluster }
    }
}
