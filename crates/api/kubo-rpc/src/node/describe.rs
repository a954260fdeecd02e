//! What programs ask at their start and in health checks: `commands`, `config` and `diag`.

use super::{error::CallError, output::Output, request::Request};
use crate::{
    embedded::{VERSION, platform},
    error::ProxyError,
};
use cluster_api_server::admission::auth::caller;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The calls that are answered outside of `commands`.
const OTHER_CALLS: [&str; 8] =
    ["add", "pin/add", "pin/ls", "pin/rm", "pin/update", "repo/gc", "repo/stat", "version"];

/// Lists only what works, since programs look here before they use a feature.
pub(super) fn commands(names: impl Iterator<Item = &'static str>) -> Output {
    let command = |name: &str, below: Vec<Value>| json!({"Name": name, "Subcommands": below, "Options": []});
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for path in names.chain(OTHER_CALLS) {
        let mut words = path.split('/');
        groups
            .entry(words.next().unwrap_or_default())
            .or_default()
            .extend(words.map(|name| command(name, Vec::new())));
    }
    Output::object(&command("ipfs", groups.into_iter().map(|(name, below)| command(name, below)).collect()))
}

pub(super) fn whole_config(Request { node, .. }: &Request) -> Value {
    let mut config = node.parts.config.clone();
    config["Identity"] = json!({"PeerID": node.parts.key.public().to_peer_id().to_string()});
    config["Import"] = node.import_settings().0;
    config
}

pub(super) fn config(request: &Request) -> Result<Output, CallError> {
    match &request.arguments.plain()[..] {
        [] => Err(ProxyError::Missing { name: "key" }.into()),
        [key] => {
            let config = whole_config(request);
            let value = key
                .split('.')
                .try_fold(&config, |value, name| value.get(name))
                .ok_or_else(|| CallError::NoSetting(key.clone()))?;
            Ok(Output::object(&json!({"Key": key, "Value": value})))
        }
        _ => Err(CallError::Usage(
            "the configuration is read-only here: change service.toml, and restart the peer",
        )),
    }
}

/// Fails while the pinset is not readable, or the node's folder is not.
pub(super) async fn healthy(Request { service, .. }: Request) -> Result<Output, CallError> {
    service.cluster.consistency.check_readable().await?;
    service.cluster.peers.id().await.ipfs.map_err(std::io::Error::other)?;
    Ok(Output::object(&"ok"))
}

pub(super) async fn system(Request { service, node, head, .. }: Request) -> Result<Output, CallError> {
    // A tenant learns nothing about the machine.
    let is_operator = caller(&head).tenant.is_none();
    let folder = node.parts.folder.clone();
    let own = service.cluster.peers.id().await;
    let [arch, os] = platform();
    let mut ips = Vec::from_iter(
        own.addresses
            .iter()
            .filter(|_| is_operator)
            .filter_map(|address| Some(address.iter().next()?.to_string())),
    );
    ips.dedup();
    let disk = cluster_runtime::blocking(move || rustix::fs::statvfs(&folder).ok().filter(|_| is_operator))
        .await
        .ok()
        .flatten();
    let [free, total] =
        disk.map_or([0; 2], |disk| [disk.f_bavail, disk.f_blocks].map(|blocks| blocks * disk.f_frsize));
    Ok(Output::object(&json!({
        "diskinfo": {"free_space": free, "total_space": total},
        "environment": {},
        "ipfs_commit": "",
        "ipfs_version": VERSION,
        "memory": {},
        "net": {"interface_addresses": ips, "online": own.ipfs.is_ok()},
        "runtime": {"arch": arch, "os": os, "numcpu": std::thread::available_parallelism().map_or(1, usize::from)},
    })))
}
