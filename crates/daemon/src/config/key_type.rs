//! The value types of configuration keys. A type used by only one key is implemented next to that key's declaration.

use super::{
    address::{self, AddressUse},
    byte_size::ByteSize,
    key_value::KeyValue,
    kind::Kind,
    node::quote,
    peer_id::peer_id,
};
use cluster_core::{Multiaddr, Named, PeerId, go_duration};
use serde_json::Value;
use std::{collections::BTreeMap, path::PathBuf, time::Duration};

/// A Rust type that can be read from and written to a configuration key.
pub(crate) trait KeyType: Sized {
    /// How values of this type are represented in the configuration file and in environment variables.
    const KIND: Kind;
    /// A constraint that each key can put on its value, such as a minimum.
    type Rule: Copy;
    /// The constraint used if a key's declaration does not specify one.
    const RULE: Self::Rule;

    /// Converts a configuration value to `Self`. The caller has checked that `value` matches [`Self::KIND`] and is not
    /// an empty string.
    fn read(value: &Value, rule: Self::Rule) -> Result<Self, Vec<Wrong>>;

    /// Serialises the value as [`Self::KIND`], or as null if it is unset.
    fn write(&self) -> KeyValue;
}

/// Describes an invalid value: what was found and what was expected.
pub(crate) struct Wrong {
    pub(crate) found: String,
    pub(crate) expected: String,
}

pub(crate) fn wrong<T>(found: impl Into<String>, expected: impl Into<String>) -> Result<T, Vec<Wrong>> {
    Err(vec![Wrong { found: found.into(), expected: expected.into() }])
}

/// Returns `value` as a string. The caller must have checked its type.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Parses each string in a list, collecting an error for every invalid element.
pub(crate) fn each<T>(
    value: &Value,
    read: impl Fn(&str) -> Result<T, Vec<Wrong>>,
) -> Result<Vec<T>, Vec<Wrong>> {
    let (mut good, mut bad) = (Vec::new(), Vec::new());
    for item in value.as_array().into_iter().flatten() {
        match read(text(item)) {
            Ok(item) => good.push(item),
            Err(wrong) => bad.extend(wrong),
        }
    }
    if bad.is_empty() { Ok(good) } else { Err(bad) }
}

/// Implements [`KeyType`] for types that need no validation beyond the type check.
macro_rules! free_types {
    ($($type:ty: $kind:ident)*) => { $(
        impl KeyType for $type {
            const KIND: Kind = Kind::$kind;
            type Rule = ();
            const RULE: () = ();

            fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
                serde_json::from_value(value.clone()).or_else(|_| wrong("another value", Kind::$kind.expected()))
            }

            fn write(&self) -> KeyValue {
                serde_json::to_value(self).unwrap_or_default().into()
            }
        }
    )* };
}

free_types! {
    bool: Bool
    f64: Float
    String: Text
    PathBuf: Text
    Option<PathBuf>: Text
    Vec<String>: Texts
    BTreeMap<String, String>: Map
    BTreeMap<String, Vec<String>>: ListMap
}

/// Implements [`KeyType`] for integer types. `Rule` is the minimum allowed value.
macro_rules! whole_numbers {
    ($($type:ty)*) => { $(
        impl KeyType for $type {
            const KIND: Kind = Kind::Integer;
            type Rule = i64;
            const RULE: i64 = 1;

            fn read(value: &Value, least: i64) -> Result<Self, Vec<Wrong>> {
                let number = value.as_i64().unwrap_or_default();
                match Self::try_from(number) {
                    _ if number < least => wrong(number.to_string(), format!("a whole number of at least {least}")),
                    Ok(number) => Ok(number),
                    Err(_) => wrong(number.to_string(), "a smaller number"),
                }
            }

            fn write(&self) -> KeyValue {
                (*self).into()
            }
        }
    )* };
}

whole_numbers! { i32 u32 u64 usize }

