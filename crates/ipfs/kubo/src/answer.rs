//! The JSON objects of Kubo's RPC that the connector reads, as all supported versions send them. The structs have only the keys
//! that the connector needs; all other keys are ignored.

use serde::Deserialize;

/// The body of an answer with an error status: `{"Message":"…","Code":0,"Type":"error"}`.
#[derive(Debug, Deserialize)]
pub(crate) struct ErrorAnswer {
    #[serde(rename = "Message")]
    pub(crate) message: String,
}

/// One line of `pin/add?progress=true`. Every 500 ms the daemon sends `{"Progress":163,"Bytes":42731522}`. It leaves
/// out zeros, so the first line is often `{}`; `Bytes` does not exist before Kubo 0.40. A pin that succeeds ends with
/// one more such line and then `{"Pins":["<cid>"]}`. A pin that fails after the first line ends without `Pins`, and the
/// message is in the trailer `X-Stream-Error`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct PinAddLine {
    pub(crate) progress: Option<u64>,
    pub(crate) bytes: Option<u64>,
    pub(crate) pins: Option<Vec<String>>,
    pub(crate) message: Option<String>,
}

/// One line of `dag/import?stats=true`: `{"Stats":{"BlockCount":12,"BlockBytesCount":3456}}`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct ImportLine {
    pub(crate) stats: Option<ImportStats>,
    pub(crate) message: Option<String>,
}

/// The statistics that `dag/import` reports in an [`ImportLine`].
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ImportStats {
    pub(crate) block_count: u64,
}

/// The response to `block/put`: `{"Key":"<cid>","Size":12}`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct BlockPutAnswer {
    pub(crate) key: String,
}

/// The answer to `pin/rm`: `{"Pins":["<cid>"]}`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct PinRmAnswer {
    /// Never read. Declared so that a response without `Pins` fails to deserialize.
    #[serde(rename = "Pins")]
    pub(crate) _pins: Vec<String>,
}

/// One line of `pin/ls?stream=true`: `{"Cid":"<cid>","Type":"recursive"}`; `Type` may be `indirect through <cid>`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct PinLsLine {
    pub(crate) cid: Option<String>,
    #[serde(rename = "Type")]
    pub(crate) kind: Option<String>,
    pub(crate) name: String,
    pub(crate) message: Option<String>,
}

/// The answer to `id`: `{"ID":"12D3…","PublicKey":"…","Addresses":["/ip4/…/tcp/…/p2p/12D3…"],"AgentVersion":"kubo/…",
/// "Protocols":["/ipfs/bitswap",…]}`; `Addresses` is `null` while the daemon listens nowhere.
#[derive(Debug, Deserialize)]
pub(crate) struct IdAnswer {
    #[serde(rename = "ID")]
    pub(crate) id: String,
    #[serde(rename = "Addresses", default)]
    pub(crate) addresses: Option<Vec<String>>,
}

/// The answer to `version`: `{"Version":"0.43.0","Commit":"","Repo":"18","System":"amd64/linux","Golang":"go1.26.8"}`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct VersionAnswer {
    pub(crate) version: String,
}

/// The answer to `pin/update`: `{"Pins":["<from>","<to>"]}`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct PinUpdateAnswer {
    pub(crate) pins: Vec<String>,
}

/// The answer to `swarm/peers`: `{"Peers":[{"Addr":"/ip4/…","Peer":"12D3…","Identify":{…}}]}`; `Peers` is `null` while
/// there are none.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SwarmPeersAnswer {
    pub(crate) peers: Option<Vec<SwarmPeer>>,
}

/// A peer in [`SwarmPeersAnswer`].
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SwarmPeer {
    pub(crate) peer: String,
}

/// One line of `repo/gc?stream-errors=true`: `{"Key":{"/":"<cid>"}}` or `{"Key":null,"Error":"…"}`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct GcLine {
    pub(crate) key: Option<Link>,
    pub(crate) error: Option<String>,
    pub(crate) message: Option<String>,
}

/// A CID in DAG-JSON link form: `{"/":"<cid>"}`.
#[derive(Debug, Deserialize)]
pub(crate) struct Link {
    #[serde(rename = "/")]
    pub(crate) cid: String,
}

/// The answer to `resolve`: `{"Path":"/ipfs/<cid>"}`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ResolveAnswer {
    pub(crate) path: String,
}

/// The answer to `repo/stat?size-only=true`: `{"RepoSize":120,"StorageMax":10000000000,"NumObjects":0,…}`. Without a
/// limit `StorageMax` is 2^64−1.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct RepoStatAnswer {
    pub(crate) repo_size: u64,
    pub(crate) storage_max: u64,
}
