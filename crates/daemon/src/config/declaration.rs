//! The `keys!` macro, which declares a settings struct together with the configuration key of each field.

use super::{
    key::Key,
    key_type::KeyType,
    walk::{HasKeys, Walk},
};

/// Declares a settings struct. Each field declares either a configuration key of the same name, with its type and
/// default, or a [`group`] of keys. A field's doc comment is also written to the configuration file and to the manual.
/// To describe several keys at once, comment only the first.
///
/// ```text
/// keys! {
///     /// Settings of the pin tracker.
///     pub struct TrackerConfig {
///         /// Pins worked on at the same time.
///         concurrent_pins: usize = key(10),
///     }
///     rules Self::check;
/// }
/// ```
///
/// `rules` names a validation function for constraints that types and [`key`](super::key::key) cannot express, such as
/// one value having to be less than another.
macro_rules! keys {
    (
        $(#[$about_all:meta])*
        $visibility:vis struct $settings:ident {
            $($(#[doc = $about:literal])* $name:ident: $type:ty = $entry:expr,)*
        }
        $(rules $rules:path;)?
    ) => {
        $(#[$about_all])*
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, rustdoc::invalid_html_tags, reason = "the comments are those of the file")]
        $visibility struct $settings {
            $($(#[doc = $about])* pub $name: $type,)*
        }

        impl Default for $settings {
            fn default() -> Self {
                Self { $($name: $crate::config::declaration::Entry::default($entry),)* }
            }
        }

        impl $crate::config::walk::HasKeys for $settings {
            fn keys(&mut self, walk: &mut $crate::config::walk::Walk<'_>) {
                $($crate::config::declaration::Entry::keys(
                    $entry, stringify!($name), concat!($($about, "\n"),*), &mut self.$name, walk,
                );)*
                $($rules(self, walk);)?
            }
        }
    };
}
pub(crate) use keys;

/// The right-hand side of a field in `keys!`: either `key(..)` or `group(..)`.
pub(crate) trait Entry<T> {
    /// Returns the default of the field.
    fn default(self) -> T;

    /// Passes the field's configuration keys to the visitor `walk`, which lists, reads or writes them.
    fn keys(self, name: &str, about: &str, value: &mut T, walk: &mut Walk<'_>);
}

impl<T: KeyType> Entry<T> for Key<T> {
    fn default(self) -> T {
        self.default
    }

    fn keys(self, name: &str, about: &str, value: &mut T, walk: &mut Walk<'_>) {
        walk.key(name, about, value, self);
    }
}

/// The declaration of a nested settings struct.
pub(crate) struct Group<T> {
    prefix: &'static str,
    default: T,
}

/// Declares a group of keys whose names start with `prefix`. If `prefix` ends in a dot, they form a nested table.
pub(crate) fn group<T: HasKeys>(prefix: &'static str, default: T) -> Group<T> {
    Group { prefix, default }
}

impl<T: HasKeys> Entry<T> for Group<T> {
    fn default(self) -> T {
        self.default
    }

    fn keys(self, _name: &str, _about: &str, value: &mut T, walk: &mut Walk<'_>) {
        walk.group(self.prefix, value);
    }
}
