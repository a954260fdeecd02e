use super::*;

/// The links to one peer, whose connections are numbered in the order of their creation.
struct Fixture {
    links: Links,
    peer: PeerId,
    samples: HashMap<ConnectionId, Sample>,
}

fn id(number: usize) -> ConnectionId {
    ConnectionId::new_unchecked(number)
}

impl Fixture {
    fn with(paths: &[Path]) -> Self {
        let mut fixture = Self { links: Links::default(), peer: PeerId::random(), samples: HashMap::new() };
        paths.iter().for_each(|path| fixture.connect(*path));
        fixture
    }

    fn connect(&mut self, path: Path) {
        let id = id(self.samples.len());
        self.samples.insert(id, Sample { received: 1, has_heartbeats: true, has_calls: false });
        if let Some(relay) = path.relay() {
            self.links.on_circuit(self.peer, relay, path.is_limited());
        }
        self.links.on_connected(self.peer, id, path.relay());
    }

    fn sample(&mut self, number: usize) -> &mut Sample {
        self.samples.get_mut(&id(number)).unwrap()
    }

    /// Runs some ticks in which only `working` receive bytes, and returns the connections that were closed.
    fn run(&mut self, ticks: u32, working: &[usize]) -> Vec<ConnectionId> {
        let tick = |_| {
            working.iter().for_each(|number| self.sample(*number).received += 1);
            self.links.on_tick(|_, id| self.samples[&id])
        };
        (0..ticks).flat_map(tick).collect()
    }

    fn path(&self) -> Option<Path> {
        Some(self.links.link(&self.peer)?.path)
    }
}

#[test]
fn a_silent_connection_is_closed_only_for_an_unlimited_one_that_works() {
    let mut links = Fixture::with(&[Path::Direct]);
    let relay = PeerId::random();
    assert_eq!((links.run(SILENT_TICKS, &[]), links.path()), (vec![], Some(Path::Direct)));
    assert_eq!((links.run(1, &[]), links.path()), (vec![], None));
    links.connect(Path::Limited(relay));
    assert_eq!((links.run(30, &[1]), links.path()), (vec![], Some(Path::Limited(relay))));
    links.connect(Path::Relayed(relay));
    assert_eq!((links.run(1, &[1]), links.path()), (vec![id(0)], Some(Path::Relayed(relay))));
}

#[test]
fn a_frozen_peer_keeps_all_its_connections() {
    let mut links = Fixture::with(&[Path::Direct; 2]);
    assert_eq!([links.run(3, &[1]), links.run(30, &[]), links.run(30, &[0, 1])].concat(), []);
    assert_eq!(links.path(), Some(Path::Direct));
}

#[test]
fn a_circuit_is_closed_once_a_direct_connection_has_lasted_and_its_calls_have_ended() {
    let mut links = Fixture::with(&[Path::Direct, Path::Relayed(PeerId::random())]);
    assert_eq!((links.run(STABLE_TICKS - 1, &[0, 1]), links.path()), (vec![], Some(Path::Direct)));
    links.sample(1).has_calls = true;
    assert_eq!([links.run(30, &[0]), links.run(30, &[0, 1])].concat(), []);
    links.sample(1).has_calls = false;
    assert_eq!(links.run(1, &[0, 1]), [id(1)]);
}

#[test]
fn a_connection_without_heartbeats_is_never_silent_and_must_answer_to_replace_a_circuit() {
    let mut links = Fixture::with(&[Path::Direct, Path::Relayed(PeerId::random())]);
    links.sample(0).has_heartbeats = false;
    assert_eq!((links.run(30, &[1]), links.path()), (vec![], Some(Path::Direct)));
    assert_eq!(links.run(1, &[0, 1]), [id(1)]);
}

#[test]
fn the_oldest_of_too_many_connections_is_closed() {
    assert_eq!(Fixture::with(&[Path::Direct; 5]).run(30, &[0, 1, 2, 3, 4]), [id(0)]);
}

#[tokio::test(start_paused = true)]
async fn a_direct_path_that_keeps_stalling_gives_way_to_a_relay_for_a_while() {
    let mut links = Fixture::with(&[Path::Direct]);
    let relayed = Path::Relayed(PeerId::random());
    for stalled in [0, 1] {
        links.run(SILENT_TICKS + 1, &[]);
        links.connect(Path::Direct);
        assert_eq!(links.run(1, &[stalled + 1]), [id(stalled)]);
    }
    assert_eq!((links.run(1, &[2]), links.path()), (vec![], Some(Path::Direct)));
    links.connect(relayed);
    assert_eq!((links.run(1, &[2, 3]), links.path()), (vec![id(2)], Some(relayed)));
    assert!(links.links.avoids_direct(&links.peer));
    tokio::time::advance(AVOID_DIRECT.first).await;
    assert!(!links.links.avoids_direct(&links.peer));
}

#[tokio::test(start_paused = true)]
async fn a_peer_is_not_unresponsive_while_its_bytes_arrive() {
    let mut links = Fixture::with(&[Path::Direct]);
    links.run(1, &[0]);
    links.links.on_request(links.peer);
    for (working, is_unresponsive) in [(&[0][..], false), (&[], true)] {
        tokio::time::advance(SILENCE_LIMIT).await;
        links.run(1, working);
        assert_eq!(links.links.unresponsive_for(&links.peer).is_some(), is_unresponsive);
    }
}
