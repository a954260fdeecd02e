//! Machines on a link with a delay and a rate. This needs root, but not the kernel's `netem`, which many lack.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    cluster::Cluster,
    peer::{Holder, JOINED, Network, Program, TestPeer},
    two_sides::TwoSides,
};
use std::{
    ffi::OsStr,
    path::Path,
    process::Command,
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};
use tun_tap::{Iface, Mode};

/// A packet that would wait longer than this for the link is dropped.
const QUEUE: Duration = Duration::from_millis(100);

/// Machine 0, and the others at the far end.
pub struct FarApart(pub Arc<TwoSides>);

impl FarApart {
    /// Builds two machines. Each direction carries `mbit` Mbit/s.
    pub fn build(round_trip: Duration, mbit: u64) -> Self {
        Self::between(TwoSides::build(1, 1).unwrap(), round_trip, mbit)
    }

    /// Like [`Self::build`], with any number of machines.
    pub fn between(sides: TwoSides, round_trip: Duration, mbit: u64) -> Self {
        let [left, right] =
            [(); 2].map(|()| Arc::new(Iface::without_packet_info("far%d", Mode::Tap).unwrap()));
        sides.replace_cable([left.name(), right.name()]).unwrap();
        carry(left.clone(), right.clone(), round_trip / 2, mbit);
        carry(right, left, round_trip / 2, mbit);
        Self(Arc::new(sides))
    }

    /// Prepares to run `program` on a machine.
    pub fn command(&self, machine: u8, program: impl AsRef<OsStr>) -> Command {
        let [ip, arguments @ ..] = self.0.launcher(machine);
        let mut command = Command::new(ip);
        command.args(arguments).arg(program);
        command
    }

    /// Starts a peer with an embedded node on each machine. Its gateway is on port 8080 there, and its REST API on 9094.
    pub fn cluster(
        &self,
        service: &Path,
        consensus: &'static str,
        environment: &[(&str, &str)],
    ) -> [TestPeer; 2] {
        let cluster = Cluster::new(environment).unwrap().program(Program::At(service.to_owned().leak()));
        let mut cluster = cluster.consensus(consensus).network(Network::Namespaces(self.0.clone()));
        cluster.template.limit = Duration::from_mins(10);
        for _ in 0..2 {
            let new = &mut cluster.grow(Holder::Node, &[]).unwrap().peer;
            new.set_variable(crate::operator::REST, "/ip4/0.0.0.0/tcp/9094");
            new.start().unwrap();
        }
        cluster.members[1].until_logged(JOINED).unwrap();
        cluster.members.iter().for_each(|peer| peer.until_offers(2).unwrap());
        cluster.members.try_into().unwrap()
    }
}

/// Carries packets in one direction, until the devices are deleted with their namespace.
fn carry(from: Arc<Iface>, to: Arc<Iface>, delay: Duration, mbit: u64) {
    let (sender, packets) = mpsc::channel();
    thread::spawn(move || {
        let mut packet = [0; 9100];
        let mut busy_until = Instant::now();
        while let Ok(length) = from.recv(&mut packet) {
            let now = Instant::now();
            if busy_until < now + QUEUE {
                busy_until = busy_until.max(now) + Duration::from_nanos(length as u64 * 8000 / mbit);
                _ = sender.send((busy_until + delay, packet[..length].to_vec()));
            }
        }
    });
    thread::spawn(move || {
        for (due, packet) in packets {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            _ = to.send(&packet);
        }
    });
}
