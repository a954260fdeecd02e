//! Five peers rotate and retire their secret while clients upload, with default timers.

use cluster_e2e::operator::script;
use cluster_testkit::{cluster::Cluster, peer::Holder};
use std::{
    sync::atomic::{AtomicBool, Ordering::SeqCst},
    thread,
    time::Instant,
};

pub(crate) fn run() {
    for consensus in ["crdt", "raft"] {
        let cluster = Cluster::start(consensus, &[Holder::Node; 5], &[]).unwrap();
        let is_done = AtomicBool::new(false);
        thread::scope(|threads| {
            let upload = |member| {
                let add = || script(member, "head -c 9000 /dev/urandom >file; ctl add file").code == 0;
                Vec::from_iter(std::iter::from_fn(|| (!is_done.load(SeqCst)).then(add)))
            };
            let clients = [1, 2]
                .map(|number| &cluster.members[number])
                .map(|member| threads.spawn(move || upload(member)));
            let began = Instant::now();
            let ran = script(&cluster.members[0], "ctl secret rotate; ctl secret retire");
            let took = began.elapsed();
            is_done.store(true, SeqCst);
            ran.ok();
            let uploads = clients.map(|client| client.join().unwrap()).concat();
            let failed = uploads.iter().filter(|is_ok| !**is_ok).count();
            println!("{consensus}: {took:.2?}; {failed} of {} uploads failed", uploads.len());
        });
    }
}
