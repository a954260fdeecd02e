//! Asks a daemon what it holds. No call changes anything, or reaches its network.

use super::Kubo;
use crate::rpc::Deadline;
use cluster_core::PeerId;
use cluster_core::{
    PinMode,
    inventory::{KuboState, is_published_by_ipfs_init},
    ports::ipfs_connector::IpfsError,
};
use cluster_unixfs::{
    LongCid, cid_format,
    read::{Resolver, Step},
};
use serde::Deserialize;
use serde_json::Value;
use std::path::PathBuf;

/// A pin as the daemon lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedPin {
    /// Its CID, which may be too long for the pinset.
    pub cid: String,
    /// Its name; empty if it has none.
    pub name: String,
    /// Recursive or direct.
    pub mode: PinMode,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Line {
    cid: String,
    #[serde(default)]
    name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Stat {
    hash: String,
    blocks: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct KeyList {
    keys: Vec<Key>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Key {
    name: String,
    id: String,
}

pub(super) fn escaped(argument: &str) -> String {
    argument.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

impl Kubo {
    pub(super) async fn own_state(&self) -> Result<KuboState, IpfsError> {
        let mut state = match self.files_root().await {
            // Another implementation of the API, which only pins.
            Err(IpfsError::Http { status: 404, .. }) => return Ok(KuboState::default()),
            root => KuboState { mfs_root: root?, ..KuboState::default() },
        };
        for Key { name, id } in self.query::<KeyList>("key/list?ipns-base=b58mh").await?.keys {
            let is_unused = match id.parse() {
                Ok(key) if name == "self" => self.is_unpublished(key).await,
                _ => false,
            };
            state.keys.extend((!is_unused).then_some((id, name)));
        }
        Ok(state)
    }

    async fn is_unpublished(&self, own_key: PeerId) -> bool {
        match self.published_path(own_key).await {
            Ok(Some(path)) => is_published_by_ipfs_init(&path, self.stored_sequence(own_key).await),
            answer => answer.is_ok(),
        }
    }

    /// Returns the daemon's peer ID, and the name of its program.
    ///
    /// # Errors
    /// If the daemon does not answer.
    pub async fn id_and_agent(&self) -> Result<[String; 2], IpfsError> {
        let id: Value = self.query("id").await?;
        Ok(["ID", "AgentVersion"].map(|field| id[field].as_str().unwrap_or_default().to_owned()))
    }

    /// Lists the recursive and the direct pins, by their CIDs.
    ///
    /// # Errors
    /// If the list is not complete.
    pub async fn named_pins(&self) -> Result<Vec<NamedPin>, IpfsError> {
        let mut pins = Vec::new();
        let deadline = || Deadline::within(self.request_timeout);
        for mode in [PinMode::Recursive, PinMode::Direct] {
            let path = format!("pin/ls?stream=true&names=true&offline=true&type={}", mode.name());
            let mut answer = self.rpc.open(&path, deadline()).await?;
            while let Some(line) = answer.next_line(deadline()).await? {
                let Line { cid, name } =
                    serde_json::from_slice(&line).map_err(|error| answer.bad(error.to_string()))?;
                pins.push(NamedPin { cid, name, mode });
            }
        }
        pins.sort_by(|one, other| one.cid.cmp(&other.cid));
        pins.dedup_by(|one, other| one.cid == other.cid);
        Ok(pins)
    }

    /// Shows `visit` the CID of each block below `root`, up to the first that is lost; without a root, of each stored block.
    /// Returns whether none is lost.
    ///
    /// # Errors
    /// If the daemon does not answer, or cannot list its store.
    pub async fn each_block(
        &self,
        root: Option<&str>,
        mut visit: impl FnMut(LongCid),
    ) -> Result<bool, IpfsError> {
        let path = root.map_or("refs/local".to_owned(), |root| {
            format!("refs?arg={}&recursive=true&unique=true&offline=true", escaped(root))
        });
        let deadline = || Deadline::within(self.request_timeout);
        let listed = async {
            let mut answer = self.rpc.open(&path, deadline()).await?;
            let mut is_whole = true;
            while let Some(line) = answer.next_line(deadline()).await? {
                let line: Value =
                    serde_json::from_slice(&line).map_err(|error| answer.bad(error.to_string()))?;
                line["Ref"].as_str().and_then(cid_format::parse).into_iter().for_each(&mut visit);
                is_whole &= line["Err"].as_str().is_none_or(str::is_empty);
            }
            Ok(is_whole)
        };
        match listed.await {
            Err(IpfsError::Api { .. }) if root.is_some() => Ok(false),
            listed => listed,
        }
    }

    /// Returns the daemon's configuration, without its secrets, and the path of its folder.
    ///
    /// # Errors
    /// If the daemon does not tell.
    pub async fn config_and_folder(&self) -> Result<(Value, Option<PathBuf>), IpfsError> {
        let stat = self.query::<Value>("repo/stat").await.unwrap_or_default();
        Ok((self.query("config/show").await?, stat["RepoPath"].as_str().map(PathBuf::from)))
    }

    /// Returns the path in the valid record of `key`. Unlike the record itself, an offline daemon tells that too.
    ///
    /// # Errors
    /// Unless the daemon says that there is a record, or that there is none.
    pub async fn published_path(&self, key: PeerId) -> Result<Option<String>, IpfsError> {
        let means_none = |text: String| {
            ["could not resolve name", "expired", "not found"].iter().any(|words| text.contains(words))
        };
        match self
            .query::<Value>(&format!("name/resolve?arg={key}&recursive=false&nocache=true&offline=true"))
            .await
        {
            Err(error @ IpfsError::Api { .. }) if means_none(error.to_string()) => Ok(None),
            answer => Ok(answer?["Path"].as_str().map(str::to_owned)),
        }
    }

    /// Returns the root of the file system, unless that is empty.
    ///
    /// # Errors
    /// If the daemon does not tell.
    pub async fn files_root(&self) -> Result<Option<String>, IpfsError> {
        let Stat { hash, blocks } = self.query("files/stat?arg=/&offline=true").await?;
        Ok((blocks > 0).then_some(hash))
    }

    /// Returns the CID to which a path below `/ipfs/` leads; `None` if the stored blocks lead to none.
    ///
    /// # Errors
    /// If the daemon does not answer.
    pub async fn resolve_offline(&self, path: &str) -> Result<Option<String>, IpfsError> {
        // Some Kubos, such as 0.40, ignore `offline` in `resolve`, and search the network for a lost folder.
        let Some(path) = path.strip_prefix("/ipfs/") else { return Ok(None) };
        let (root, names) = path.split_once('/').unwrap_or((path, ""));
        let Some(mut found) = cid_format::parse(root) else { return Ok(None) };
        let mut resolver = Resolver::new(&found, names);
        loop {
            match resolver.step() {
                Ok(Step::Need(cid)) => {
                    if self.read_block(cid).await?.is_none_or(|block| resolver.supply(block).is_err()) {
                        return Ok(None);
                    }
                }
                Ok(Step::Ready(cid)) => found = cid,
                Ok(Step::End) if !resolver.ends_inside() => return Ok(Some(found.to_string())),
                Ok(Step::End) | Err(_) => return Ok(None),
            }
        }
    }
}
