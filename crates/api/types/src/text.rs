//! CIDs, peer IDs and addresses as text. The text is validated only when it is converted to a type of `core`, so that a
//! client can show whatever a server sent. Cloning is cheap: it copies no bytes.

use crate::convert::{ConvertError, ConvertProblem};
use cluster_core::{Cid, Multiaddr, PeerId, parse_cid, with_cid_text};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{borrow::Borrow, fmt, ops::Deref, sync::Arc};

macro_rules! text {
    ($(#[$meta:meta])* $name:ident, $domain:ty, $problem:ident, $read:expr, $write:expr) => {
        $(#[$meta])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Returns the text.
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// Parses the string. `field` is the JSON key to name in the error.
            ///
            /// # Errors
            /// When the text is not valid.
            pub fn parse(&self, field: &'static str) -> Result<$domain, ConvertError> {
                $read(&self.0)
                    .map_err(|_| ConvertError::new(field, ConvertProblem::$problem(self.to_string())))
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self(Arc::from(""))
            }
        }

        impl Deref for $name {
            type Target = str;
            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&*self.0, f)
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(Arc::from(text))
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self(Arc::from(text))
            }
        }

        impl From<&$domain> for $name {
            fn from(value: &$domain) -> Self {
                $write(value)
            }
        }
    };
}

text!(
    /// A CID as a string. An undefined CID is empty and serializes as `null`.
    CidText,
    Cid,
    NotACid,
    parse_cid,
    |cid| with_cid_text(cid, |text| CidText::from(text))
);
text!(
    /// A libp2p peer ID as a string.
    PeerText,
    PeerId,
    NotAPeerId,
    str::parse::<PeerId>,
    |peer: &PeerId| peer.to_string().into()
);
text!(
    /// A multiaddress as a string.
    AddrText,
    Multiaddr,
    NotAnAddress,
    str::parse::<Multiaddr>,
    |address: &Multiaddr| address.to_string().into()
);

impl CidText {
    /// Returns `false` if the text is empty, which represents an undefined CID.
    pub fn is_defined(&self) -> bool {
        !self.0.is_empty()
    }
}

impl Serialize for CidText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.is_defined() { serializer.serialize_str(&self.0) } else { serializer.serialize_none() }
    }
}

impl<'de> Deserialize<'de> for CidText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Option::<Arc<str>>::deserialize(deserializer)?.map(Self).unwrap_or_default())
    }
}

macro_rules! plain_json {
    ($name:ident) => {
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Arc::<str>::deserialize(deserializer).map(Self)
            }
        }
    };
}

plain_json!(PeerText);
plain_json!(AddrText);
