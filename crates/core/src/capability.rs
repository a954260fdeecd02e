//! What a peer's release can do (internals/tables.md#capabilities).

/// Something that a feature needs of the peers on which it depends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Capability {
    /// The tables of trust, drains and tokens. They are used beside any peer.
    Facts,
    /// Comparing tables by digests, and dropping their tombstones.
    TableSync,
    /// Tenants and claims.
    Claims,
    /// Names, IPNS records and domains.
    Names,
    /// Tenant IDs, and [`Rules::V2`](crate::claims::Rules).
    ClaimsV2,
    /// Keeps pins off the followers of a cluster that is open to volunteers.
    Volunteers,
    /// Obeys `deny add`.
    Takedowns,
    /// Takes part in `secret rotate`.
    Rotation,
    /// Obeys `cluster-ctl config set`.
    Settings,
    /// Says which offered blocks it stores, and assembles an upload of which it got only a part.
    Offers,
    /// Keeps the records of sharded roots.
    Shards,
    /// Keeps the [`Lineage`](crate::pin::Lineage) of a pin when it applies Raft's log.
    Lineage,
    /// Merges each setting of a tenant by its [own rank](crate::tenant::Ranks).
    TenantMerge,
    /// Removes a shard or a cluster DAG of Go IPFS Cluster by force when it applies Raft's log.
    GoShards,
    /// Derives pins from the [sharded claims](crate::claims::Claim::is_sharded) of tenants, and with the labels of manifests.
    ShardClaims,
    /// [`Rules::V3`](crate::claims::Rules), and the [date of a removal](crate::ports::consensus::Operation::removal_time) in
    /// Raft's log.
    ClaimsV3,
}

/// The names in a ping. They never change.
const NAMES: [(Capability, &str); 16] = [
    (Capability::Facts, "facts"),
    (Capability::TableSync, "table-sync"),
    (Capability::Claims, "claims"),
    (Capability::Names, "names"),
    (Capability::ClaimsV2, "claims-v2"),
    (Capability::Volunteers, "volunteers"),
    (Capability::Takedowns, "takedowns"),
    (Capability::Rotation, "secret-rotation"),
    (Capability::Settings, "settings"),
    (Capability::Offers, "offers"),
    (Capability::Shards, "shards"),
    (Capability::Lineage, "lineage"),
    (Capability::TenantMerge, "tenant-merge"),
    (Capability::GoShards, "go-shards"),
    (Capability::ShardClaims, "shard-claims"),
    (Capability::ClaimsV3, "claims-v3"),
];

/// A set of capabilities.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Capabilities(u64);

impl Capabilities {
    /// Those of this release.
    pub const ALL: Self = Self((1 << NAMES.len()) - 1);
    /// Those of 0.4.0, which does not name them.
    pub const OF_0_4: Self = Self((1 << Capability::ClaimsV2 as u8) - 1);

    /// Reads names. Those of later releases are ignored.
    pub fn from_names(names: &[String]) -> Self {
        let known = NAMES.iter().filter(|(_, known)| names.iter().any(|name| name == known));
        Self(known.map(|(capability, _)| 1 << *capability as u8).sum())
    }

    /// Lists the names.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        NAMES.into_iter().filter(move |(capability, _)| self.has(*capability)).map(|(_, name)| name)
    }

    /// Returns whether `capability` is in the set.
    pub fn has(self, capability: Capability) -> bool {
        self.0 & (1 << capability as u8) != 0
    }
}
