//! A Kubo for one peer. It knows nobody outside this machine.

use super::process::Daemon;
use crate::{Result, process::output};
use std::{fs, path::Path, process::Command};

pub(crate) struct Kubo {
    _daemon: Daemon,
    /// The multiaddress of its RPC API.
    pub(crate) api: String,
    /// Host and port of its gateway.
    pub(crate) gateway: String,
}

impl Kubo {
    pub(crate) fn start(program: &Path, repository: &Path) -> Result<Self> {
        let ipfs = |arguments: &[&str]| {
            let mut command = Command::new(program);
            command.args(arguments).env("IPFS_PATH", repository).env("IPFS_TELEMETRY", "off");
            command
        };
        output(&mut ipfs(&["init", "--profile=test"]))?;
        let read = |name| fs::read_to_string(repository.join(name)).unwrap_or_default().trim().to_owned();
        let is_ready = || !read("api").is_empty() && !read("gateway").is_empty();
        let daemon = Daemon::start(&mut ipfs(&["daemon"]), &repository.with_extension("log"), is_ready)?;
        Ok(Self { _daemon: daemon, api: read("api"), gateway: read("gateway").replace("http://", "") })
    }
}
