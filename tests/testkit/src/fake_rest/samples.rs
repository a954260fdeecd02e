//! Sample answers of the REST API, and how `cluster-ctl` prints them.

/// The CID of [`pin`].
pub const CID: &str = "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy";
/// The ID of the peer named "alpha".
pub const PEER: &str = "12D3KooWRmuMWTCRDPJgU6Lhgovh16Mc6pUAeynoz9uii3NSraDu";
/// The ID of a peer without a name.
pub const SECOND: &str = "12D3KooWEzimCSQfZVrDWeSuz9ybdt3L8G4ioYfsXeRRhN3cwsQW";
/// The ID of another peer without a name.
pub const THIRD: &str = "12D3KooWNAaixiCUx7PAnE4w7NPYYAt6dLh9uVM4iNPeYZHxeR7Y";

/// The JSON of a pin that every peer holds.
pub fn pin() -> String {
    format!(
        "{{\"replication_factor_min\":-1,\"replication_factor_max\":-1,\"name\":\"n\",\"mode\":\"recursive\",\"shard_size\":0,\
         \"user_allocations\":null,\"expire_at\":\"0001-01-01T00:00:00Z\",\"metadata\":null,\"pin_update\":null,\
         \"origins\":[],\"cid\":\"{CID}\",\"type\":\"pin\",\"allocations\":[],\"max_depth\":-1,\"reference\":null,\
         \"timestamp\":\"2026-01-31T10:20:30Z\"}}\n"
    )
}

/// The text that the program prints for [`pin`].
pub fn pin_text() -> String {
    format!(
        "{CID} | n | PIN | Repl. Factor: -1 | Allocations: [everywhere] | Recursive | Metadata: no | Exp: ∞ | \
         Added: 2026-01-31 10:20:30\n"
    )
}

/// The JSON of the pin's status on one peer.
pub fn status(name: &str) -> String {
    status_on(&[(PEER, name)])
}

/// The JSON of the pin's status on several peers.
pub fn status_on(peers: &[(&str, &str)]) -> String {
    let on = |(peer, status): &(&str, &str)| {
        format!(
            "\"{peer}\":{{\"peername\":\"{}\",\"status\":\"{status}\",\"timestamp\":\"2026-01-31T10:20:30Z\",\
             \"error\":\"\",\"attempt_count\":0,\"priority_pin\":false}}",
            if *peer == PEER { "alpha" } else { "" }
        )
    };
    let map = peers.iter().map(on).collect::<Vec<_>>().join(",");
    format!(
        "{{\"cid\":\"{CID}\",\"name\":\"n\",\"allocations\":[],\"origins\":[],\"created\":\"2026-01-31T10:20:30Z\",\
         \"metadata\":null,\"peer_map\":{{{map}}}}}\n"
    )
}

/// The text that the program prints for [`status`].
pub fn status_text(name: &str) -> String {
    format!(
        "{CID} | n:\n    > alpha                : {name} | 2026-01-31T10:20:30Z | Attempts: 0 | Priority: false\n"
    )
}
