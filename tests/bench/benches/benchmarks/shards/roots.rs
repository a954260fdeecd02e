//! What roots at rest cost: two peers with few of them, beside two with many.

use super::generated::{Generated, content};
use cluster_bench::{procfs::cpu_seconds, table::Table, timing::take_turns};
use cluster_e2e::operator::{script, until_ok};
use cluster_testkit::{cluster::Cluster, http::Connection, peer::Holder::Node};
use std::{
    thread::sleep,
    time::{Duration, Instant},
};

const FEW: u64 = 200;

/// The most processor time with many roots, as a multiple of that with few.
const BAR: f64 = 1.1;

/// The kernel counts processor time in steps of 10 ms, and idle peers use little.
const IDLE: Duration = Duration::from_mins(3);

/// Longer than the pause after which a store tidies up.
const QUIET_FOR: Duration = Duration::from_secs(35);

/// Two peers are quiet below this share of a core.
const QUIET_BELOW: f64 = 0.05;

const SET_UP_LIMIT: Duration = Duration::from_mins(15);

const ROUNDS: u32 = 20;
const UPLOADS_PER_TURN: u32 = 10;
const PASSES_PER_TURN: u32 = 10;
const PAGES_PER_TURN: u32 = 5;

/// Two peers. The first holds all shards, and the second reads from it.
struct Pair {
    cluster: Cluster,
    /// [`FEW`] of the roots, each with its path on the gateway and its content.
    samples: Vec<(String, String)>,
    uploads: u32,
}

impl Pair {
    fn with_roots(count: u64) -> Self {
        let mut cluster =
            Cluster::start("crdt", &[Node; 2], &[("CLUSTER_EMBEDDED_STORAGEMAX", "20GB")]).unwrap();
        let holder = cluster.id(0).to_owned();
        let generated = Generated::new(count, holder.parse().unwrap());
        // All roots are made alike, so the few stand for the many.
        assert!(count > FEW || generated.is_at_rest());
        let sample = |number: u64| (format!("/ipfs/{}", generated.roots[number as usize]), content(number));
        let samples = Vec::from_iter((0..FEW).map(|place| sample(place * count / FEW)));
        let folder = cluster.members[0].path("");
        generated.write(&folder);

        let upload = format!("ctl add -Q --format car --no-pin --replication 1 --allocs {holder} blocks.car");
        script(&cluster.members[0], &upload).ok();
        for member in &mut cluster.members {
            member.peer.stop().unwrap();
        }
        let import = format!(
            "service state import --force --tables '{}' '{}'",
            folder.join("tables.json").display(),
            folder.join("pins.json").display()
        );
        for member in &cluster.members {
            script(member, &import).ok();
        }
        for member in &mut cluster.members {
            member.limit = SET_UP_LIMIT;
            member.start_again().unwrap();
        }

        let pair = Self { cluster, samples, uploads: 0 };
        pair.until_quiet(Duration::from_secs(5));
        until_ok(&pair.cluster.members[0], "ctl health content");
        // Shards without their claims or their record would be listed too.
        assert_eq!(script(&pair.cluster.members[1], "ctl pin ls | wc -l").ok(), count.to_string());
        pair.read(1);
        pair
    }

    fn processor_time(&self) -> Duration {
        let seconds =
            self.cluster.members.iter().map(|member| cpu_seconds(member.peer.pid().unwrap()).unwrap());
        Duration::from_secs_f64(seconds.sum())
    }

    fn until_quiet(&self, window: Duration) {
        let began = Instant::now();
        loop {
            let before = self.processor_time();
            sleep(window);
            if self.processor_time().saturating_sub(before) < window.mul_f64(QUIET_BELOW) {
                return;
            }
            assert!(began.elapsed() < SET_UP_LIMIT, "the peers do not come to rest");
        }
    }

    /// Returns the processor time that `work` takes, with what the peers do for it soon afterwards.
    fn cost(&mut self, work: impl FnOnce(&mut Self)) -> Duration {
        let before = self.processor_time();
        work(self);
        sleep(Duration::from_secs(1));
        self.processor_time().saturating_sub(before)
    }

    fn read(&self, passes: u32) {
        let mut gateway = Connection::open(self.cluster.members[1].ipfs.gateway).unwrap();
        for _ in 0..passes {
            for (path, expected) in &self.samples {
                assert_eq!(gateway.request("GET", path).unwrap().body, expected.as_bytes(), "{path}");
            }
        }
    }

    fn upload(&mut self, count: u32) {
        let socket = self.cluster.members[0].peer.socket().unwrap();
        let path = "/add?shard=true&shard-size=65536&replication-min=1&replication-max=1";
        let headers = [("Content-Type", "multipart/form-data; boundary=part".to_owned())];
        for number in self.uploads..self.uploads + count {
            let form = format!(
                "--part\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\n{number:1000}\r\n--part--\r\n"
            );
            // The peer closes the connection after an upload.
            let mut api = Connection::open_to(&socket).unwrap();
            let response = api.request_with_headers("POST", path, &headers, form.as_bytes()).unwrap();
            assert_eq!((response.status, response.stream_error), (200, None));
        }
        self.uploads += count;
    }

    fn time_first_pages(&self, query: &str) -> Duration {
        let began = Instant::now();
        for _ in 0..PAGES_PER_TURN {
            self.cluster.members[0].rest_text(&format!("/allocations?{query}")).unwrap();
        }
        began.elapsed()
    }
}

/// Records the time for each of so many `units`, and returns the ratio.
fn record(table: &mut Table, row: &str, [few, many]: [Duration; 2], units: f64) -> f64 {
    let ratio = many.div_duration_f64(few);
    table.column("200 roots")(row, 1000.0 * few.as_secs_f64() / units);
    table.column("many roots")(row, 1000.0 * many.as_secs_f64() / units);
    table.column("ratio")(row, ratio);
    ratio
}

/// Compares `many` roots with [`FEW`], and returns whether the figures are within their bar.
pub(super) fn measure(many: u64, table: &mut Table) -> bool {
    let mut pairs = [FEW, many.max(FEW)].map(Pair::with_roots);
    pairs[1].until_quiet(QUIET_FOR);

    // Both pairs rest at the same time, so the machine's drift affects them alike.
    let before = pairs.each_ref().map(Pair::processor_time);
    sleep(IDLE);
    let idle = [0, 1].map(|side| pairs[side].processor_time().saturating_sub(before[side]));

    let rounds = ROUNDS as usize;
    let reads = take_turns(rounds, |side| pairs[side].cost(|pair| pair.read(PASSES_PER_TURN)));
    for (order, query) in [("by CID", "limit=100"), ("newest first", "limit=100&order=newest")] {
        let pages = take_turns(rounds, |side| pairs[side].time_first_pages(query));
        record(table, &format!("roots: first page {order}, ms"), pages, f64::from(ROUNDS * PAGES_PER_TURN));
    }
    // The uploads come last, because they add roots.
    let uploads = take_turns(rounds, |side| pairs[side].cost(|pair| pair.upload(UPLOADS_PER_TURN)));

    let costs = [
        ("an idle second", idle, IDLE.as_secs_f64()),
        ("a read", reads, f64::from(ROUNDS * PASSES_PER_TURN) * FEW as f64),
        ("an upload", uploads, f64::from(ROUNDS * UPLOADS_PER_TURN)),
    ];
    let ratios = costs.map(|(what, times, units)| {
        record(table, &format!("roots: processor time of {what}, ms (bar: {BAR} times)"), times, units)
    });
    ratios.iter().all(|ratio| *ratio <= BAR)
}
