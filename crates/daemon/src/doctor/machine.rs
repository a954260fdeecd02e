//! Checks of the machine: file modes, disks, the limit of open files, and ports.

use super::{Report, read_of};
use crate::visiting::host_and_port;
use cluster_config::{Config, Identity};
use indicatif::BinaryBytes;
use rustix::process::{Pid, Resource, getrlimit};
use std::{collections::BTreeSet, fs, net::TcpListener, os::unix::fs::MetadataExt, path::Path};

/// Each connection and each file of the store needs one.
const OPEN_FILES: u64 = 4096;

/// A disk is nearly full with less than this share free, or less than [`FEW_BYTES`].
const FREE_PERCENT: u64 = 5;
const FEW_BYTES: u64 = 100 << 20;

impl Report {
    pub(super) fn check_machine(&mut self, base: &Path, config: &Config, process: Option<Pid>) {
        let config_file = Config::file(base).ok().map(|(path, _)| path);
        for path in config_file.into_iter().chain([Identity::path(base)]) {
            if let Some(mode) =
                fs::metadata(&path).ok().map(|file| file.mode() & 0o777).filter(|mode| mode & 0o077 != 0)
            {
                let path = path.display();
                let cause = format!("{path} holds a secret, and its mode {mode:04o} lets other users at it");
                self.found("file-mode", cause, format!("chmod 0600 {path}"));
            }
        }
        let content = config.embedded.as_ref().map(|embedded| base.join(&embedded.folder));
        let mut devices = BTreeSet::new();
        for folder in [base].into_iter().chain(content.as_deref()) {
            if fs::metadata(folder).is_ok_and(|folder| devices.insert(folder.dev())) {
                self.check_disk(folder);
            }
        }
        // A peer raises its limit to the hard one.
        let limit = process.map_or_else(|| getrlimit(Resource::Nofile).maximum, open_files_of);
        if let Some(limit) = limit.filter(|limit| *limit < OPEN_FILES) {
            self.found(
                "open-files",
                format!("the peer may have only {limit} open files, and needs at least {OPEN_FILES}"),
                "raise the hard limit: LimitNOFILE in systemd, --ulimit nofile in Docker, or nofile in limits.conf",
            );
        }
        if !self.running {
            self.check_ports(config);
        }
    }

    fn check_disk(&mut self, folder: &Path) {
        let Ok(disk) = rustix::fs::statvfs(folder) else { return };
        let free = disk.f_bavail * disk.f_frsize;
        let size = disk.f_blocks * disk.f_frsize;
        if size > 0 && free < FEW_BYTES.max(size / 100 * FREE_PERCENT) {
            let folder = folder.display();
            let free = BinaryBytes(free);
            let size = BinaryBytes(size);
            self.found(
                "disk-full",
                format!("the disk of {folder} is nearly full: {free} of {size} are free"),
                "make room, or move pins away with `cluster-ctl rebalance` or `peers drain`",
            );
        }
    }

    fn check_ports(&mut self, config: &Config) {
        let lists = [
            ("cluster.listen_multiaddress", Some(&config.cluster.listen_multiaddress)),
            (
                "api.restapi.http_listen_multiaddress",
                config.restapi.as_ref().map(|api| &api.http_listen_multiaddress),
            ),
            (
                "api.pinsvcapi.http_listen_multiaddress",
                config.pinsvcapi.as_ref().map(|api| &api.http_listen_multiaddress),
            ),
            (
                "api.ipfsproxy.listen_multiaddress",
                config.ipfsproxy.as_ref().map(|api| &api.listen_multiaddress),
            ),
            ("api.gateway.listen_multiaddress", config.gateway.as_ref().map(|api| &api.listen_multiaddress)),
            ("api.https.listen_multiaddress", config.https.as_ref().map(|https| &https.listen_multiaddress)),
            (
                "api.https.redirect_listen_multiaddress",
                config.https.as_ref().map(|https| &https.redirect_listen_multiaddress),
            ),
            (
                "api.restapi.libp2p_listen_multiaddress",
                config.restapi.as_ref().map(|api| &api.libp2p_listen_multiaddress),
            ),
            (
                "api.pinsvcapi.libp2p_listen_multiaddress",
                config.pinsvcapi.as_ref().map(|api| &api.libp2p_listen_multiaddress),
            ),
            (
                "ipfs_connector.embedded.public_listen_multiaddress",
                config
                    .embedded
                    .as_ref()
                    .filter(|node| node.public)
                    .map(|node| &node.public_listen_multiaddress),
            ),
        ];
        // They stay open until all are tried, so that two settings with one port are found too.
        let mut bound = Vec::new();
        for (key, list) in lists {
            for (address, target) in
                list.into_iter().flatten().filter_map(|at| Some((at, host_and_port(at)?)))
            {
                // Outside a peer, a socket for `::` takes the port for IPv4 too.
                let is_duplicate = |(earlier, _): &(&str, TcpListener)| *earlier == key && target.0 == "::";
                match TcpListener::bind(target.clone()) {
                    Ok(listener) => bound.push((key, listener)),
                    Err(_) if bound.iter().any(is_duplicate) => {}
                    Err(error) => self.found(
                        "port",
                        format!("the peer cannot listen on {address}: {}", error.kind()),
                        match error.kind() {
                            std::io::ErrorKind::PermissionDenied => format!(
                                "give the peer CAP_NET_BIND_SERVICE, unless systemd does, or change {key}"
                            ),
                            _ => format!("stop the program that has the port, or change {key}"),
                        },
                    ),
                }
            }
        }
    }
}

fn open_files_of(process: Pid) -> Option<u64> {
    let limits = read_of(Some(process), "limits");
    limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}
