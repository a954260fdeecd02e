//! The settings that `cluster-ctl config set` changes for all peers (reference/configuration.md#settings-for-all-peers).

use crate::{
    ReplicationFactors, go_duration,
    pinset::{RowReader, RowWriter},
    policy::{NO_POLICY, Policies},
    tables::{DefaultPolicy, DefaultReplication, GracePeriod, Row, Rows, Write},
};
use std::time::Duration;

const MIN: &str = "replication_factor_min";
const MAX: &str = "replication_factor_max";
const GRACE_PERIOD: &str = "repin_grace_period";

const POLICY: &str = "default_policy";

/// The keys. All but the last are those of the section `cluster`.
pub const KEYS: [&str; 4] = [MIN, MAX, GRACE_PERIOD, POLICY];

/// For what is `None`, each peer uses its own configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterSettings {
    /// The default replication factors. They are one row, so that concurrent changes cannot leave an invalid pair.
    pub replication: Option<ReplicationFactors>,
    /// How long a peer must be silent before its copies are replaced.
    pub grace_period: Option<Duration>,
    /// The policy of new pins that name none.
    pub default_policy: Option<String>,
}

impl ClusterSettings {
    /// Reads the tables.
    pub fn of(rows: &Rows) -> Self {
        Self {
            replication: rows.get::<DefaultReplication>(&()),
            grace_period: rows.get::<GracePeriod>(&()),
            default_policy: rows.get::<DefaultPolicy>(&()),
        }
    }

    /// Lists the keys that are set, with their values.
    pub fn values(&self) -> Vec<(&'static str, String)> {
        let factors =
            self.replication.into_iter().flat_map(|factors| [(MIN, factors.min), (MAX, factors.max)]);
        let grace_period = self.grace_period.map(|period| (GRACE_PERIOD, go_duration::print(period)));
        let policy = self.default_policy.clone().map(|name| (POLICY, name));
        factors.map(|(key, factor)| (key, factor.to_string())).chain(grace_period).chain(policy).collect()
    }
}

/// A validated change. The outer `None` leaves a setting alone, and the inner one unsets it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SettingsEdit {
    replication: Option<Option<ReplicationFactors>>,
    grace_period: Option<Option<Duration>>,
    default_policy: Option<Option<String>>,
}

impl SettingsEdit {
    /// Reads keys with their new values, or with `None` to unset them. If only one factor is given, the other is that of `current`.
    ///
    /// # Errors
    /// With a text for the operator.
    pub fn parse(changes: &[(String, Option<String>)], current: ReplicationFactors) -> Result<Self, String> {
        let mut edit = Self::default();
        for (key, value) in changes {
            let key = key.strip_prefix("cluster.").unwrap_or(key);
            let invalid = |expected: &str| format!("{key} must be {expected}");
            match (key, value.as_deref().map(str::trim)) {
                (MIN | MAX, value)
                    if edit.replication.is_some_and(|new| new.is_some() != value.is_some()) =>
                {
                    return Err("the replication factors are set and unset together".to_owned());
                }
                (MIN | MAX, None) => edit.replication = Some(None),
                (MIN | MAX, Some(text)) => {
                    let factors = edit.replication.get_or_insert(None).get_or_insert(current);
                    *if key == MIN { &mut factors.min } else { &mut factors.max } =
                        text.parse().map_err(|_| invalid("a whole number"))?;
                }
                (GRACE_PERIOD, text) => {
                    let period = text.map(go_duration::parse).transpose();
                    edit.grace_period = Some(period.map_err(|_| invalid("a duration such as 30m or 48h"))?);
                }
                (POLICY, name) => {
                    edit.default_policy = Some(name.filter(|name| *name != NO_POLICY).map(str::to_owned))
                }
                _ => return Err(unknown_key(key)),
            }
        }
        match edit.replication.flatten() {
            Some(factors @ ReplicationFactors { min, max }) if factors.policy().is_err() => Err(format!(
                "{MIN} would be {min} and {MAX} {max}: give both, with 1 ≤ min ≤ max, or with -1 for every peer"
            )),
            _ => Ok(edit),
        }
    }

