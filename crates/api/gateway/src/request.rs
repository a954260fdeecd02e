//! Reads what a request asks for: the form of the response.

use crate::{
    address::{Address, Root},
    error::GatewayError,
    headers::RECORD_TYPE,
};
use cluster_unixfs::{
    Mtime,
    cid_format::{CBOR, DAG_CBOR, DAG_JSON, JSON},
};
use http::{HeaderName, header, request::Parts};
use std::{collections::HashMap, ops::Range};

pub(crate) const RAW_TYPE: &str = "application/vnd.ipld.raw";
pub(crate) const CAR_TYPE: &str = "application/vnd.ipld.car";
pub(crate) const TAR_TYPE: &str = "application/x-tar";

/// The codecs whose blocks are documents: the code, the name in `format=`, and the media type.
pub(crate) const DOCUMENTS: [(u64, &str, &str); 4] = [
    (DAG_JSON, "dag-json", "application/vnd.ipld.dag-json"),
    (DAG_CBOR, "dag-cbor", "application/vnd.ipld.dag-cbor"),
    (JSON, "json", "application/json"),
    (CBOR, "cbor", "application/cbor"),
];

#[derive(Clone)]
pub(crate) struct GatewayRequest<'a> {
    pub(crate) head: &'a Parts,
    pub(crate) address: Address,
    pub(crate) format: Format,
    /// The name of the format, if it was chosen by the header `Accept` rather than in the query.
    pub(crate) negotiated: Option<&'static str>,
    pub(crate) file_name: Option<String>,
    pub(crate) is_download: bool,
    /// Whether only this peer's own blocks may be used.
    pub(crate) only_if_cached: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    /// What a browser expects: a file, a folder's page, or a document as it is.
    Unspecified,
    Raw,
    Car(CarOptions),
    Tar,
    /// The IPNS record of a key.
    Record,
    /// A document in this codec.
    Document(u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CarOptions {
    pub(crate) scope: Scope,
    /// The first and the last byte of a file that are wanted. Negative numbers count from the end.
    pub(crate) bytes: (i64, i64),
    /// Whether a block is sent each time that it occurs.
    pub(crate) repeats: bool,
}

/// How much of the DAG at the end of the path a CAR has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    Block,
    /// The blocks needed to read the file, or to list the folder.
    Entity,
    All,
}

type Query = HashMap<String, String>;

impl<'a> GatewayRequest<'a> {
    pub(crate) fn read(head: &'a Parts, address: Address) -> Result<Self, GatewayError> {
        let pairs = form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes());
        // Pages add parameters that are meant for other servers, such as `format=webp` for one that converts images.
        let is_ours = |(key, value): &(String, String)| {
            !value.is_empty() && (key != "format" || formats().any(|(name, _)| name == value))
        };
        let mut query: Query = pairs.into_owned().filter(is_ours).collect();
        let accept = text(head, header::ACCEPT);
        let negotiated = accepted(accept).filter(|_| !query.contains_key("format"));
        let format = match query.get("format").map(String::as_str).or(negotiated) {
            None => Format::Unspecified,
            Some("raw") => Format::Raw,
            Some("car") => Format::Car(CarOptions::read(&query, accept)?),
            Some("tar") => Format::Tar,
            Some("ipns-record") => Format::Record,
            Some(other) => {
                let document = DOCUMENTS.iter().find(|(_, name, _)| *name == other);
                Format::Document(document.ok_or_else(|| invalid("format", other))?.0)
            }
        };
        let is_download = query.get("download").is_some_and(|value| value == "true");
        let only_if_cached = text(head, header::CACHE_CONTROL).contains("only-if-cached");
        Ok(Self {
            head,
            address,
            format,
            negotiated,
            file_name: query.remove("filename"),
            is_download,
            only_if_cached,
        })
    }

    pub(crate) fn header(&self, name: HeaderName) -> &str {
        text(self.head, name)
    }

    /// Returns whether `go get` asks. It gets the page of a folder without a redirect.
    pub(crate) fn is_go_get(&self) -> bool {
        self.head.uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "go-get=1"))
    }

    /// Returns the date of content that has none of its own. What a name stands for may have changed just now.
    pub(crate) fn date_of_name(&self) -> Option<Mtime> {
        let seconds = cluster_runtime::now().seconds().0.cast_signed();
        matches!(self.address.root, Root::Name(_)).then_some(Mtime { seconds, nanos: 0 })
    }

    /// If the header `Accept` chose the format, returns a URL that gives the same response without that header.
    pub(crate) fn url_with_format(&self) -> Option<String> {
        let format = self.negotiated?;
        let uri = &self.head.uri;
        let given = uri.query().unwrap_or_default();
        let mut query = form_urlencoded::Serializer::for_suffix(given.to_owned(), 0);
        for name in ["dups", "order", "version"] {
            let key = format!("car-{name}");
            let value = car_parameter(self.header(header::ACCEPT), name);
            query.extend_pairs(
                value.filter(|_| format == "car" && !given.contains(&key)).map(|value| (key, value)),
            );
        }
        Some(format!("{}?{}", uri.path(), query.append_pair("format", format).finish()))
    }
}

