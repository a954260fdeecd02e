//! The tables of a cluster.

use super::{Audience, Restriction, Row, SealKeys, Spec, Table, Tombstones, Version, Voucher};
use crate::{
    PeerId, UnixMillis,
    access::Grant,
    claims::{self, Claim, Owner},
    keyring::{self, Rotation},
    naming::{self, Assignment, KeptRecord, Name},
    release::Release,
    shards,
    tenant::{self, DailyUsage, Tenant},
};
use crdts::CvRDT;

macro_rules! tables {
    ($($(#[$doc:meta])* $name:ident $prefix:literal: $key:ty => $row:ty, $audience:ident, $tombstones:ident, $merge:path, $needs:ident;)*) => {
        $(
            $(#[$doc])*
            #[derive(Debug)]
            pub enum $name {}

            impl Table for $name {
                type Key = $key;
                type Row = $row;
                const SPEC: Spec = Spec {
                    prefix: $prefix,
                    audience: Audience::$audience,
                    tombstones: Tombstones::$tombstones,
                    merge: $merge,
                    needs: Release::$needs,
                };
            }
        )*

        /// All tables, oldest first.
        pub const ALL: &[Spec] = &[$($name::SPEC),*];
    };
}

// A new table needs the release that brings it. The first ones need none, so that a writer that is too old can be removed.
tables! {
    /// The peers whose pins are to move to others.
    Drains "drains/": PeerId => (), Open, Kept, later_wins, Earlier;
    /// The peers that are learners of Raft only because they drain.
    VoteSuspended "vote-suspended/": PeerId => (), Open, Kept, later_wins, Earlier;
    /// The peers that were removed with `peers rm --forget`. Nobody trusts them, whatever else says so.
    Retired "retired/": PeerId => (), Open, Kept, later_wins, Earlier;
    /// The peers that are followers although they are trusted, so that nobody waits for their changes.
    Follows "follows/": PeerId => (), Open, Kept, later_wins, Earlier;
    /// The peers that are trusted, even if `trusted_peers` does not name them.
    Trusted "trusted/": PeerId => Voucher, Open, Kept, later_wins, Earlier;
    /// In `trusted_peers`, `*` stands only for the peers in [`Trusted`].
    OnlyListedTrusted "only-listed-trusted": () => Restriction, Open, Kept, later_wins, Earlier;
    /// The planner is to change nothing.
    Paused "paused": () => (), Open, Kept, later_wins, Earlier;
    /// The planner is to even out the fill of the peers.
    Rebalancing "rebalancing": () => (), Open, Kept, later_wins, Earlier;
    /// The tokens, by name.
    Tokens "token/": String => Grant, Guarded, Dropped, later_wins, Earlier;
    /// When each invitation ends, by the hash of its pass.
    Invitations "pass/": String => UnixMillis, Guarded, Dropped, later_wins, Earlier;
    /// The keys with which each peer seals rows into its blocks.
    Seals "seal/": PeerId => SealKeys, Guarded, Kept, later_wins, V0_6;
    /// Who wants a pin kept, by CID, owner and request.
    Claims "claim/": String => Claim, WithPins, Dropped, claims::merge, V0_6;
    /// The tenants, also removed ones.
    Tenants "tenant/": Owner => Tenant, Guarded, Kept, tenant::merge, V0_6;
    /// What each tenant has used, by tenant and day.
    UsageDays "usage/": String => DailyUsage, WithPins, Kept, later_wins, V0_6;
    /// The names that are published or followed, with their private keys, by owner, label and public key.
    Names "name/": String => Name, WithPins, Kept, naming::merge, V0_6;
    /// The IPNS records that the gateways serve, by key and sequence number.
    Records "record/": String => KeptRecord, Public, Dropped, later_wins, V0_6;
    /// The domains under which the gateways serve names.
    Domains "domain/": String => Assignment, Open, Kept, later_wins, V0_6;
    /// Whether `followers open` has made the copies of followers extra.
    Collaborative "collaborative": () => (), Open, Kept, later_wins, V0_6;
    /// The blocks that are taken down, by double hash.
    Denied "denied/": String => (), Open, Kept, later_wins, V0_6;
    /// Their CIDs and the reasons, by the same key.
    DenyReasons "deny-reason/": String => crate::takedown::Takedown, Guarded, Kept, later_wins, V0_6;
    /// The newest rotation of the cluster secret. The secret itself is in no table.
    SecretRotation "secret-rotation": () => Rotation, Open, Kept, keyring::merge, V0_6;
    /// The replication factors of pins that set none, in place of each peer's own setting.
    DefaultReplication "default-replication": () => crate::ReplicationFactors, Open, Kept, later_wins, V0_6;
    /// The `repin_grace_period` of all peers.
    GracePeriod "grace-period": () => std::time::Duration, Open, Kept, later_wins, V0_6;
    /// Whether there has ever been a sharded root. Until then, no request looks for one.
    UsesShards "uses-shards": () => (), Open, Kept, later_wins, V0_6;
    /// The sharded roots and the unfinished uploads of such, by a random ID.
    ShardRecords "sharded/": String => shards::Record, Public, Kept, shards::merge, V0_6;
    /// The tags that each peer had when it was last heard. A cluster without tags has none.
    KnownTags "tags/": PeerId => crate::policy::Tags, Open, Kept, later_wins, V0_7;
    /// The peers that have joined since a rotation, each with the fingerprint of the secret that a writer knew it to have.
    Witnessed "witnessed/": PeerId => String, Open, Kept, later_wins, V0_7;
    /// The policies, by name.
    PolicyRows "policy/": String => crate::policy::Policy, Open, Kept, later_wins, V0_7;
    /// The name of the policy of new pins that name none.
    DefaultPolicy "default-policy": () => String, Open, Kept, later_wins, V0_7;
}

/// The version with the greater time and author wins.
fn later_wins(ours: &mut Version, theirs: Version) {
    ours.merge(theirs);
}

impl Row for UnixMillis {
    fn encode(&self) -> Vec<u8> {
        self.0.to_be_bytes().to_vec()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        Some(Self(u64::from_be_bytes(bytes.try_into().ok()?)))
    }
}
