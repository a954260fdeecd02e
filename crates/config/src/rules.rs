//! Rules that the type of a key cannot express, such as one value having to be less than another.

mod https;

use crate::{consensus::RaftConfig, document::Document, http_api::HttpApiConfig, sections::Config};
use cluster_core::go_duration::print;
use std::{path::PathBuf, time::Duration};

/// Minimum `heartbeat_timeout`. Below this, scheduling delays on a busy machine would cause missed heartbeats.
const LEAST_HEARTBEAT: Duration = Duration::from_millis(5);

/// Upper limit of `max_append_entries`.
const MOST_ENTRIES: u64 = 1024;

impl Document {
    /// Records a mistake for each rule that `config` breaks.
    pub(crate) fn check_rules(&mut self, config: &Config) {
        let cluster = &config.cluster;
        if cluster.listen_multiaddress.is_empty() {
            let expected = "at least one: cluster.listen_multiaddress is undefined";
            self.reject("cluster.listen_multiaddress", "no address", expected);
        }
        let factors = cluster.replication();
        if let Err(rule) = factors.policy() {
            let found = format!("{} with replication_factor_max {}", factors.min, factors.max);
            self.reject(
                "cluster.replication_factor_min",
                found,
                format!("-1 for both, or 1 ≤ min ≤ max: {rule}"),
            );
        }
        if cluster.pin_only_on_trusted_peers && cluster.pin_only_on_untrusted_peers {
            let expected = "at most one of pin_only_on_trusted_peers and pin_only_on_untrusted_peers";
            self.reject("cluster.pin_only_on_trusted_peers", "true for both", expected);
        }
        let low = cluster.connection_manager.low_water;
        let high = cluster.connection_manager.high_water;
        if low > high {
            let found = format!("{low} with high_water {high}");
            self.reject("cluster.connection_manager.low_water", found, "low_water at or below high_water");
        }
        let gossip = cluster.pubsub.history_gossip;
        let length = cluster.pubsub.history_length;
        if gossip > length {
            let found = format!("{gossip} with history_length {length}");
            self.reject("cluster.pubsub.history_gossip", found, "history_gossip at or below history_length");
        }
        config.consensus.raft().inspect(|raft| self.check_raft(raft));
        config.restapi.as_ref().inspect(|api| self.check_api("api.restapi", api));
        config.pinsvcapi.as_ref().inspect(|api| self.check_api("api.pinsvcapi", api));
        if let Some(https) = &config.https {
            self.check_certificate_files("api.https", [&https.ssl_cert_file, &https.ssl_key_file]);
            self.check_https(config, https);
        }
        if config.allocator.allocate_by.is_empty() {
            let expected = "at least one metric such as \"freespace\"";
            self.reject("allocator.balanced.allocate_by", "an empty list", expected);
        }
        let share = config.tracing.sampling_prob;
        if !(0.0..=1.0).contains(&share) {
            self.reject("observations.tracing.sampling_prob", share, "a number between 0 and 1");
        }
    }

    fn check_raft(&mut self, raft: &RaftConfig) {
        if raft.heartbeat_timeout < LEAST_HEARTBEAT {
            let expected = "a duration of at least \"5ms\"";
            self.reject("consensus.raft.heartbeat_timeout", print(raft.heartbeat_timeout), expected);
        }
        if raft.election_timeout < raft.heartbeat_timeout {
            let expected = "a duration that is not below heartbeat_timeout";
            self.reject("consensus.raft.election_timeout", print(raft.election_timeout), expected);
        }
        if raft.max_append_entries > MOST_ENTRIES {
            let expected = format!("a whole number from 1 to {MOST_ENTRIES}");
            self.reject("consensus.raft.max_append_entries", raft.max_append_entries, expected);
        }
    }

    fn check_certificate_files(&mut self, section: &str, files: [&Option<PathBuf>; 2]) {
        let (name, found) = match files {
            [Some(_), None] => ("ssl_cert_file", "a certificate without ssl_key_file"),
            [None, Some(_)] => ("ssl_key_file", "a key without ssl_cert_file"),
            _ => return,
        };
        let expected = if section == "api.https" { "both, or none" } else { "both, or none for plain HTTP" };
        self.reject(&format!("{section}.{name}"), found, expected);
    }

    fn check_api(&mut self, section: &str, api: &HttpApiConfig) {
        self.check_certificate_files(section, [&api.ssl_cert_file, &api.ssl_key_file]);
        // A private key that was refused is not reported again as missing.
        let is_refused = self.has_mistake_in(&format!("{section}.private_key"));
        let mut reject =
            |name, found: &str, expected| self.reject(&format!("{section}.{name}"), found, expected);
        if let Some(key) = &api.private_key {
            if let Some(Err(error)) = api.id.map(|id| key.clone().matching(id)) {
                reject("private_key", &error.to_string(), "the base64 private key of that ID");
            }
        } else if !is_refused {
            if api.id.is_some() {
                reject("id", "an ID without private_key", "both, or none");
            }
            if !api.libp2p_listen_multiaddress.is_empty() {
                reject(
                    "libp2p_listen_multiaddress",
                    "addresses without id and private_key",
                    "all three, or none",
                );
            }
        }
    }
}
