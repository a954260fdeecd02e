//! The Kubo RPC endpoints that the mock implements.

/// An endpoint of Kubo's RPC API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Endpoint {
    /// `id`.
    Id,
    /// `version`.
    Version,
    /// `pin/add`.
    PinAdd,
    /// `pin/update`. The mock logs and matches its argument as `"<old CID> <new CID>"`.
    PinUpdate,
    /// `pin/rm`.
    PinRm,
    /// `pin/ls` of one CID.
    PinLs,
    /// `pin/ls` without a CID. The mock treats the pin type as the call's argument.
    PinLsAll,
    /// `block/stat`.
    BlockStat,
    /// `block/get`.
    BlockGet,
    /// `block/put` of a dag-cbor block, with `pin=true`.
    BlockPut,
    /// `dag/import`, with `pin-roots=false`.
    DagImport,
    /// `resolve`.
    Resolve,
    /// `repo/stat`.
    RepoStat,
    /// `config/show`.
    ConfigShow,
    /// `swarm/connect`.
    SwarmConnect,
    /// `swarm/peers`.
    SwarmPeers,
    /// `repo/gc`.
    RepoGc,
    /// `files/stat` of an MFS that is always empty.
    FilesStat,
    /// `key/list`, which lists none.
    KeyList,
    /// Any other endpoint. The mock treats the URL path as the call's argument.
    Other,
}

impl Endpoint {
    pub(crate) const COUNT: usize = Self::Other as usize + 1;

    /// Finds the endpoint of a path below `/api/v0/`.
    pub(crate) fn of(path: &str, has_arg: bool) -> Self {
        match path {
            "id" => Self::Id,
            "version" => Self::Version,
            "pin/add" => Self::PinAdd,
            "pin/update" => Self::PinUpdate,
            "pin/rm" => Self::PinRm,
            "pin/ls" if has_arg => Self::PinLs,
            "pin/ls" => Self::PinLsAll,
            "block/stat" => Self::BlockStat,
            "block/get" => Self::BlockGet,
            "block/put" => Self::BlockPut,
            "dag/import" => Self::DagImport,
            "resolve" => Self::Resolve,
            "repo/stat" => Self::RepoStat,
            "config/show" => Self::ConfigShow,
            "swarm/connect" => Self::SwarmConnect,
            "swarm/peers" => Self::SwarmPeers,
            "repo/gc" => Self::RepoGc,
            "files/stat" => Self::FilesStat,
            "key/list" => Self::KeyList,
            _ => Self::Other,
        }
    }

    /// Returns whether this endpoint responds with a stream of JSON objects, one per listed item.
    pub(crate) fn is_listing(self) -> bool {
        matches!(self, Self::PinLsAll | Self::RepoGc)
    }
}
