//! Parses the query parameters of an upload (reference/rest-api.md#adding-content).

use super::pieces::KeptAttributes;
use crate::{
    pin_options::{self, error::PinOptionsError},
    query::Query,
};
use cluster_core::{
    Cid, UnixMillis,
    ports::add_api::{AddFormat, AddRequest, ImportChoices, ShardingChoices},
};
use http::StatusCode;

/// The default size limit in bytes for content inlined into a CID.
const INLINE_LIMIT: usize = 32;

/// The options of an upload.
#[derive(Debug, Clone)]
pub struct AddQuery {
    /// What the peer is asked to do.
    pub request: AddRequest,
    /// Which file attributes to store.
    pub kept: KeptAttributes,
    /// Whether to stream the results during the upload, rather than return one array at the end.
    pub is_streamed: bool,
}

/// Why the options of an upload are refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum AddQueryError {
    #[error(transparent)]
    Pin(#[from] PinOptionsError),
    #[error("parameter {name} invalid")]
    Parameter { name: &'static str },
    #[error("{name} parameter is invalid")]
    Choice { name: &'static str },
    #[error("cannot wrap a CAR file upload")]
    WrappedCar,
    #[error(
        "nocopy=true is not supported: content added through the cluster is always copied to the IPFS daemons. \
         Remove the nocopy option"
    )]
    NoCopy,
}

impl AddQueryError {
    /// Returns the HTTP status for this error.
    pub fn status(&self) -> StatusCode {
        match self {
            Self::NoCopy => StatusCode::NOT_IMPLEMENTED,
            _ => StatusCode::BAD_REQUEST,
        }
    }
}

impl AddQuery {
    /// Parses a query. Unknown parameters are ignored.
    pub fn parse(query: &Query<'_>, now: UnixMillis) -> Result<Self, AddQueryError> {
        let (pin, expires_in) = pin_options::pin(Cid::default(), query, now)?;
        let mut pin = pin.options;
        let switch = |name| switch(query, name);
        let is_sharded = switch("shard")? == Some(true);
        // A whole pin ignores `pin-update`, as in Go IPFS Cluster.
        let beside = pin.pin_update.take().filter(|_| is_sharded);
        let is_trickle = match query.get("layout") {
            None | Some("balanced") => switch("trickle")?.unwrap_or(false),
            Some("trickle") => true,
            Some(_) => return Err(AddQueryError::Choice { name: "layout" }),
        };
        let format = match query.get("format") {
            None | Some("unixfs") => AddFormat::Files,
            Some("car") => AddFormat::Car,
            Some(_) => return Err(AddQueryError::Choice { name: "format" }),
        };
        let wrap = switch("wrap-with-directory")?.unwrap_or(false);
        if wrap && format == AddFormat::Car {
            return Err(AddQueryError::WrappedCar);
        }
        if switch("nocopy")? == Some(true) {
            return Err(AddQueryError::NoCopy);
        }
        // Clients use these parameters to choose which files to send. They have no effect here, but must be valid.
        switch("recursive")?;
        switch("hidden")?;
        let inline_limit = number(query, "inline-limit")?.unwrap_or(INLINE_LIMIT);
        let text = |name| query.get(name).map(str::to_owned);
        let mut import = ImportChoices::default();
        import.cid_version = number(query, "cid-version")?;
        import.hash = text("hash");
        import.raw_leaves = switch("raw-leaves")?;
        import.chunker = text("chunker");
        import.trickle = is_trickle;
        import.max_file_links = number(query, "max-file-links")?;
        import.max_directory_links = number(query, "max-directory-links")?;
        import.max_hamt_fanout = number(query, "max-hamt-fanout")?;
        import.inline = switch("inline")?.unwrap_or(false).then_some(inline_limit);
        import.profile = text("profile");
        let no_pin = switch("no-pin")?.unwrap_or(false) || switch("pin")? == Some(false);
        let is_local = switch("local")?.unwrap_or(false);
        let progress = switch("progress")?.unwrap_or(false);
        let only_hash = switch("only-hash")?.unwrap_or(false);
        let folder_sharding = ShardingChoices::default();
        Ok(Self {
            request: AddRequest {
                import,
                folder_sharding,
                format,
                pin,
                expires_in,
                is_local,
                no_pin,
                only_hash,
                wrap,
                progress,
                keeps_pin: switch("keep-pin")?.unwrap_or(false),
                default_name: text("default-name").unwrap_or_default(),
                is_sharded,
                beside,
                incremental: number(query, "upload")?,
                ..AddRequest::default()
            },
            kept: KeptAttributes {
                mode: switch("preserve-mode")?.unwrap_or(false),
                mtime: switch("preserve-mtime")?.unwrap_or(false),
            },
            is_streamed: switch("stream-channels")?.unwrap_or(true),
        })
    }
}

