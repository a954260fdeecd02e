use crate::{
    Cid, PeerId, Pin, ReplicationFactors,
    placement::{self, Occasion, PeerSpace, PeerSpaces, Spread},
    planner::{
        CopyState, Obstacle, PinCopies,
        liveness::{Liveness, LivenessOfPeers},
        step::{Context, Step},
    },
    policy::Policy,
};
use rand::{RngExt, SeedableRng, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;

/// Running peers with room, and one pin that is complete on its holders.
struct Cluster {
    spaces: PeerSpaces,
    liveness: LivenessOfPeers,
    pin: Pin,
}

impl Cluster {
    /// Makes one peer for each of `places`, such as `"east/rack1"`. The earlier ones are emptier. The policy `p` allows only `eu`.
    fn new(places: &[impl AsRef<str>]) -> (Self, Vec<PeerId>) {
        let only = vec!["group=eu".parse().unwrap()];
        let (peers, layout) = placement::tests::layout(places, Policy { only, ..Policy::default() });
        let space = |(peer, used): (&PeerId, u64)| {
            let space = PeerSpace {
                daemon: *peer,
                capacity: 1000,
                free: 1000 - used,
                held: Some(used),
                shares_blocks: false,
                is_measuring: false,
                fetches_outside: false,
                takes_pins: true,
                may_confirm: true,
                cut_off_from: Vec::new(),
            };
            (*peer, space)
        };
        let spaces = PeerSpaces { peers: peers.iter().zip(0..).map(space).collect(), layout };
        let liveness = LivenessOfPeers(peers.iter().map(|peer| (*peer, Liveness::Staying)).collect());
        (Self { spaces, liveness, pin: Pin::new(Cid::default()) }, peers)
    }

    fn pin_on(&mut self, holders: &[PeerId], min: usize) {
        self.pin.allocations = holders.to_vec();
        self.pin.options.replication = ReplicationFactors { min: min as i32, max: holders.len() as i32 };
    }

    fn set(&mut self, peer: PeerId, liveness: Liveness) {
        self.liveness.0.insert(peer, liveness);
    }

    fn step(&self, pin: &Pin) -> Step {
        let running = pin.allocations.iter().filter(|peer| self.liveness.of(peer).is_up());
        let copies = running.map(|peer| (*peer, CopyState::Complete)).collect();
        let found = PinCopies { copies, size: 1, ..PinCopies::new(pin.clone()) };
        Context { liveness: &self.liveness, spaces: &self.spaces, heals: true, is_moving: false }
            .next_step(&found)
    }

    /// Returns the holders once the planner rests.
    fn settled(&self) -> Vec<PeerId> {
        let mut pin = self.pin.clone();
        for _ in 0..20 {
            match self.step(&pin) {
                Step::Widen(takers) => pin.allocations.extend(takers),
                Step::Narrow(holders) => pin.allocations = holders,
                Step::Rest => return pin.allocations,
                step => panic!("{step:?}"),
            }
        }
        panic!("the pin never rests")
    }

    /// Tries each peer that has no copy as the one further holder.
    fn best_spread(&self, staying: &[PeerId], takers: &[PeerId]) -> Spread {
        takers
            .iter()
            .map(|taker| self.spaces.layout.rule("").tags.spread(&[staying, &[*taker]].concat()))
            .max()
            .unwrap()
    }
}

#[test]
fn a_drain_waits_for_the_silent_peer_of_its_site_but_healing_does_not() {
    let (mut cluster, p) = Cluster::new(&["east", "east", "west", "west"]);
    cluster.pin_on(&[p[0], p[2]], 2);
    cluster.set(p[3], Liveness::Away);
    cluster.set(p[2], Liveness::Leaving { is_up: true });
    assert_eq!(cluster.step(&cluster.pin), Step::Stuck(Obstacle::HolderAway));
    cluster.set(p[3], Liveness::Lost);
    assert_eq!(cluster.settled(), p[..2]);
    cluster.set(p[3], Liveness::Away);
    cluster.set(p[2], Liveness::Lost);
    assert_eq!(cluster.settled(), p[..2]);
}

#[test]
fn a_drain_goes_to_a_named_peer_and_waits_for_it() {
    let (mut cluster, p) = Cluster::new(&["us", "eu", "eu", "eu"]);
    cluster.pin_on(&p[1..3], 2);
    cluster.pin.named = p[1..].to_vec();
    cluster.set(p[2], Liveness::Leaving { is_up: true });
    assert_eq!(cluster.settled(), [p[1], p[3]]);
    cluster.set(p[3], Liveness::Away);
    assert_eq!(cluster.step(&cluster.pin), Step::Stuck(Obstacle::HolderAway));
}

#[test]
fn a_forbidden_copy_moves_and_stays_only_while_it_is_needed() {
    let (mut cluster, p) = Cluster::new(&["us", "us", "eu", "eu"]);
    cluster.pin_on(&p[1..3], 2);
    cluster.pin.options.set_policy("p");
    assert_eq!(cluster.settled(), p[2..]);
    cluster.set(p[3], Liveness::Lost);
    assert_eq!(cluster.step(&cluster.pin), Step::Stuck(Obstacle::NoAllowedPeer));
    cluster.pin_on(&p[1..3], 1);
    assert_eq!(cluster.settled(), [p[2]]);
}

#[test]
fn a_drain_a_removal_and_healing_reach_the_best_spread() {
    for seed in 0..500 {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let count = random.random_range(5..10);
        let places = Vec::from_iter(
            (0..count).map(|_| format!("{}/{}", random.random_range(0..3), random.random_range(0..2))),
        );
        let (mut cluster, mut peers) = Cluster::new(&places);
        peers.shuffle(&mut random);
        let (holders, takers) = peers.split_at(random.random_range(2..5));
        cluster.pin_on(holders, random.random_range(1..=holders.len()));
        let (gone, staying) = holders.split_first().unwrap();
        let best = cluster.best_spread(staying, takers);

        for fate in [Liveness::Leaving { is_up: true }, Liveness::Lost] {
            cluster.set(*gone, fate);
            assert_eq!(
                cluster.spaces.layout.rule("").tags.spread(&cluster.settled()),
                best,
                "seed {seed}, {fate:?}"
            );
        }
        let rule = cluster.spaces.layout.rule("");
        let tags = &rule.tags;
        let candidates =
            placement::order(peers[1..].to_vec(), &rule, Occasion { staying, ..Occasion::default() });
        let policy = cluster.pin.options.replication.policy().unwrap();
        let after_removal = placement::allocate_after_removal(policy, staying, &candidates, tags).unwrap();
        assert_eq!(tags.spread(&after_removal), best, "seed {seed}, removal");
    }
}
