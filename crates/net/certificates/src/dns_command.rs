//! Has the operator's program set and remove the TXT record of a challenge.

use std::{env, io, path::Path, process::Stdio, time::Duration};
use tokio::{process::Command, time::timeout};

/// The program waits until all name servers have the record.
const LIMIT: Duration = Duration::from_mins(10);

pub(crate) struct TxtRecord {
    pub(crate) name: String,
    pub(crate) value: String,
}

/// `action` is `present` or `cleanup`, as for the `exec` provider of lego, so that scripts for that work here.
pub(crate) async fn run(program: &Path, action: &str, record: &TxtRecord) -> io::Result<()> {
    let mut command = Command::new(program);
    command
        .args([action, &record.name, &record.value])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .kill_on_drop(true);
    // They may hold the cluster secret.
    for (name, _) in env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"CLUSTER_")) {
        command.env_remove(name);
    }
    let status = timeout(LIMIT, command.status()).await??;
    if status.success() { Ok(()) } else { Err(io::Error::other(status.to_string())) }
}
