//! Runs daemons in the background.

use crate::Result;
use std::{
    fs::{self, File},
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

/// A program that runs in the background. Dropping this kills it.
pub(crate) struct Daemon {
    child: Child,
    log: PathBuf,
}

impl Daemon {
    /// Starts `command`, appends its output to `log`, and waits until it `is_ready`.
    pub(crate) fn start(command: &mut Command, log: &Path, is_ready: impl Fn() -> bool) -> Result<Self> {
        let file = File::options().create(true).append(true).open(log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        let mut daemon = Self { child, log: log.to_owned() };
        super::until("a program has started", || match daemon.child.try_wait()? {
            Some(status) => {
                Err(format!("a program ended with {status}:\n{}", fs::read_to_string(&daemon.log)?).into())
            }
            None => Ok(is_ready()),
        })?;
        Ok(daemon)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        // These fail only if the program has ended already.
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

/// Returns a free port of this machine.
///
/// It is below the ports that the system hands out for outgoing connections, so that none of those takes it while a peer
/// is down.
pub(crate) fn free_port(next: &mut u16) -> Result<u16> {
    let port = (*next..20_000)
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .ok_or("no port is free")?;
    *next = port + 1;
    Ok(port)
}
