//! Describes a peer to programs that look for a Kubo: in the form of its configuration, and in the files of `~/.ipfs`.

use crate::running_peer::ApiAddress;
use cluster_config::Config;
use cluster_runtime::{READABLE, make_private_folder, replace_keeping_copy, say};
use multiaddr::{Multiaddr, Protocol};
use serde_json::{Value, json};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Why `ipfs link` has written nothing.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// The folder belongs to a Kubo.
    #[error("{} is the folder of a Kubo. Adopt and delete that first, or name another folder and set IPFS_PATH to it", .0.display())]
    Kubo(PathBuf),
    /// There is nothing to link to.
    #[error("the peer needs an IPFS proxy : see api.ipfsproxy")]
    NoProxy,
    /// A file cannot be written.
    #[error("{path}: {1}", path = .0.display())]
    File(PathBuf, io::Error),
}

/// Returns the first of these listeners as a program on this machine calls it.
fn local(listen: &[Multiaddr]) -> Option<String> {
    Some(match listen.iter().find_map(ApiAddress::parse)? {
        ApiAddress::Port(address) => {
            Multiaddr::from(address.ip()).with(Protocol::Tcp(address.port())).to_string()
        }
        ApiAddress::Socket(path) => format!("/unix{}", path.display()),
    })
}

/// Returns those of a peer's settings that Kubo has too, under Kubo's names. None of them is a secret.
pub fn as_kubo_config(config: &Config) -> Value {
    let proxy = config.ipfsproxy.as_ref();
    let gateway = config.gateway.as_ref();
    let node = config.embedded.as_ref();
    let public = node.filter(|node| node.public);
    let texts = |addresses: Option<&Vec<Multiaddr>>| {
        Vec::from_iter(addresses.into_iter().flatten().map(ToString::to_string))
    };
    json!({
        "API": {"HTTPHeaders": {"Access-Control-Allow-Origin": proxy.map(|proxy| &proxy.cors_allowed_origins)}},
        "Addresses": {
            "API": proxy.and_then(|proxy| local(&proxy.listen_multiaddress)),
            "Announce": texts(public.map(|node| &node.public_announce_multiaddress)),
            "Gateway": gateway.and_then(|gateway| local(&gateway.listen_multiaddress)),
            "Swarm": texts(public.map(|node| &node.public_listen_multiaddress)),
        },
        "Bootstrap": texts(public.map(|node| &node.public_bootstrap)),
        "Datastore": {"StorageMax": node.and_then(|node| node.storage_max).map_or(String::new(), |max| max.to_string())},
        "Experimental": {"FilestoreEnabled": false, "UrlstoreEnabled": false},
        "Gateway": {
            "NoDNSLink": gateway.is_none_or(|gateway| !gateway.websites),
            "NoFetch": gateway.is_none_or(|gateway| !gateway.fetch_from_strangers),
        },
        "Pinning": {"RemoteServices": {}},
        "Pubsub": {"Enabled": false},
        "Routing": {"Type": if public.is_some() { "auto" } else { "none" }},
    })
}

/// Writes the files `api`, `gateway` and `config` into `folder`.
///
/// # Errors
/// If a Kubo has that folder, or the peer has no proxy.
pub fn link(config: &Config, folder: &Path) -> Result<(), LinkError> {
    let addresses = as_kubo_config(config)["Addresses"].take();
    let api = addresses["API"].as_str().ok_or(LinkError::NoProxy)?.to_owned();
    // Programs keep settings of their own in it.
    let mut settings = fs::read(folder.join("config"))
        .map_or(json!({}), |file| serde_json::from_slice(&file).unwrap_or_default());
    let has_store = ["datastore_spec", "keystore", "version"].iter().any(|name| folder.join(name).exists());
    if has_store || !settings.is_object() || settings.get("Identity").is_some() {
        return Err(LinkError::Kubo(folder.to_owned()));
    }
    settings["Addresses"] = addresses;
    let mut listeners =
        config.gateway.iter().flat_map(|gateway| &gateway.listen_multiaddress).filter_map(ApiAddress::parse);
    let gateway = listeners
        .find(|address| matches!(address, ApiAddress::Port(_)))
        .map(|address| ("gateway", format!("http://{address}")));

    cluster_runtime::write_as_owner_of(&Vec::from_iter(folder.ancestors()));
    for (name, text) in [("api", api), ("config", format!("{settings:#}\n"))].into_iter().chain(gateway) {
        let path = folder.join(name);
        make_private_folder(folder)
            .and_then(|()| replace_keeping_copy(&path, READABLE, text.as_bytes()))
            .map_err(|error| LinkError::File(path.clone(), error))?;
        say!("wrote {}", path.display());
    }
    Ok(())
}