    /// Checks that pins without options of their own can have the default policy afterwards. `current` are their factors so far.
    ///
    /// # Errors
    /// With a text for the operator.
    pub fn check_default_policy(
        &self,
        policies: &Policies,
        current: ReplicationFactors,
    ) -> Result<(), String> {
        let Some(name) = self.default_policy.as_ref().unwrap_or(&policies.default) else { return Ok(()) };
        policies.check_use(name, policies.replication(name).or(self.replication.flatten()).unwrap_or(current))
    }

    /// Returns what it sets.
    pub fn settings(self) -> ClusterSettings {
        ClusterSettings {
            replication: self.replication.flatten(),
            grace_period: self.grace_period.flatten(),
            default_policy: self.default_policy.flatten(),
        }
    }

    /// Returns the writes that store it.
    pub fn writes(self) -> Vec<Write> {
        let replication = self.replication.map(|new| Write::put_or_delete::<DefaultReplication>(&(), new));
        let grace_period = self.grace_period.map(|new| Write::put_or_delete::<GracePeriod>(&(), new));
        let policy = self.default_policy.map(|new| Write::put_or_delete::<DefaultPolicy>(&(), new));
        replication.into_iter().chain(grace_period).chain(policy).collect()
    }
}

/// Explains that `key` is none of the [`KEYS`].
pub fn unknown_key(key: &str) -> String {
    format!(
        "{key:?} is not a setting for all peers. These are {}. Change others on each peer, with `cluster-service config set`",
        KEYS.join(", ")
    )
}

impl Row for ReplicationFactors {
    fn encode(&self) -> Vec<u8> {
        let factor = |factor: i32| u64::try_from(factor).ok();
        RowWriter::new(1).optional(factor(self.min)).optional(factor(self.max)).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, 1)?;
        let mut factor = || row.optional()?.map_or(Some(-1), |factor| factor.try_into().ok());
        Some(Self { min: factor()?, max: factor()? }).filter(|factors| factors.policy().is_ok())
    }
}

impl Row for Duration {
    fn encode(&self) -> Vec<u8> {
        RowWriter::new(1).int(self.as_millis().try_into().unwrap_or(u64::MAX)).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        RowReader::new(bytes, 1)?.int().map(Self::from_millis)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A key without `=` is unset.
    fn parse(changes: &str, (min, max): (i32, i32)) -> Result<SettingsEdit, String> {
        let pair = |change: &str| match change.split_once('=') {
            Some((key, value)) => (key.to_owned(), Some(value.to_owned())),
            None => (change.to_owned(), None),
        };
        SettingsEdit::parse(&Vec::from_iter(changes.split(' ').map(pair)), ReplicationFactors { min, max })
    }

    #[test]
    fn one_factor_is_checked_together_with_the_current_other() {
        let edit = parse("cluster.replication_factor_max=3 repin_grace_period=2h", (2, 2)).unwrap();
        let values =
            [(MIN, "2"), (MAX, "3"), (GRACE_PERIOD, "2h0m0s")].map(|(key, value)| (key, value.to_owned()));
        assert_eq!(edit.settings().values(), values);
        assert_eq!(
            parse(MIN, (2, 2)).unwrap(),
            SettingsEdit { replication: Some(None), ..SettingsEdit::default() }
        );
        for (changes, current, cause) in [
            ("replication_factor_min=3", (2, 2), "would be 3 and replication_factor_max 2"),
            ("replication_factor_min=2", (-1, -1), "give both"),
            ("replication_factor_min=0 replication_factor_max=0", (1, 1), "give both"),
            ("replication_factor_min=1 replication_factor_max", (1, 1), "together"),
            ("replication_factor_max=two", (1, 1), "a whole number"),
            ("repin_grace_period=30", (1, 1), "a duration"),
            ("peername=x", (1, 1), "cluster-service config set"),
        ] {
            assert!(parse(changes, current).unwrap_err().contains(cause), "{changes}");
        }
    }

    #[test]
    fn rows_keep_their_encoding() {
        for factors in [ReplicationFactors::EVERYWHERE, ReplicationFactors { min: 2, max: 300 }] {
            assert_eq!(ReplicationFactors::decode(&factors.encode()), Some(factors));
        }
        assert_eq!(ReplicationFactors::decode(&ReplicationFactors { min: 3, max: 2 }.encode()), None);
        assert_eq!(Duration::decode(&[1, 100]), Some(Duration::from_millis(100)));
    }
}