/// Reads a parameter that is true or false.
///
/// # Errors
/// If it is neither.
pub fn switch(query: &Query<'_>, name: &'static str) -> Result<Option<bool>, AddQueryError> {
    match query.switch(name) {
        None => Ok(None),
        Some("1" | "t" | "T" | "true" | "True" | "TRUE") => Ok(Some(true)),
        Some("0" | "f" | "F" | "false" | "False" | "FALSE") => Ok(Some(false)),
        Some(_) => Err(AddQueryError::Parameter { name }),
    }
}

fn number<T: std::str::FromStr>(query: &Query<'_>, name: &'static str) -> Result<Option<T>, AddQueryError> {
    let text = query.get(name);
    text.map(|text| text.parse().map_err(|_| AddQueryError::Parameter { name })).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(query: &str) -> Result<AddQuery, AddQueryError> {
        AddQuery::parse(&Query::parse(Some(query)), UnixMillis(1_700_000_000_000))
    }

    #[test]
    fn every_parameter_is_read() {
        let got = parse(
            "name=a&replication=2&expire-in=1h&layout=trickle&chunker=rabin&hash=blake3&format=unixfs&local=T&recursive=true&hidden=1\
             &wrap-with-directory=true&shard=false&progress=True&cid-version=1&raw-leaves=f&stream-channels=false&nocopy=0&no-pin=true\
             &inline=true&inline-limit=64&profile=unixfs-v1-2025&max-file-links=9&max-directory-links=8&max-hamt-fanout=16\
             &preserve-mode=true&preserve-mtime=t&pin-update=bafkqaaa&unknown=x",
        )
        .unwrap();
        assert!(!got.is_streamed);
        assert_eq!(got.kept, KeptAttributes { mode: true, mtime: true });
        let AddRequest { import, format, pin, expires_in, is_local, no_pin, wrap, progress, .. } =
            got.request;
        let mut expected = ImportChoices::default();
        expected.cid_version = Some(1);
        expected.hash = Some("blake3".to_owned());
        expected.raw_leaves = Some(false);
        expected.chunker = Some("rabin".to_owned());
        expected.trickle = true;
        expected.max_file_links = Some(9);
        expected.max_directory_links = Some(8);
        expected.max_hamt_fanout = Some(16);
        expected.inline = Some(64);
        expected.profile = Some("unixfs-v1-2025".to_owned());
        assert_eq!((import, format), (expected, AddFormat::Files));
        assert_eq!((pin.name.as_str(), pin.replication.min, pin.pin_update), ("a", 2, None));
        assert_eq!(expires_in, Some(std::time::Duration::from_secs(3600)));
        assert!(is_local && no_pin && wrap && progress);

        let plain = parse("").unwrap();
        assert_eq!((plain.is_streamed, plain.kept), (true, KeptAttributes::default()));
        assert_eq!((plain.request.import, plain.request.no_pin), (ImportChoices::default(), false));
        assert!(parse("pin=false").unwrap().request.no_pin);
        assert!(!parse("pin=true").unwrap().request.no_pin);
        assert_eq!(parse("inline=true").unwrap().request.import.inline, Some(32));
        assert_eq!(parse("inline-limit=9").unwrap().request.import.inline, None);
        assert_eq!(parse("format=car").unwrap().request.format, AddFormat::Car);
        let sharded = parse("shard=true&pin-update=bafkqaaa").unwrap().request;
        assert!(sharded.is_sharded && sharded.beside.is_some() && sharded.pin.pin_update.is_none());
        assert!(parse("trickle=true").unwrap().request.import.trickle);
        let bare = parse("wrap-with-directory&raw-leaves&only-hash&trickle=").unwrap().request;
        assert_eq!(
            (bare.wrap, bare.import.raw_leaves, bare.only_hash, bare.import.trickle),
            (true, Some(true), true, false)
        );
    }

    #[test]
    fn errors_have_the_texts_of_the_go_suite() {
        for (query, status, text) in [
            ("layout=x", 400, "layout parameter is invalid"),
            ("format=x", 400, "format parameter is invalid"),
            ("local=yes", 400, "parameter local invalid"),
            ("hidden=yes", 400, "parameter hidden invalid"),
            ("cid-version=x", 400, "parameter cid-version invalid"),
            ("replication-min=x", 400, "parameter replication-min invalid"),
            ("format=car&wrap-with-directory=true", 400, "cannot wrap a CAR file upload"),
            ("shard=yes", 400, "parameter shard invalid"),
            ("nocopy=true", 501, "nocopy=true is not supported: "),
        ] {
            let error = parse(query).unwrap_err();
            assert!(error.to_string().starts_with(text), "{query}: {error}");
            assert_eq!(error.status().as_u16(), status, "{query}");
        }
    }
}
