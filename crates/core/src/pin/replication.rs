//! How many peers hold a pin (reference/objects.md#pin-options, reference/configuration.md#cluster).

/// A pin's unvalidated minimum and maximum replication factors. Each is a peer count, −1 for all peers, or 0 for unset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct ReplicationFactors {
    /// Minimum number of peers that must hold the pin.
    pub min: i32,
    /// Maximum number of peers that should hold the pin.
    pub max: i32,
}

impl std::fmt::Display for ReplicationFactors {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.min, self.max) {
            (_, ..=0) => out.write_str("on every peer"),
            (1, 1) => out.write_str("1 copy"),
            (min, max) if min == max => write!(out, "{min} copies"),
            (min, max) => write!(out, "{min} to {max} copies"),
        }
    }
}

/// The validated form of [`ReplicationFactors`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicationPolicy {
    /// Pin on every peer, including peers that join later.
    Everywhere,
    /// At least `min`, at most `max` peers.
    Between {
        /// The smallest number of peers; at least 1.
        min: usize,
        /// The largest number of peers; at least `min`.
        max: usize,
    },
}

/// Why a pair of replication factors is invalid. The messages match Go IPFS Cluster's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReplicationError {
    /// `min` or `max` is 0, which means unset.
    #[error("cluster.replication_factor_min and max must be set")]
    Unset,
    /// Min is larger than max.
    #[error("cluster.replication_factor_min is larger than max")]
    MinAboveMax,
    /// Min is below −1.
    #[error("cluster.replication_factor_min is wrong")]
    Min,
    /// Max is below −1.
    #[error("cluster.replication_factor_max is wrong")]
    Max,
    /// Only one of `min` and `max` is −1 ("pin everywhere"); it must be both or neither.
    #[error("cluster.replication_factor_min and max must be -1 when one of them is")]
    HalfEverywhere,
}

impl ReplicationFactors {
    /// The factors that mean "pin on every peer".
    pub const EVERYWHERE: Self = Self { min: -1, max: -1 };

    /// Returns whether both factors are −1, which means "pin on every peer".
    pub fn is_everywhere(self) -> bool {
        self == Self::EVERYWHERE
    }

    /// Returns how many complete copies must remain: the minimum, or one for a pin on every peer.
    pub fn needed(self) -> usize {
        usize::try_from(self.min).unwrap_or(0).max(1)
    }

    /// Returns the higher of each factor. Every peer is more than any number.
    #[must_use]
    pub fn at_least(self, other: Self) -> Self {
        let higher = |one: i32, two: i32| one.cast_unsigned().max(two.cast_unsigned()).cast_signed();
        Self { min: higher(self.min, other.min), max: higher(self.max, other.max) }
    }

    /// Fills in each unset (zero) factor from `defaults`.
    #[must_use]
    pub fn or(self, defaults: Self) -> Self {
        Self {
            min: if self.min == 0 { defaults.min } else { self.min },
            max: if self.max == 0 { defaults.max } else { self.max },
        }
    }

    /// Validates the factors (reference/configuration.md#cluster) and converts them to a policy.
    ///
    /// # Errors
    /// When the factors are invalid. Only the first violated rule is reported.
    pub fn policy(self) -> Result<ReplicationPolicy, ReplicationError> {
        let Self { min, max } = self;
        if min == 0 || max == 0 {
            return Err(ReplicationError::Unset);
        }
        if max > 0 && min > max {
            return Err(ReplicationError::MinAboveMax);
        }
        if min < -1 {
            return Err(ReplicationError::Min);
        }
        if max < -1 {
            return Err(ReplicationError::Max);
        }
        match (min, max) {
            (-1, -1) => Ok(ReplicationPolicy::Everywhere),
            (-1, _) | (_, -1) => Err(ReplicationError::HalfEverywhere),
            (min, max) => Ok(ReplicationPolicy::Between {
                min: min.unsigned_abs() as usize,
                max: max.unsigned_abs() as usize,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rule_has_its_message() {
        let policy = |min, max| ReplicationFactors { min, max }.policy();
        assert_eq!(policy(-1, -1), Ok(ReplicationPolicy::Everywhere));
        assert_eq!(policy(2, 3), Ok(ReplicationPolicy::Between { min: 2, max: 3 }));
        assert_eq!(policy(0, 3), Err(ReplicationError::Unset));
        assert_eq!(policy(3, 2), Err(ReplicationError::MinAboveMax));
        assert_eq!(policy(-2, -1), Err(ReplicationError::Min));
        assert_eq!(policy(-1, -2), Err(ReplicationError::Max));
        assert_eq!(policy(-1, 2), Err(ReplicationError::HalfEverywhere));
        assert_eq!(policy(2, -1), Err(ReplicationError::HalfEverywhere));
    }
}
