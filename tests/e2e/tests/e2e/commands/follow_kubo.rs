//! A new user follows a cluster whose configuration is published under an IPNS name, in a private network of real
//! Kubos. All pins arrive, they stay when the network is cut, and only the trusted peer can remove any.

use cluster_client::{Cid, api_types::PinOptions};
use cluster_testkit::{
    cluster::{pinset, random_secret},
    file_server::FileServer,
    follower::{Follower, NAME, Running, published, published_by_go},
    kubo::{Kubo, KuboBinary},
    mock_kubo::MockKubo,
    peer::{Holder, LIMIT, Mock, TestPeer},
    waiting::holds_within,
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{collections::BTreeSet, fs};

/// The number of concurrent pin requests.
const AT_ONCE: usize = 32;

/// The cluster being followed: a single trusted peer, whose Kubo holds all the content.
struct Publisher {
    one: TestPeer<Kubo>,
    secret: String,
    pins: Vec<Cid>,
}

impl Publisher {
    async fn start(count: usize) -> Self {
        let secret = random_secret().unwrap();
        let mut one =
            TestPeer::new("crdt", Holder::Kubo.start_kubo(None).unwrap(), &[("CLUSTER_SECRET", &secret)])
                .unwrap();
        // The publisher must trust only itself, because followers accept every change that it merges.
        let id = one.peer.id().to_owned();
        one.peer.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", &id);
        one.start_again().unwrap();
        let folder = one.path("content");
        fs::create_dir(&folder).unwrap();
        for number in 0..count {
            fs::write(folder.join(number.to_string()), format!("content {number} of {secret}")).unwrap();
        }
        let added = one.ipfs.ipfs(&["add", "-r", "-Q", "--pin=false", folder.to_str().unwrap()]).unwrap();
        let listed = one.ipfs.ipfs(&["ls", "--size=false", "--resolve-type=false", &added]).unwrap();
        let pins: Vec<Cid> =
            listed.lines().map(|line| line.split(' ').next().unwrap().parse().unwrap()).collect();
        assert_eq!(pins.iter().collect::<BTreeSet<_>>().len(), count);
        let publisher = Self { one, secret, pins };
        publisher.pin_all().await;
        publisher
    }

    async fn pin_all(&self) {
        let pins = stream::iter(&self.pins).map(|cid| async move {
            self.one.pin(cid, &PinOptions { name: format!("name of {cid}"), ..PinOptions::default() }).await
        });
        pins.buffer_unordered(AT_ONCE).try_collect::<Vec<_>>().await.unwrap();
    }

    /// Publishes a text under the IPNS name of the Kubo, and returns the name.
    fn publish(&self, text: &str) -> String {
        let file = self.one.path("published");
        fs::write(&file, text).unwrap();
        let cid = self.one.ipfs.add(&file).unwrap();
        let name = self.one.ipfs.ipfs(&["name", "publish", "--quieter", &format!("/ipfs/{cid}")]).unwrap();
        assert!(name.starts_with('k'), "{name}");
        name
    }

    /// Returns the output expected from `cluster-follow list` when all `pins` have this `status`.
    fn lines(&self, status: &str, pins: &[Cid]) -> String {
        let lines: BTreeSet<String> =
            pins.iter().map(|cid| format!("{status:<20} {cid} name of {cid}\n")).collect();
        lines.into_iter().collect()
    }
}

fn sorted(list: &str) -> String {
    list.split_inclusive('\n').collect::<BTreeSet<_>>().into_iter().collect()
}

/// Starts a peer that has the cluster's secret and trusts the publisher, but is trusted by nobody.
async fn untrusted(publisher: &Publisher) -> TestPeer<MockKubo> {
    let trust = ("CLUSTER_CRDT_TRUSTEDPEERS", publisher.one.peer.id());
    let mut one = TestPeer::new("crdt", Mock, &[("CLUSTER_SECRET", &publisher.secret), trust]).unwrap();
    one.peer.join(&[publisher.one.peer.swarm_address()]);
    one.start_again().unwrap();
    let has_all = async || pinset(&one.client).await.unwrap().len() == publisher.pins.len();
    assert!(holds_within(LIMIT, has_all).await, "{}", one.peer.log_text());
    one
}

async fn until_list_is<D>(follower: &Follower<D>, running: &mut Running, what: &str, wanted: &str) {
    follower.until_listed(running, what, |list| sorted(list) == wanted).await.unwrap();
}

async fn stop<D>(follower: &Follower<D>, running: &mut Running) {
    assert!(follower.said(&[NAME, "stop"]).await.unwrap().contains("has stopped"));
    assert_eq!(running.until_ended().await.unwrap(), Some(0), "{}", running.log().unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pins_are_followed_and_stay_without_the_network() {
    follow(100).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "soak"]
async fn a_thousand_pins_are_followed_and_stay_without_the_network() {
    follow(1000).await;
}

async fn follow(count: usize) {
    let mut publisher = Publisher::start(count).await;
    let gate = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    gate.connect(&publisher.one.ipfs).unwrap();
    let name = publisher.publish(&published_by_go(&publisher.one).unwrap());
    let gateway = gate.gateway().unwrap();

    // One follower resolves the IPNS name, in each accepted form, through its own Kubo's gateway. The other uses a URL.
    // Addressing the gateway as `localhost` makes it respond with a redirect.
    let mut by_name = Follower::beside_kubo(gate).unwrap();
    let called = gateway.replace("127.0.0.1", "localhost");
    for (gateway, spelling) in
        [(&gateway, format!("/ipns/{name}")), (&gateway, format!("ipns://{name}")), (&called, name.clone())]
    {
        let said = by_name.said(&[NAME, "init", "--gateway", gateway, &spelling]).await.unwrap();
        assert!(said.contains(&format!("  {gateway}/ipns/{name}\n")), "{said}");
        let info = by_name.said(&[NAME, "info"]).await.unwrap();
        assert!(info.contains(&format!("Available ({gateway}/ipns/{name})\n")), "{info}");
        by_name.said(&[NAME, "remove", "--force"]).await.unwrap();
    }
    by_name.said(&[NAME, "init", "--gateway", &gateway, &format!("ipns://{name}")]).await.unwrap();
    let by_url = Follower::beside_mock().await.unwrap();
    let mut server = FileServer::start(&published(&publisher.one).unwrap()).unwrap();
    by_url.said(&[NAME, "init", &server.url("/service.toml")]).await.unwrap();

    let all = publisher.lines("pinned", &publisher.pins);
    let mut running = [by_name.start(&[NAME, "run"]).unwrap(), by_url.start(&[NAME, "run"]).unwrap()];
    until_list_is(&by_name, &mut running[0], "all pins by name", &all).await;
    until_list_is(&by_url, &mut running[1], "all pins by URL", &all).await;
    let info = by_name.said(&[NAME, "info"]).await.unwrap();
    assert!(info.contains(&format!("Sync: {count} pins: {count} pinned, 0 pinning, 0 errors | ")), "{info}");
    let held: BTreeSet<String> = by_name.ipfs.pins("recursive").unwrap().into_iter().collect();
    assert!(publisher.pins.iter().all(|cid| held.contains(&cid.to_string())));

    // An untrusted peer removes a pin, then the trusted one removes another. Only the second unpin may take effect.
    let stranger = untrusted(&publisher).await;
    let taken = publisher.pins[0];
    let kept = publisher.pins[1];
    stranger.unpin(&kept).await.unwrap();
    assert_eq!(pinset(&stranger.client).await.unwrap().len(), count - 1);
    publisher.one.unpin(&taken).await.unwrap();
    let left: Vec<Cid> = publisher.pins.iter().filter(|cid| **cid != taken).copied().collect();
    let rest = publisher.lines("pinned", &left);
    until_list_is(&by_name, &mut running[0], "the trusted unpin by name", &rest).await;
    until_list_is(&by_url, &mut running[1], "the trusted unpin by URL", &rest).await;
    let is_gone = async || !by_name.ipfs.pins("recursive").unwrap().contains(&taken.to_string());
    assert!(
        holds_within(LIMIT, is_gone).await,
        "the IPFS daemon still has it:\n{}",
        running[0].log().unwrap()
    );

    // With the cluster down and the configuration unavailable, both followers start from their cached configuration.
    stop(&by_name, &mut running[0]).await;
    stop(&by_url, &mut running[1]).await;
    publisher.one.peer.kill().unwrap();
    publisher.one.ipfs.kill().unwrap();
    by_name.ipfs.ipfs(&["config", "--json", "Addresses.Gateway", "[]"]).unwrap();
    by_name.ipfs.restart().unwrap();
    server.shut();
    let offline = publisher.lines("offline", &left);
    running = [by_name.start(&[NAME, "run"]).unwrap(), by_url.start(&[NAME, "run"]).unwrap()];
    for running in &mut running {
        running.until_logged("cannot fetch the configuration: using the cached copy ").await.unwrap();
        running.until_logged("peer started").await.unwrap();
    }
    until_list_is(&by_name, &mut running[0], "the pins without a network", &rest).await;
    until_list_is(&by_url, &mut running[1], "the pins without a network", &rest).await;
    stop(&by_name, &mut running[0]).await;
    stop(&by_url, &mut running[1]).await;
    assert_eq!(sorted(&by_name.said(&[NAME, "list"]).await.unwrap()), offline);
    assert_eq!(sorted(&by_url.said(&[NAME, "list"]).await.unwrap()), offline);

    // The untrusted peer's unpin was otherwise valid: it takes effect once the follower trusts that peer.
    let ids = format!("{},{}", publisher.one.peer.id(), stranger.peer.id());
    by_name.set_variable("CLUSTER_CRDT_TRUSTEDPEERS", &ids);
    by_name.set_variable("CLUSTER_PEERADDRESSES", stranger.peer.swarm_address());
    let mut running = by_name.start(&[NAME, "run"]).unwrap();
    let without: Vec<Cid> = left.iter().filter(|cid| **cid != kept).copied().collect();
    let wanted = publisher.lines("pinned", &without);
    until_list_is(&by_name, &mut running, "the stranger's unpin", &wanted).await;
    stop(&by_name, &mut running).await;
}
