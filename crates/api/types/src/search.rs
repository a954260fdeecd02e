//! A search for pins (reference/rest-api.md#pages-and-searches). The peer, the client and the flags of `cluster-ctl` all use
//! this definition.

use crate::Timestamp;
use cluster_core::{
    UnixMillis,
    pinset::search::{PinSearch, SearchOrder},
};
use std::collections::BTreeMap;

/// Which pins to list, and how. A condition that is not set matches every pin. Go peers ignore all but `filter`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Search {
    /// Comma-separated pin types (when listing pins) or statuses (when listing statuses).
    pub filter: Option<String>,
    /// The exact name of the pin.
    pub name: Option<String>,
    /// The beginning of the pin's name.
    pub name_prefix: Option<String>,
    /// A part of the pin's name, in any case.
    pub name_contains: Option<String>,
    /// A part of the pin's name, of a tenant that keeps it, or of that tenant's name for it.
    pub text: Option<String>,
    /// Only this tenant's pins. The other conditions are then about its own names and metadata.
    pub tenant: Option<String>,
    /// Key-value pairs that the pin's metadata must contain.
    pub metadata: Vec<(String, String)>,
    /// Matches only pins created at or after this time.
    pub created_from: Option<Timestamp>,
    /// Matches only pins created before this time.
    pub created_before: Option<Timestamp>,
    /// The order of the pins.
    pub order: Option<SearchOrder>,
    /// Whether each pin names the tenants that keep it.
    pub with_owners: bool,
}

/// A condition about a pin's name.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct NameCondition {
    /// Its query parameter, which is also its flag.
    pub parameter: &'static str,
    /// A sentence that begins with "Only pins".
    pub description: &'static str,
    /// Returns its field.
    pub field: fn(&mut Search) -> &mut Option<String>,
}

/// An invalid parameter of a search.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum SearchError {
    /// The parameter with this name is no time.
    #[error("{0} must be a time such as 2026-01-31T12:00:00Z, not before 1970")]
    Time(&'static str),
    /// The order is unknown.
    #[error("order must be newest or oldest; a tenant can also give name or largest")]
    Order,
}

const ORDERS: [(&str, SearchOrder); 4] = [
    ("newest", SearchOrder::Newest),
    ("oldest", SearchOrder::Oldest),
    ("name", SearchOrder::Name),
    ("largest", SearchOrder::Largest),
];

impl Search {
    /// All conditions about the name.
    pub const NAME_CONDITIONS: [NameCondition; 3] = [
        NameCondition {
            parameter: "name",
            description: "Only pins with exactly this name.",
            field: |search| &mut search.name,
        },
        NameCondition {
            parameter: "name-prefix",
            description: "Only pins whose name begins with this text.",
            field: |search| &mut search.name_prefix,
        },
        NameCondition {
            parameter: "name-contains",
            description: "Only pins whose name has this text in it, whatever its case.",
            field: |search| &mut search.name_contains,
        },
    ];

    /// Returns the parameters, not yet percent-encoded.
    pub fn to_query(&self) -> Vec<(String, String)> {
        let mut names = self.clone();
        let names = Self::NAME_CONDITIONS
            .map(|condition| (condition.parameter, (condition.field)(&mut names).take()));
        let order = ORDERS.iter().find(|(_, order)| Some(*order) == self.order);
        let others = [
            ("created-from", self.created_from.map(|time| time.to_string())),
            ("created-before", self.created_before.map(|time| time.to_string())),
            ("order", order.map(|(name, _)| (*name).to_owned())),
            ("tenant", self.tenant.clone()),
            ("search", self.text.clone()),
            ("owners", self.with_owners.then(|| "true".to_owned())),
        ];
        let all = [("filter", self.filter.clone())].into_iter().chain(names).chain(others);
        let given = all.filter_map(|(key, value)| Some((key.to_owned(), value?)));
        given.chain(self.metadata.iter().map(|(key, value)| (format!("meta-{key}"), value.clone()))).collect()
    }

