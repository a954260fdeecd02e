//! How values are written in a configuration, for `#[serde(with = "…")]`.
//!
//! These are our own, because the notations are those of Go IPFS Cluster, and an error must say what was found and what
//! is expected without showing a secret. An unset value (null or `""`) never gets here.

use crate::EmbeddedConfig;
use crate::{
    address::AddressUse,
    certificate_name::certificate_name,
    identity::Identity,
    kind::Kind,
    mistake::{quote, wrong},
    peer_id::peer_id,
    secret_file,
    secret_text::SecretText,
};
use cluster_core::byte_size::ByteSize;
use cluster_core::disk::NodeDisk;
use cluster_core::{ClusterSecret, Multiaddr, PeerId, go_duration, metric::DiskMetric};
use cluster_kubo::{ApiSecret, BadGatewayUrl, GatewayUrl};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use serde_json::Value;
use std::{borrow::Cow, collections::BTreeMap, time::Duration};

pub(crate) const MILLISECOND: Duration = Duration::from_millis(1);
pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const MINUTE: Duration = Duration::from_mins(1);
pub(crate) const HOUR: Duration = Duration::from_hours(1);

/// Declares types with what serde and schemars need of a `with`. The error of `read` is a text made by [`wrong`].
macro_rules! notations {
    ($(
        $(#[$about:meta])*
        $name:ident: $kind:ident as $type:ty {
            read($given:ident: $written:ty) => $read:expr,
            write($value:ident) => $write:expr,
        }
    )*) => { $(
        $(#[$about])*
        pub(crate) struct $name;

        impl $name {
            pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<$type, D::Error> {
                let $given = <$written>::deserialize(from)?;
                let read: Result<$type, String> = $read;
                read.map_err(D::Error::custom)
            }

            #[allow(clippy::ptr_arg, reason = "the type is that of the field")]
            pub(crate) fn serialize<S: Serializer>($value: &$type, to: S) -> Result<S::Ok, S::Error> {
                $write.serialize(to)
            }
        }

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "kind": Kind::$kind })
            }
        }
    )* };
}

