//! `doctor`: looks for common mistakes, whether the peer runs or not, and changes nothing
//! (reference/cluster-service.md#doctor).

mod certificates;
mod content;
mod machine;
mod peers;
mod routes;
mod start;
mod strangers;
mod trust;

use crate::daemon::HttpsSettings;
use cluster_config::{Config, Environment, ExecutionLock, Identity, OpenApiError};
use rustix::process::Pid;
use serde::Serialize;
use std::{fmt::Display, fs, io, path::Path};

/// Something that is wrong.
#[derive(Debug, Serialize)]
struct Finding {
    /// The kind of mistake, for scripts.
    check: &'static str,
    cause: String,
    remedy: String,
}

/// What `doctor` has found.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    running: bool,
    peers_reached: usize,
    /// Only for a running peer with a public node.
    #[serde(skip_serializing_if = "Option::is_none")]
    strangers: Option<strangers::Strangers>,
    /// Whom the peer trusts, and why.
    trust: Vec<trust::TrustEntry>,
    problems: Vec<Finding>,
    /// What works, but could be better.
    notes: Vec<String>,
}

impl Report {
    /// Examines the peer whose folder is `base`.
    ///
    /// # Errors
    /// When no threads can be started.
    pub fn of(base: &Path, environment: &Environment) -> io::Result<Self> {
        let holder = ExecutionLock::holder(base);
        // A lock file that cannot be read may be one that a crash of another user's peer has left.
        let is_unreadable =
            holder.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied);
        let mut report = Self { running: !matches!(holder, Ok(None)) && !is_unreadable, ..Self::default() };
        let process = holder.ok().flatten();
        // A running peer may have got its secret and more from variables that this shell lacks.
        let variables = read_of(process, "environ");
        let variables = variables.split('\0').filter_map(|pair| pair.split_once('='));
        let variables = variables.filter(|(name, _)| name.starts_with("CLUSTER_") || *name == "IPFS_NS_MAP");
        let environment = &environment.clone().or(variables);
        let config = Config::load(base, environment).map_err(|error| {
            report.found("configuration", error, "correct it, or run `cluster-service init`")
        });
        let Ok(mut config) = config else { return Ok(report) };
        let remedy =
            "restore identity.json from a backup, or delete it and run `cluster-service state new-identity`";
        let identity =
            Identity::load(base, environment).map_err(|error| report.found("identity", error, remedy));
        report.check_settings(&config);
        cluster_admin::use_substitutes(base, &mut config);
        let runtime = crate::daemon::runtime()?;
        if !runtime.block_on(report.check_disks(base, &config, environment)) {
            return Ok(report);
        }
        if let Some(missing) = cluster_admin::missing_mounts(base, &config).pop() {
            report.found("disk-failed", missing, "a start waits for the disk");
            return Ok(report);
        }
        report.check_machine(base, &config, process);
        HttpsSettings::of(&config, base).inspect(|https| report.check_certificates(https));
        runtime.block_on(async {
            if let Ok(identity) = &identity {
                report.check_start(base, &config, identity.id());
            }
            report.check_content(&config).await;
            if let Ok(identity) = identity {
                let command_line = read_of(process, "cmdline");
                report.check_trust(base, &config, identity.id(), &command_line);
                report.check_keyring(base, &mut config);
                report.check_peers(base, &config, identity.id(), &command_line).await;
                if let Some(node) = config.embedded.as_ref().filter(|node| node.public && report.running) {
                    Box::pin(report.check_strangers(base, &config, node, identity.id())).await;
                }
            }
        });
        Ok(report)
    }

    /// Returns whether nothing was found.
    pub fn is_sound(&self) -> bool {
        self.problems.is_empty()
    }

    /// Returns the report as JSON.
    pub fn json(&self) -> String {
        serde_json::to_string_pretty(self).unwrap_or_default()
    }

    fn found(&mut self, check: &'static str, cause: impl Display, remedy: impl Display) {
        self.problems.push(Finding { check, cause: cause.to_string(), remedy: remedy.to_string() });
    }

    /// Names each API of this peer that has no password although `protected` has one.
    fn check_passwords(&mut self, config: &Config, protected: &str) {
        let exposed = config.open_apis();
        let open = config.apis_with_password(false).into_iter();
        for section in open.filter(|section| exposed.iter().all(|exposed| exposed.section != section)) {
            self.found(
                "open-api",
                format!("{protected} has a password, but {section} has none: anybody on this machine can unpin there"),
                format!("set {section}.basic_auth_credentials, or remove the section"),
            );
        }
    }

    fn check_settings(&mut self, config: &Config) {
        if let Some(protected) = config.apis_with_password(true).first() {
            self.check_passwords(config, protected);
        }
        for OpenApiError { section, listen, .. } in config.open_apis() {
            self.found(
                "open-api",
                format!("{section} has no password, so anybody who reaches {listen} can unpin everything"),
                format!("set {section}.basic_auth_credentials, or listen on a loopback address"),
            );
        }
        if config.cluster.disable_repinning && !config.cluster.follower_mode {
            self.found(
                "healing-off",
                "healing is switched off: this peer does not have the copies of a lost peer replaced",
                "set cluster.disable_repinning to false",
            );
        }
    }
}

/// Reads a file of the running peer below `/proc`. It is empty if the peer does not run, or is another user's.
fn read_of(process: Option<Pid>, file: &str) -> String {
    let bytes =
        process.and_then(|process| fs::read(format!("/proc/{}/{file}", process.as_raw_nonzero())).ok());
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}

impl Display for Report {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.strangers.iter().try_for_each(|strangers| writeln!(f, "{strangers}"))?;
        for trust::TrustEntry { peer, trusted, reason } in &self.trust {
            writeln!(f, "{}: {peer}, because {reason}", if *trusted { "trusted" } else { "not trusted" })?;
        }
        for Finding { check, cause, remedy } in &self.problems {
            writeln!(f, "PROBLEM ({check}): {cause}\n  remedy: {remedy}\n")?;
        }
        self.notes.iter().try_for_each(|note| writeln!(f, "NOTE: {note}\n"))?;
        let state = if self.running { "runs" } else { "does not run" };
        write!(
            f,
            "problems found: {} | the peer {state} | other peers reached: {}",
            self.problems.len(),
            self.peers_reached
        )
    }
}
