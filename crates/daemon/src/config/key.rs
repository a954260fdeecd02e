//! The `key(..)` builder used in `keys!`, which sets a key's default, validation rule and flags.

use super::{
    address::AddressUse,
    byte_size::ByteSize,
    key_type::{KeyType, Zero},
    key_value::KeyValue,
    kind::Kind,
};
use std::time::Duration;

pub(crate) const MILLISECOND: Duration = Duration::from_millis(1);
pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const HOUR: Duration = Duration::from_secs(60 * 60);

/// The declaration of a configuration key: its default, its validation rule and its flags.
pub(crate) struct Key<T: KeyType> {
    pub(super) default: T,
    pub(super) rule: T::Rule,
    pub(super) kind: Kind,
    pub(super) marks: Marks,
    pub(super) zero_is_default: bool,
}

/// Flags that control how a key is treated when a configuration file is read or written.
#[derive(Clone, Default)]
pub(crate) struct Marks {
    /// Omit the key from generated files while it has its default value.
    pub(super) hidden: bool,
    /// Go IPFS Cluster does not have this key, so omit it from `service.json` while it has its default value.
    pub(super) ours: bool,
    /// The value to use if a `service.json` omits the key; `None` to use the regular default.
    pub(super) missing_in_json: Option<KeyValue>,
    /// If the key is accepted but ignored, the explanation to show to the user.
    pub(super) without_effect: Option<&'static str>,
}

/// Declares a key with the given default. Integers and durations must be positive, unless relaxed with `at_least` or
/// `or_zero`.
pub(crate) fn key<T: KeyType>(default: T) -> Key<T> {
    Key { default, rule: T::RULE, kind: T::KIND, marks: Marks::default(), zero_is_default: false }
}

impl<T: KeyType> Key<T> {
    /// Omits the key from generated files while it has its default value.
    pub(crate) fn hidden(mut self) -> Self {
        self.marks.hidden = true;
        self
    }

    /// Marks the key as an extension that Go IPFS Cluster does not have.
    pub(crate) fn ours(mut self) -> Self {
        self.marks.ours = true;
        self
    }

    /// Sets the value to use if `service.json` lacks the key. Only needed if Go IPFS Cluster's fallback differs from
    /// our default.
    pub(crate) fn missing_in_json(mut self, value: T) -> Self {
        self.marks.missing_in_json = Some(value.write());
        self
    }

    /// Marks a key that is accepted but has no effect. `why` is logged if the user changes the key's value.
    pub(crate) fn without_effect(mut self, why: &'static str) -> Self {
        self.marks.without_effect = Some(why);
        self
    }
}

impl Key<String> {
    /// Declares that the value never contains quotes, so that surrounding quotes left from pasting can be stripped.
    pub(crate) fn label(mut self) -> Self {
        self.kind = Kind::Label;
        self
    }
}

impl<T: KeyType<Rule = i64>> Key<T> {
    /// Sets the smallest valid number.
    pub(crate) fn at_least(mut self, least: i64) -> Self {
        self.rule = least;
        self
    }

    pub(crate) fn zero_is_default(mut self) -> Self {
        self.zero_is_default = true;
        self
    }
}

impl Key<ByteSize> {
    /// Sets the smallest valid size.
    pub(crate) fn at_least(mut self, least: ByteSize) -> Self {
        self.rule = least;
        self
    }
}

impl Key<Duration> {
    /// Allows a duration of zero.
    pub(crate) fn or_zero(mut self) -> Self {
        self.rule = Zero::Allowed;
        self
    }
}

impl<T: KeyType<Rule = AddressUse>> Key<T> {
    /// Restricts the key to addresses that are valid for `usage`.
    pub(crate) fn used_as(mut self, usage: AddressUse) -> Self {
        self.rule = usage;
        self
    }
}