    /// Reads what [`Search::to_query`] writes. `parameter` returns the value of one.
    ///
    /// # Errors
    /// When a time or the order is invalid.
    pub fn from_query<'a>(
        parameter: &dyn Fn(&str) -> Option<&'a str>,
        metadata: Vec<(String, String)>,
    ) -> Result<Self, SearchError> {
        let text = |name| parameter(name).map(str::to_owned);
        let time = |name| {
            let parse = |text: &str| text.parse().ok().filter(|time: &Timestamp| time.unix_seconds() >= 0);
            parameter(name).map(|text| parse(text).ok_or(SearchError::Time(name))).transpose()
        };
        let order = |text| ORDERS.iter().find(|(name, _)| *name == text).map(|(_, order)| *order);
        let mut search = Self {
            filter: text("filter"),
            text: text("search"),
            tenant: text("tenant"),
            metadata,
            created_from: time("created-from")?,
            created_before: time("created-before")?,
            order: parameter("order").map(|text| order(text).ok_or(SearchError::Order)).transpose()?,
            with_owners: parameter("owners") == Some("true"),
            ..Self::default()
        };
        for condition in Self::NAME_CONDITIONS {
            *(condition.field)(&mut search) = text(condition.parameter);
        }
        Ok(search)
    }

    /// Returns the conditions as the pinset takes them. The caller adds the types and the tenant, which need a lookup.
    pub fn conditions(&self) -> PinSearch {
        PinSearch {
            name: self.name.clone(),
            name_prefix: self.name_prefix.clone(),
            name_part: self.name_contains.clone(),
            text: self.text.clone(),
            metadata: self.metadata.clone(),
            created_from: self.created_from.map(next_whole_second),
            created_before: self.created_before.map(next_whole_second),
            order: self.order.unwrap_or_default(),
            ..PinSearch::default()
        }
    }

    /// Returns whether a pin with this name, metadata and time of creation matches, as far as these can tell. Use it on
    /// the answer of a Go peer, which lists every pin.
    pub fn finds(&self, name: &str, metadata: Option<&BTreeMap<String, String>>, created: Timestamp) -> bool {
        let conditions = self.conditions();
        let created = (!created.is_zero()).then(|| next_whole_second(created));
        conditions.matches_labels(name, metadata.unwrap_or(&BTreeMap::new()))
            && conditions.matches_time(created)
    }
}

/// Pins have whole seconds, so a bound that is rounded up selects the same ones.
fn next_whole_second(time: Timestamp) -> UnixMillis {
    let seconds = u64::try_from(time.unix_seconds()).unwrap_or(0);
    UnixMillis(seconds.saturating_add((time.subsec_nanos() > 0).into()).saturating_mul(1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(query: &[(String, String)]) -> Result<Search, SearchError> {
        let metadata =
            query.iter().filter_map(|(key, value)| Some((key.strip_prefix("meta-")?.into(), value.clone())));
        let parameter =
            |name: &str| query.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str());
        Search::from_query(&parameter, metadata.collect())
    }

    #[test]
    fn the_peer_reads_every_condition_that_the_client_sends() {
        // No field is left to its default, so that a new one must be added here.
        let search = Search {
            filter: Some("pin".into()),
            name: Some("a b".into()),
            name_prefix: Some("a".into()),
            name_contains: Some("B".into()),
            text: Some("t".into()),
            tenant: Some("acme".into()),
            metadata: vec![("k".into(), "v".into())],
            created_from: "2023-11-14T22:13:20Z".parse().ok(),
            created_before: "2023-11-14T22:13:20.5Z".parse().ok(),
            order: Some(SearchOrder::Newest),
            with_owners: true,
        };
        assert_eq!(read(&search.to_query()).as_ref(), Ok(&search));
        assert_eq!(Search::default().to_query(), []);

        let metadata = BTreeMap::from_iter(search.metadata.clone());
        let created = search.created_from.unwrap();
        assert!(search.finds("a b", Some(&metadata), created));
        assert!(!search.finds("a b", None, created));
        assert!(!Search { name_contains: Some("c".into()), ..search }.finds("a b", Some(&metadata), created));
    }

    #[test]
    fn an_invalid_parameter_is_named() {
        let parse = |key: &str, value: &str| read(&[(key.into(), value.into())]);
        assert_eq!(parse("created-from", "yesterday"), Err(SearchError::Time("created-from")));
        assert_eq!(parse("created-before", "1960-01-01T00:00:00Z"), Err(SearchError::Time("created-before")));
        assert_eq!(parse("order", "up"), Err(SearchError::Order));
    }
}
