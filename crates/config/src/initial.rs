//! Builds configurations from the defaults and the environment, without reading a file.

use crate::{
    consensus::ConsensusKind, document::Document, embedded::IpfsKind, environment::Environment,
    error::ConfigError, https::DOMAINS_VARIABLE, mistake::Mistake, sections::Config,
};
use cluster_datastore::EngineKind;
use std::path::Path;

impl Config {
    /// Builds the configuration that a follower uses before it has fetched its cluster's: the defaults, overridden by
    /// environment variables.
    ///
    /// # Errors
    /// Environment variables have mistakes, which are reported together.
    pub fn initial_follower(
        base: &Path,
        socket: &str,
        environment: &Environment,
    ) -> Result<Self, ConfigError> {
        let mut document = Document::without_file(EngineKind::Fjall, ConsensusKind::Crdt);
        Self::become_follower(&mut document, base, socket)?;
        document.overlay(environment);
        let fixed_links = environment.text("IPFS_NS_MAP").unwrap_or_default().to_owned();
        Ok(Self { fixed_links, ..document.check(base).map_err(of_environment)? })
    }

    /// Builds the configuration that `init` starts from. It has default settings, trusts every peer and has no secret,
    /// unless environment variables override these (reference/cluster-service.md#init).
    ///
    /// # Errors
    /// Environment variables have mistakes, which are reported together.
    pub fn initial(base: &Path, environment: &Environment) -> Result<Self, ConfigError> {
        Self::initial_on(EngineKind::Fjall, ConsensusKind::Crdt, base, environment)
    }

    /// As [`Config::initial`], with the given engine and consensus.
    ///
    /// # Errors
    /// As [`Config::initial`].
    pub fn initial_on(
        engine: EngineKind,
        consensus: ConsensusKind,
        base: &Path,
        environment: &Environment,
    ) -> Result<Self, ConfigError> {
        Self::initial_with(engine, consensus, IpfsKind::Kubo, base, environment)
    }

    /// As [`Config::initial_on`]. A peer with an embedded node also gets a gateway, and so does one with domains for HTTPS.
    pub fn initial_with(
        engine: EngineKind,
        consensus: ConsensusKind,
        ipfs: IpfsKind,
        base: &Path,
        environment: &Environment,
    ) -> Result<Self, ConfigError> {
        let mut document = Document::without_file(engine, consensus);
        if ipfs == IpfsKind::Embedded {
            document.add_node();
        }
        if environment.non_empty(DOMAINS_VARIABLE).is_some() {
            document.add_https();
        }
        document.trust_everyone();
        document.overlay(environment);
        document.check(base).map_err(of_environment)
    }
}

fn of_environment(mistakes: Vec<Mistake>) -> ConfigError {
    ConfigError::Mistakes { place: "the environment".to_owned(), mistakes }
}
