//! `pin edit` and `pin rm` change 100,000 pins by a filter, among three peers.

use cluster_e2e::operator::{script, until_prints};
use cluster_testkit::{cluster::Cluster, peer::Holder};
use std::{fs, time::Instant};

const PINS: usize = 100_000;

pub(crate) fn run() {
    for consensus in ["crdt", "raft"] {
        let cluster = Cluster::start(consensus, &[Holder::Node; 3], &[]).unwrap();
        let peer = &cluster.members[0];
        // Each CID holds its own content.
        let list =
            String::from_iter((0..PINS).map(|number| format!("f01550004{number:08x},logs-{number}\n")));
        fs::write(peer.path("pins.csv"), format!("cid,name\n{list}")).unwrap();
        for (command, pins_after) in [
            ("pin add --from pins.csv --replication 2", PINS),
            ("pin edit --name-prefix logs- --replication 3 --yes", PINS),
            ("pin rm --name-prefix logs- --yes", 0),
        ] {
            let began = Instant::now();
            let said = script(peer, &format!("ctl {command}")).ok();
            println!("{consensus}: {command}: {:.1?} ({said})", began.elapsed());
            for member in &cluster.members {
                until_prints(member, "", "ctl totals | grep '^pins'", &format!("pins: {pins_after}"));
                until_prints(member, "", "ctl status --local --filter queued,pinning,unpinning | wc -l", "0");
            }
        }
    }
}
