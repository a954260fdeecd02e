//! `<name> info`: gathers the details that do not require contacting the follower (reference/cluster-follow.md#info).

use super::{FollowError, Follower};
use crate::daemon;
use cluster_config::{ConfigError, Environment, Lookup, SourceError, SourceUrl, Sourced};
use cluster_core::ports::IpfsConnector;
use cluster_kubo::Kubo;
use std::{path::PathBuf, time::Duration};

/// How long the IPFS daemon may take to answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// The state of a follower's configuration source and IPFS daemon.
#[derive(Debug)]
pub struct Info {
    /// Where the follower's configuration comes from, and whether it can be fetched.
    pub source: SourceState,
    /// Whether the follower's IPFS daemon is reachable; `None` for an embedded node, which runs when the follower does.
    pub ipfs_online: Option<bool>,
}

/// Where the configuration of a follower comes from, and whether it can be fetched.
#[derive(Debug)]
pub enum SourceState {
    /// The configuration was fetched successfully from this URL.
    Available(SourceUrl),
    /// Fetching the configuration failed.
    Failed {
        /// The URL.
        url: SourceUrl,
        /// Why the fetch failed.
        reason: String,
        /// Whether a cached copy of the configuration exists for the follower to fall back on at startup.
        has_copy: bool,
    },
    /// The whole configuration is in this file, so no URL is needed.
    Local(PathBuf),
}

/// Checks whether the URL of a follower's configuration can be reached, and whether its IPFS daemon answers.
///
/// # Errors
/// The follower is not initialised, or its configuration has mistakes.
pub fn info(follower: &Follower, environment: &Environment) -> Result<Info, FollowError> {
    follower.check_initialized()?;
    let loaded = follower.load(environment, Lookup::UrlFirst);
    let (source, config) = match loaded {
        Ok(config) => match config.sourced.clone() {
            None => (SourceState::Local(follower.base().join(config.format.file_name())), config),
            Some(Sourced { url, unavailable: None }) => (SourceState::Available(url), config),
            Some(Sourced { url, unavailable: Some(reason) }) => {
                let state = SourceState::Failed { url, reason, has_copy: true };
                (state, follower.defaults(environment)?)
            }
        },
        Err(FollowError::Config {
            source: ConfigError::Source(SourceError::Fetch { url, why, .. }), ..
        }) => {
            let state = SourceState::Failed { url: *url, reason: why.to_string(), has_copy: false };
            (state, follower.defaults(environment)?)
        }
        Err(error) => return Err(error),
    };
    if follower.has_node() {
        return Ok(Info { source, ipfs_online: None });
    }
    let ipfs = Kubo::new(cluster_admin::content::kubo_config(&config))?;
    let runtime = daemon::runtime().map_err(FollowError::Runtime)?;
    let id = async { tokio::time::timeout(ANSWER_LIMIT, ipfs.id()).await };
    let ipfs_online = Some(matches!(runtime.block_on(id), Ok(Ok(_))));
    Ok(Info { source, ipfs_online })
}
