//! Why the node does not answer a call. Where programs look for Kubo's words, the text has them.

use crate::error::ProxyError;
use cluster_core::{
    PeerId,
    ports::{add_api::AddInputError, cluster_api::ApiError, content::SourceError, ipfs_connector::IpfsError},
};
use cluster_gateway::error::GatewayError;
use cluster_ipns::{NameError, key_file::KeyError};
use cluster_unixfs::{LongCid, OptionsError, car::CarError, read::ReadError, value::ValueError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error("this peer has an embedded IPFS node, whose proxy does not support `{0}`")]
    LeftOut(String),
    #[error(
        "the embedded IPFS node of this peer is not on the public network: set ipfs_connector.embedded.public"
    )]
    NotPublic,
    #[error("invalid {what}: {found:?}")]
    Invalid { what: &'static str, found: String },
    /// Options or arguments do not fit the call.
    #[error("{0}")]
    Usage(&'static str),
    #[error("invalid path {path:?}: {why}")]
    Path { path: String, why: &'static str },
    #[error("block was not found locally (offline): ipld: could not find {0}")]
    NotFound(Box<LongCid>),
    #[error("block {0} not found locally, cannot provide")]
    NotHere(Box<LongCid>),
    #[error("failed to get config value: \"{0} not found\"")]
    NoSetting(String),
    #[error("key not found: {0:?}")]
    NoKey(String),
    #[error("peer ID represented as CIDv1 require libp2p-key multicodec: retry with /ipns/{0}")]
    KeyCodec(Box<LongCid>),
    #[error("MFS destination is a file: only one entry can be copied to {0:?}")]
    OneDestination(String),
    #[error("to-files: MFS destination {0:?} is not a directory")]
    NoDestination(String),
    #[error("this dag node is a directory")]
    Folder,
    #[error("unknown multicodec: {0:?}")]
    Codec(String),
    #[error(
        "produced block is over 2MiB, which other IPFS nodes do not fetch: pass --allow-big-block to store it anyway"
    )]
    BigBlock,
    #[error("too large for one call: more than {limit} {what}")]
    Limit { limit: usize, what: &'static str },
    #[error("connect {0} failure: {1}")]
    Connect(Box<PeerId>, SourceError),
    #[error("{0}")]
    Announce(SourceError),
    #[error("offset was past end of file ({offset} > {size})")]
    PastEnd { offset: u64, size: u64 },
    #[error("{0}: {1}")]
    During(String, Box<CallError>),
    #[error(transparent)]
    Files(Box<cluster_mfs::FilesError>),
    #[error("context deadline exceeded")]
    Late,
    #[error(
        "path '{0}' is not pinned by itself, and the search in the recursive pins has run out of time: give a longer --timeout"
    )]
    SearchCutShort(String),
    #[error("the call was cancelled")]
    Cancelled,
    #[error("import failed: {0}")]
    Car(#[from] CarError),
    #[error(transparent)]
    Content(Box<GatewayError>),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("could not resolve name: {0}")]
    Name(#[from] NameError),
    #[error(transparent)]
    Value(#[from] ValueError),
    #[error(transparent)]
    Hash(#[from] OptionsError),
    #[error(transparent)]
    Upload(#[from] AddInputError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Naming(#[from] NamingError),
    /// Keeps its own status.
    #[error(transparent)]
    Proxy(Box<ProxyError>),
}

/// Why a call about names or keys fails, in the words that programs know from Kubo.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NamingError {
    #[error("cannot {0} key with name 'self'")]
    OwnKey(&'static str),
    #[error("key with name '{0}' already exists")]
    Exists(String),
    #[error("no key named {0} was found")]
    Unknown(String),
    #[error("invalid key name {name:?}: {why}")]
    Label { name: String, why: String },
    #[error("unrecognized {0}: {1}")]
    Unrecognized(&'static str, String),
    #[error("{option} must be a duration from {least} to {most}")]
    Duration { option: &'static str, least: String, most: String },
    #[error("ttl ({0}) must not be greater than lifetime ({1})")]
    LongTtl(String, String),
    #[error(transparent)]
    Key(#[from] KeyError),
}

impl CallError {
    pub(super) fn left_out(command: &str, option: &str) -> Self {
        Self::LeftOut(format!("{} --{option}", command.replace('/', " ")))
    }

    pub(super) fn invalid(what: &'static str, found: &str) -> Self {
        Self::Invalid { what, found: found.to_owned() }
    }

    pub(super) fn check_limit(count: usize, limit: usize, what: &'static str) -> Result<(), Self> {
        if count > limit { Err(Self::Limit { limit, what }) } else { Ok(()) }
    }
}

impl From<GatewayError> for CallError {
    fn from(error: GatewayError) -> Self {
        match error {
            GatewayError::NotHeld(cid) => Self::NotFound(cid),
            GatewayError::Store(error) => error.into(),
            other => Self::Content(other.into()),
        }
    }
}

impl From<IpfsError> for CallError {
    fn from(error: IpfsError) -> Self {
        ApiError::from(error).into()
    }
}

impl From<ApiError> for CallError {
    fn from(error: ApiError) -> Self {
        ProxyError::Api(error).into()
    }
}

impl From<ProxyError> for CallError {
    fn from(error: ProxyError) -> Self {
        Self::Proxy(error.into())
    }
}

impl From<CallError> for ProxyError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Proxy(error) => *error,
            other => Self::Node(other.to_string()),
        }
    }
}