/// An optional number, where 0 in the configuration is read as `None`.
impl KeyType for Option<u64> {
    const KIND: Kind = Kind::Integer;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        u64::read(value, 0).map(|number| (number > 0).then_some(number))
    }

    fn write(&self) -> KeyValue {
        self.unwrap_or(0).into()
    }
}

/// Whether a duration may be zero.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Zero {
    Allowed,
    Refused,
}

impl KeyType for Duration {
    const KIND: Kind = Kind::Duration;
    type Rule = Zero;
    const RULE: Zero = Zero::Refused;

    fn read(value: &Value, zero: Zero) -> Result<Self, Vec<Wrong>> {
        match go_duration::parse(text(value)) {
            Ok(none) if none.is_zero() && zero == Zero::Refused => wrong("0s", "a duration above zero"),
            Ok(duration) => Ok(duration),
            Err(error) => wrong(format!("{} ({error})", quote(text(value))), Self::KIND.expected()),
        }
    }

    fn write(&self) -> KeyValue {
        go_duration::print(*self).into()
    }
}

/// An optional duration, where `0s` in the configuration is read as `None`.
impl KeyType for Option<Duration> {
    const KIND: Kind = Kind::Duration;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        Duration::read(value, Zero::Allowed).map(|duration| (!duration.is_zero()).then_some(duration))
    }

    fn write(&self) -> KeyValue {
        self.unwrap_or_default().write()
    }
}

/// For sizes, `Rule` is the minimum allowed value.
impl KeyType for ByteSize {
    const KIND: Kind = Kind::Size;
    type Rule = Self;
    const RULE: Self = Self::mebibytes(0);

    fn read(value: &Value, least: Self) -> Result<Self, Vec<Wrong>> {
        match Self::parse(text(value)).filter(|size| *size >= least) {
            Some(size) => Ok(size),
            None => wrong(quote(text(value)), format!("a size of at least {least}, such as \"96MiB\"")),
        }
    }

    fn write(&self) -> KeyValue {
        self.to_string().into()
    }
}

impl KeyType for Multiaddr {
    const KIND: Kind = Kind::Multiaddr;
    type Rule = AddressUse;
    const RULE: AddressUse = AddressUse::Any;

    fn read(value: &Value, usage: AddressUse) -> Result<Self, Vec<Wrong>> {
        read_address(text(value), usage)
    }

    fn write(&self) -> KeyValue {
        self.to_string().into()
    }
}

impl KeyType for Vec<Multiaddr> {
    const KIND: Kind = Kind::Multiaddrs;
    type Rule = AddressUse;
    const RULE: AddressUse = AddressUse::Any;

    fn read(value: &Value, usage: AddressUse) -> Result<Self, Vec<Wrong>> {
        each(value, |text| read_address(text, usage))
    }

    fn write(&self) -> KeyValue {
        self.iter().map(ToString::to_string).collect::<Vec<_>>().into()
    }
}

fn read_address(text: &str, usage: AddressUse) -> Result<Multiaddr, Vec<Wrong>> {
    let address = address::parse(text).filter(|address| usage.allows(address));
    let Some(address) = address else { return wrong(quote(text), usage.expected()) };
    if usage == AddressUse::Peers && Named::by(&address).is_none() {
        return wrong(quote(&address.to_string()), Named::EXPECTED);
    }
    Ok(address)
}

impl KeyType for Vec<PeerId> {
    const KIND: Kind = Kind::Texts;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        each(value, |text| peer_id(text).map_or_else(|| wrong(quote(text), Kind::PeerId.expected()), Ok))
    }

    fn write(&self) -> KeyValue {
        self.iter().map(ToString::to_string).collect::<Vec<_>>().into()
    }
}

impl KeyType for Option<PeerId> {
    const KIND: Kind = Kind::PeerId;
    type Rule = ();
    const RULE: () = ();

    fn read(value: &Value, (): ()) -> Result<Self, Vec<Wrong>> {
        peer_id(text(value))
            .map_or_else(|| wrong(quote(text(value)), Self::KIND.expected()), |id| Ok(Some(id)))
    }

    fn write(&self) -> KeyValue {
        self.map(|id| id.to_string()).into()
    }
}
