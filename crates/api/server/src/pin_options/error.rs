//! Errors from parsing pin options. The messages match Go IPFS Cluster's
//! (reference/rest-api.md#pin-options-in-the-query).

/// Why the options of a pin are refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum PinOptionsError {
    #[error("parameter {name} invalid")]
    Factor { name: &'static str },
    #[error("parameter shard_size is invalid")]
    ShardSize,
    #[error("expire-at cannot be parsed: {0}")]
    ExpireAt(#[from] cluster_api_types::TimestampError),
    #[error("expire-in cannot be parsed: invalid duration \"{text}\": {source}")]
    ExpireIn { text: String, source: cluster_core::go_duration::DurationError },
    /// `expire-in` is below one second.
    #[error("expire-in duration too short")]
    TooShort,
    #[error("error decoding update option parameter: {0}")]
    PinUpdate(cluster_core::NotACid),
    #[error("error decoding multiaddress: {0}")]
    Origin(multiaddr::Error),
    #[error("multiaddress does not contain peer ID: {text}")]
    OriginWithoutPeer { text: String },
}