notations! {
    AnyDuration: Duration as Duration {
        read(text: String) => duration(&text),
        write(value) => go_duration::print(*value),
    }
    PositiveDuration: Duration as Duration {
        read(text: String) => positive_duration(&text),
        write(value) => go_duration::print(*value),
    }
    /// `0s` is `None`.
    OptionalDuration: Duration as Option<Duration> {
        read(text: String) => duration(&text).map(|duration| (!duration.is_zero()).then_some(duration)),
        write(value) => go_duration::print(value.unwrap_or_default()),
    }
    /// 0 is `None`.
    OptionalNumber: Integer as Option<u64> {
        read(number: i64) => (number != 0).then(|| at_least(number, 0)).transpose(),
        write(value) => value.unwrap_or(0),
    }
    /// 0 counts as unset, which means every peer (reference/configuration.md#cluster).
    ReplicationFactor: Integer as i32 {
        read(number: i64) => if number == 0 { Ok(-1) } else { at_least(number, i32::MIN.into()) },
        write(value) => value,
    }
    /// 0 counts as unset.
    HeaderBytes: Integer as usize {
        read(number: i64) => if number == 0 { Ok(4096) } else { at_least(number, 4096) },
        write(value) => value,
    }
    AnySize: Size as ByteSize {
        read(text: String) => size(&text, ByteSize::mebibytes(0)),
        write(value) => value.to_string(),
    }
    /// Bytes a second.
    Rate: Size as ByteSize {
        read(text: String) => ByteSize::parse_rate(&text).map_err(|expected| wrong(quote(&text), expected)),
        write(value) => value.to_string(),
    }
    MemorySize: Size as ByteSize {
        read(text: String) => size(&text, ByteSize::mebibytes(16)),
        write(value) => value.to_string(),
    }
    /// `0B` is `None`.
    SpaceLimit: Size as Option<ByteSize> {
        read(text: String) => match ByteSize::parse(&text).map(ByteSize::bytes) {
            Some(0) => Ok(None),
            _ => size(&text, ByteSize::mebibytes(64)).map(Some),
        },
        write(value) => value.unwrap_or(ByteSize::mebibytes(0)).to_string(),
    }
    TcpAddress: Multiaddr as Multiaddr {
        read(text: String) => AddressUse::Tcp.read(&text),
        write(value) => value.to_string(),
    }
    CollectorAddress: Multiaddr as Multiaddr {
        read(text: String) => AddressUse::Collector.read(&text),
        write(value) => value.to_string(),
    }
    Addresses: Multiaddrs as Vec<Multiaddr> {
        read(list: Vec<String>) => list.iter().map(|text| AddressUse::Any.read(text)).collect(),
        write(value) => texts(value),
    }
    TcpAddresses: Multiaddrs as Vec<Multiaddr> {
        read(list: Vec<String>) => list.iter().map(|text| AddressUse::Tcp.read(text)).collect(),
        write(value) => texts(value),
    }
    PeerAddresses: Multiaddrs as Vec<Multiaddr> {
        read(list: Vec<String>) => list.iter().map(|text| AddressUse::Peers.read(text)).collect(),
        write(value) => texts(value),
    }
    OptionalPeerId: PeerId as Option<PeerId> {
        read(text: String) => peer(&text).map(Some),
        write(value) => value.map(|id| id.to_string()),
    }
    PeerIds: Texts as Vec<PeerId> {
        read(list: Vec<String>) => list.iter().map(|text| peer(text)).collect(),
        write(value) => texts(value),
    }
    /// A `*` anywhere in the list stands for all peers.
    PeersOrStar: Texts as TrustedPeers {
        read(list: Vec<String>) => trusted_peers(&list),
        write(value) => match value {
            TrustedPeers::Everyone => texts(&["*"]),
            TrustedPeers::Only(peers) => texts(peers),
        },
    }
    GatewayUrls: Texts as Vec<GatewayUrl> {
        read(list: Vec<String>) => list.iter().map(|text| text.parse()).collect::<Result<_, BadGatewayUrl>>()
            // A refused URL may hold a password.
            .map_err(|error| wrong("another text (not shown)", error)),
        write(value) => texts(value),
    }
    Disks: Texts as Vec<NodeDisk> {
        read(list: Vec<String>) => list.iter().map(|text| text.parse().map_err(|expected| wrong(quote(text), expected))).collect(),
        write(value) => texts(value),
    }
    BrowserUrl: Label as Option<String> {
        read(text: String) => browser_url(&text).map(Some),
        write(value) => value,
    }
    HostNames: Texts as Vec<String> {
        read(list: Vec<String>) => list.into_iter().map(host_name).collect(),
        write(value) => value,
    }
    CertificateNames: Texts as Vec<String> {
        read(list: Vec<String>) => list.iter()
            .map(|text| certificate_name(text).map_err(|expected| wrong(quote(text), expected)))
            .collect(),
        write(value) => value,
    }
    ImportSettings: Map as BTreeMap<String, String> {
        read(map: BTreeMap<String, String>) => match map.keys().find(|key| !EmbeddedConfig::IMPORT_KEYS.contains(&&***key)) {
            Some(other) => Err(wrong(quote(other), format!("one of {}", EmbeddedConfig::IMPORT_KEYS.join(", ")))),
            None => Ok(map),
        },
        write(value) => value,
    }
    ApiNames: Texts as Vec<String> {
        read(list: Vec<String>) => match list.iter().find(|name| !["restapi", "pinsvcapi", "ipfsproxy"].contains(&&***name)) {
            Some(other) => Err(wrong(quote(other), "\"restapi\", \"pinsvcapi\" or \"ipfsproxy\"")),
            None => Ok(list),
        },
        write(value) => value,
    }
    HttpsUrl: Label as String {
        read(text: String) => match text.starts_with("https://") && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>`".contains(&byte)) && browser_url(&text).is_ok() {
            true => Ok(text),
            false => Err(wrong("another text (not shown)", "a URL that begins with https://, without password or query")),
        },
        write(value) => value,
    }
    DiskMetricName: Label as DiskMetric {
        read(text: String) => match text.as_str() {
            "freespace" => Ok(DiskMetric::FreeSpace),
            "reposize" => Ok(DiskMetric::RepoSize),
            _ => Err(wrong(quote(&text), "\"freespace\" or \"reposize\"")),
        },
        write(value) => match value {
            DiskMetric::FreeSpace => "freespace",
            DiskMetric::RepoSize => "reposize",
        },
    }
    HexSecret: Secret as Option<ClusterSecret> {
        read(text: SecretText) => ClusterSecret::parse_hex(text.expose()).map(Some).map_err(|error| {
            wrong(format!("a text that is not a valid secret ({error})"), "64 hexadecimal digits (32 bytes)")
        }),
        write(value) => value.as_ref().map(|secret| SecretText::new(&secret.expose_hex())),
    }
    PrivateKey: Secret as Option<Identity> {
        read(text: SecretText) => Identity::from_private_key(text.expose()).map(Some)
            .map_err(|error| wrong(error, "the base64 private key of that ID")),
        write(value) => value.as_ref().map(|identity| SecretText::new(&identity.expose_private_key())),
    }
    /// The configured text is kept beside the parsed secret, so that it can be written again.
    AuthSecret: Secret as Option<(SecretText, ApiSecret)> {
        read(text: SecretText) => ApiSecret::parse(text.expose()).map(|secret| Some((text, secret)))
            .map_err(|error| wrong("an invalid value (not shown)", error)),
        write(value) => value.as_ref().map(|(text, _)| text),
    }
    EabKey: Secret as Option<SecretText> {
        read(text: SecretText) => decode_eab_key(&text).map(|_| Some(text))
            .ok_or_else(|| wrong("an invalid value (not shown)", "base64")),
        write(value) => value,
    }
    Passwords: SecretMap as Option<BTreeMap<String, SecretText>> {
        read(value: Value) => passwords(&value).map(Some),
        write(value) => value,
    }
}

/// A whole number that is not below `LEAST`.
#[derive(JsonSchema)]
#[schemars(with = "i64", rename = "AtLeast")]
pub(crate) struct AtLeast<const LEAST: i64>;

impl<const LEAST: i64> AtLeast<LEAST> {
    pub(crate) fn deserialize<'de, T: TryFrom<i64>, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
        at_least(i64::deserialize(from)?, LEAST).map_err(D::Error::custom)
    }

    pub(crate) fn serialize<S: Serializer>(value: &impl Serialize, to: S) -> Result<S::Ok, S::Error> {
        value.serialize(to)
    }
}

fn at_least<T: TryFrom<i64>>(number: i64, least: i64) -> Result<T, String> {
    if number < least {
        return Err(wrong(number, format!("a whole number of at least {least}")));
    }
    T::try_from(number).map_err(|_| wrong(number, "a smaller number"))
}

fn duration(text: &str) -> Result<Duration, String> {
    go_duration::parse(text)
        .map_err(|error| wrong(format!("{} ({error})", quote(text)), Kind::Duration.expected()))
}

fn positive_duration(text: &str) -> Result<Duration, String> {
    Some(duration(text)?).filter(|it| !it.is_zero()).ok_or_else(|| wrong("0s", "a duration above zero"))
}

fn size(text: &str, least: ByteSize) -> Result<ByteSize, String> {
    let size: ByteSize = text.parse().map_err(|expected| wrong(quote(text), expected))?;
    Some(size)
        .filter(|size| *size >= least)
        .ok_or_else(|| wrong(quote(text), format!("a size of at least {least}, such as \"96MiB\"")))
}

fn host_name(text: String) -> Result<String, String> {
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    match text.split('.').all(is_label) {
        true => Ok(text),
        false => Err(wrong(quote(&text), "a host name without scheme and port, such as \"gateway.example\"")),
    }
}

fn peer(text: &str) -> Result<PeerId, String> {
    peer_id(text).ok_or_else(|| wrong(quote(text), Kind::PeerId.expected()))
}

fn browser_url(text: &str) -> Result<String, String> {
    let text = text.trim_end_matches('/');
    let text = text.strip_suffix("/ipfs").unwrap_or(text);
    let is_plain =
        |url: reqwest::Url| matches!(url.scheme(), "http" | "https") && !text.contains(['@', '?', '#']);
    if text.parse().is_ok_and(is_plain) {
        return Ok(text.to_owned());
    }
    Err(wrong("another text (not shown)", "a URL such as https://gateway.example, without password or query"))
}

fn trusted_peers(list: &[String]) -> Result<TrustedPeers, String> {
    let named = list.iter().filter(|text| *text != "*").map(|text| peer(text));
    let peers: Vec<_> = named.collect::<Result<_, _>>().map_err(|error| format!("{error}, or \"*\""))?;
    Ok(if peers.len() < list.len() { TrustedPeers::Everyone } else { TrustedPeers::Only(peers) })
}

fn passwords(value: &Value) -> Result<BTreeMap<String, SecretText>, String> {
    let (users, least) = match value.as_str() {
        // A text is the content of `basic_auth_credentials_file`.
        Some(text) => (secret_file::passwords(text)?, "at least one line of user:password"),
        None => (
            BTreeMap::deserialize(value).unwrap_or_default(),
            "at least one user with a password, or leave the key out",
        ),
    };
    if users.is_empty() { Err(wrong("no user", least)) } else { Ok(users) }
}

fn texts(items: &[impl ToString]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}

/// Which peers may change the pinset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrustedPeers {
    /// All peers (`*`).
    Everyone,
    /// Only this peer and the listed peers.
    Only(Vec<PeerId>),
}

/// Authorities write the key for external account binding in either alphabet, with or without padding.
pub(crate) fn decode_eab_key(text: &SecretText) -> Option<cluster_core::naming::Secret> {
    let text = text.expose().trim().trim_end_matches('=').replace('+', "-").replace('/', "_");
    data_encoding::BASE64URL_NOPAD.decode(text.as_bytes()).ok().map(cluster_core::naming::Secret)
}
