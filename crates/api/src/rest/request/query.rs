//! The query of a request.

use cluster_core::ports::cluster_api::Scope;
use std::borrow::Cow;

/// The decoded parameters of a query string. If a name is repeated, its first value counts.
pub(crate) struct Query<'a>(Vec<(Cow<'a, str>, Cow<'a, str>)>);

impl<'a> Query<'a> {
    pub(crate) fn parse(query: Option<&'a str>) -> Self {
        Self(form_urlencoded::parse(query.unwrap_or_default().as_bytes()).collect())
    }

    /// Returns the value of a parameter; `None` if it is missing or empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_ref())
            .filter(|value| !value.is_empty())
    }

    /// Returns the metadata of a pin: key and value of each parameter `meta-<key>`.
    pub(crate) fn metadata(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix("meta-").filter(|key| !key.is_empty())?, value.as_ref()))
        })
    }

    /// Returns `Scope::Local` if the query has exactly `local=true`, and `Scope::Cluster` otherwise.
    pub(crate) fn scope(&self) -> Scope {
        if self.get("local") == Some("true") { Scope::Local } else { Scope::Cluster }
    }
}