pub(crate) fn text(head: &Parts, name: HeaderName) -> &str {
    head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Returns the name and media type of each format that a request can ask for.
fn formats() -> impl Iterator<Item = (&'static str, &'static str)> {
    let documents = DOCUMENTS.into_iter().map(|(_, name, media_type)| (name, media_type));
    documents.chain([("raw", RAW_TYPE), ("car", CAR_TYPE), ("tar", TAR_TYPE), ("ipns-record", RECORD_TYPE)])
}

/// Returns the name of the first format that `accept` lists.
fn accepted(accept: &str) -> Option<&'static str> {
    let mut listed = accept.split(',').filter_map(|entry| entry.split(';').next()).map(str::trim);
    listed.find_map(|listed| formats().find(|(_, media_type)| *media_type == listed).map(|(name, _)| name))
}

/// Returns a parameter that `accept` has for CAR files.
fn car_parameter<'a>(accept: &'a str, name: &str) -> Option<&'a str> {
    let entry = accept.split(',').find(|entry| entry.trim().starts_with(CAR_TYPE))?;
    entry.split(';').find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='))
}

pub(crate) fn invalid(what: &'static str, found: &str) -> GatewayError {
    GatewayError::Invalid { what, found: found.to_owned() }
}

impl CarOptions {
    fn read(query: &Query, accept: &str) -> Result<Self, GatewayError> {
        let option = |name: &str| {
            query.get(&format!("car-{name}")).map(String::as_str).or(car_parameter(accept, name))
        };
        for (name, what, allowed) in [
            ("version", "CAR version", &["1"][..]),
            ("order", "CAR order", &["dfs", "unk"]),
            ("dups", "value of dups", &["y", "n"]),
        ] {
            if let Some(found) = option(name).filter(|found| !allowed.contains(found)) {
                return Err(invalid(what, found));
            }
        }
        let bytes = query
            .get("entity-bytes")
            .map(|text| byte_range(text).ok_or_else(|| invalid("entity-bytes", text)))
            .transpose()?;
        let scope = match query.get("dag-scope").map(String::as_str) {
            Some("block") => Scope::Block,
            Some("entity") => Scope::Entity,
            None if bytes.is_some() => Scope::Entity,
            None | Some("all") => Scope::All,
            Some(other) => return Err(invalid("dag-scope", other)),
        };
        Ok(Self { scope, bytes: bytes.unwrap_or((0, -1)), repeats: option("dups") == Some("y") })
    }

    /// Returns the wanted part of a file of `size` bytes.
    pub(crate) fn bytes_of(&self, size: u64) -> Range<u64> {
        let place = |at: i64| if at < 0 { size.saturating_sub(at.unsigned_abs()) } else { at.unsigned_abs() };
        place(self.bytes.0)..place(self.bytes.1).saturating_add(1)
    }
}

fn byte_range(text: &str) -> Option<(i64, i64)> {
    let (first, last) = text.split_once(':')?;
    let first: i64 = first.parse().ok()?;
    let last: i64 = if last == "*" { i64::MAX } else { last.parse().ok()? };
    (first <= last || (first >= 0 && last < 0)).then_some((first, last))
}
