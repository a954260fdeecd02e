//! Tests of hosts, archives, denylists and the routing API, with content that no tool would make.

use super::*;
use bytes::Bytes;
use cluster_core::ports::ContentSource;
use cluster_core::{
    PeerId,
    naming::Assignment,
    ports::{
        BoxFuture, BoxStream,
        content::{SourceError, UploadMessage},
        ipfs_connector::IpfsError,
    },
};
use cluster_ipns::{
    ClusterNames, Dns, Domain, FoundPeer, IpnsName, IpnsRecord, KeepError, NameSources, TxtRecord,
};
use cluster_unixfs::LongCid;
use futures_util::stream;
use http::Response;
use libp2p_identity::Keypair;
use parking_lot::Mutex;
use std::{collections::HashMap, io::Read, time::Duration};

/// Blocks and records, of this peer or of strangers.
#[derive(Default)]
struct Holder {
    blocks: Mutex<HashMap<LongCid, Bytes>>,
    records: Mutex<Vec<IpnsRecord>>,
}

/// A field of protobuf with up to 16,383 bytes.
fn field(tag: u8, bytes: &[u8]) -> Vec<u8> {
    [&[tag << 3 | 2, bytes.len() as u8 | 0x80, (bytes.len() >> 7) as u8], bytes].concat()
}

impl Holder {
    fn put(&self, codec: u64, data: &[u8]) -> LongCid {
        let digest = ring::digest::digest(&ring::digest::SHA256, data);
        let cid = LongCid::new_v1(codec, multihash::Multihash::wrap(0x12, digest.as_ref()).unwrap());
        self.blocks.lock().insert(cid, Bytes::copy_from_slice(data));
        cid
    }

    fn file(&self, text: &str) -> LongCid {
        self.put(0x55, text.as_bytes())
    }

    fn symlink(&self, target: &str) -> LongCid {
        self.put(0x70, &field(1, &[&[8, 4][..], &field(2, target.as_bytes())].concat()))
    }

    fn folder(&self, entries: &[(&str, LongCid)]) -> LongCid {
        let link = |(name, cid): &(&str, LongCid)| {
            field(2, &[field(1, &cid.to_bytes()), field(2, name.as_bytes())].concat())
        };
        self.put(0x70, &entries.iter().flat_map(link).chain(field(1, &[8, 1])).collect::<Vec<_>>())
    }
}

impl ContentBlocks for Holder {
    fn has_block(&self, cid: LongCid) -> BoxFuture<'_, Result<bool, IpfsError>> {
        Box::pin(async move { Ok(self.blocks.lock().contains_key(&cid)) })
    }

    fn get_block(&self, cid: LongCid) -> BoxFuture<'_, Result<Option<Bytes>, IpfsError>> {
        Box::pin(async move { Ok(self.blocks.lock().get(&cid).cloned()) })
    }

    fn upload(&self, _: BoxStream<'static, UploadMessage>) -> BoxFuture<'_, Result<(), IpfsError>> {
        panic!("the gateway stores no blocks")
    }
}

impl std::fmt::Display for Holder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a holder")
    }
}

impl ContentSource for Holder {
    fn fetch<'a>(&'a self, cids: &'a [LongCid]) -> BoxFuture<'a, Result<Vec<Option<Bytes>>, SourceError>> {
        Box::pin(async { Ok(vec![self.blocks.lock().get(&cids[0]).cloned()]) })
    }
}

impl Dns for Holder {
    fn texts(&self, name: String) -> BoxFuture<'_, Result<Vec<TxtRecord>, SourceError>> {
        Box::pin(async move { if name.contains("broken") { Err(SourceError(name)) } else { Ok(Vec::new()) } })
    }
}

fn found(number: u8) -> FoundPeer {
    let id = Keypair::ed25519_from_bytes([number; 32]).unwrap().public().to_peer_id();
    FoundPeer { id, addresses: vec!["/ip6/3fff::1/tcp/4001".parse().unwrap()] }
}

impl PublicRouting for Holder {
    fn this_peer(&self) -> FoundPeer {
        found(0)
    }

    fn providers(&self, _: cid::Cid) -> BoxStream<'static, FoundPeer> {
        Box::pin(stream::repeat(found(1)))
    }

    fn peer(&self, id: PeerId) -> BoxFuture<'_, Option<FoundPeer>> {
        Box::pin(async move { Some(found(1)).filter(|peer| peer.id == id) })
    }

    fn record(&self, name: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(async move { self.records.lock().iter().rfind(|record| record.name() == name).cloned() })
    }

    fn publish(&self, record: IpnsRecord) -> BoxFuture<'_, Result<(), SourceError>> {
        self.records.lock().push(record);
        Box::pin(async { Ok(()) })
    }

    fn strangers(&self) -> Arc<dyn ContentSource> {
        panic!("the gateway is given its sources")
    }
}

impl ClusterNames for Holder {
    fn record(&self, key: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        PublicRouting::record(self, key)
    }

    fn served(&self, _: PeerId) -> BoxFuture<'_, Option<IpnsRecord>> {
        Box::pin(async { None })
    }

    fn assignment(&self, _: &Domain) -> Option<Assignment> {
        None
    }

    fn keep(&self, record: IpnsRecord) -> BoxFuture<'_, Result<(), KeepError>> {
        let mut records = self.records.lock();
        let is_new = !records.iter().any(|kept| kept.name() == record.name() && kept.is_newer_than(&record));
        Box::pin(std::future::ready(is_new.then(|| records.push(record)).ok_or(KeepError::Outdated)))
    }
}

#[derive(Default)]
struct Setup {
    own: Arc<Holder>,
    outside: Arc<Holder>,
    links: String,
    denied: String,
    fetches: bool,
}

struct Client(Arc<Gateway>, #[expect(dead_code, reason = "it holds the records")] Arc<dyn ClusterNames>);

impl Setup {
    fn start(&self) -> Client {
        let cluster: Arc<dyn ClusterNames> = Arc::new(Holder::default());
        let outside = &self.outside;
        let parts = GatewayParts {
            local: self.own.clone(),
            reader: ContentReader::new(Some(self.own.clone()), None, Default::default()),
            strangers: self.fetches.then(|| [outside.clone() as _].into_iter().collect()),
            public: Some(outside.clone()),
            names: Resolver::new(NameSources {
                cluster: Arc::downgrade(&cluster).into(),
                fixed: self.links.parse().unwrap(),
                dns: outside.clone(),
                public: Some(outside.clone()),
            }),
            denylist: Denylist::of(&self.denied),
            subdomain_hosts: vec!["gw.example".to_owned()],
            websites: true,
            own_hosts: Vec::new(),
            routing_api: true,
        };
        Client(Gateway::new(parts), cluster)
    }
}

impl Client {
    async fn send(&self, request: http::request::Builder, body: Vec<u8>) -> Response<Bytes> {
        let (head, ()) = request.body(()).unwrap().into_parts();
        let (head, body) = respond(State(self.0.clone()), head, body.into()).await.into_parts();
        Response::from_parts(head, body.collect().await.unwrap().to_bytes())
    }

    /// Returns the status, and the location or else the body.
    async fn get(&self, host: &str, path: &str) -> String {
        let response = self.send(Request::get(path).header("host", host), Vec::new()).await;
        let text =
            response.headers().get("location").map_or(&response.body()[..], |location| location.as_bytes());
        format!("{} {}", response.status().as_u16(), String::from_utf8_lossy(text))
    }

    async fn expect(&self, host: &str, path: &str, start: &str) {
        let answer = self.get(host, path).await;
        assert!(answer.starts_with(start), "{host}{path}: {answer}");
    }

    async fn put(&self, key: &Keypair, record: Vec<u8>) -> u16 {
        let request = Request::put(format!("/routing/v1/ipns/{}", name(key)));
        self.send(request.header("content-type", headers::RECORD_TYPE), record).await.status().as_u16()
    }
}

fn name(key: &Keypair) -> IpnsName {
    IpnsName::Key(key.public().to_peer_id())
}

fn record(key: &Keypair, path: &str, sequence: u64) -> Vec<u8> {
    IpnsRecord::sign(key, path, sequence, "2999-01-01T00:00:00Z", Duration::from_secs(77))
}

#[tokio::test]
async fn each_site_has_one_origin_and_no_host_gets_into_a_response() {
    let mut setup = Setup::default();
    let own = &setup.own;
    let other = setup.own.file("other");
    let site = own.folder(&[("a b", own.file("page"))]);
    setup.links = format!("my-site.example:/ipfs/{site}");
    let client = setup.start();
    let old = LongCid::new_v0(*site.hash()).unwrap();
    let own_host = format!("{site}.ipfs.gw.example:81");
    let moved = format!("301 http://{site}.ipfs.gw.example:81/a%20b?x=1");
    client.expect("gw.example:81", &format!("/ipfs/{old}/a%20b?x=1"), &moved).await;
    client.expect(&format!("{old}.ipfs.gw.example:81"), "/a%20b?x=1", &moved).await;
    client
        .expect("gw.example", "/ipns/my-site.example", "301 http://my--site-example.ipns.gw.example/")
        .await;
    for host in
        [&own_host, &own_host.to_uppercase(), "my--site-example.ipns.gw.example", "My-Site.example.:81"]
    {
        client.expect(host, "/a%20b", "200 page").await;
        for path in
            [format!("/ipfs/{other}"), format!("/../{other}"), format!("/%2e%2e%2f%2e%2e/ipfs/{other}")]
        {
            client.expect(host, &path, "404").await;
        }
        client.expect(host, &format!("/routing/v1/providers/{other}"), "404").await;
    }
    for host in [
        "gw.example:1@evil.example",
        "gw.example:\"><script>",
        "evilgw.example",
        "[::1]:80",
        "broken.example",
        "",
    ] {
        client.expect(host, &format!("/ipfs/{other}"), "200 other").await;
        assert!(!client.get(&format!("{site}.ipfs.{host}"), "/").await.starts_with("200"), "{host}");
    }
    client.expect("broken.example", "/", "503").await;
    client.expect("x.y.ipfs.gw.example", "/", "400").await;
    client.expect("gw.example", "/ipfs/?uri=ipfs://a%0D%0Ab", "301 /ipfs/a%0D%0Ab").await;
    client.expect("gw.example", "/ipfs/?uri=https://evil.example", "404").await;
}

#[tokio::test]
async fn the_rules_of_a_site_apply_on_its_own_origin_and_stay_inside_it() {
    let mut setup = Setup::default();
    let own = &setup.own;
    let rules = "/page /elsewhere\n/old/* /new/:splat 302\n/up /../secret 200\n/loop /loop 200\n\
                 /proxy http://127.0.0.1:9094/id 200\n/app/* /app/ 200\n/* /page 404";
    let app = own.folder(&[("index.html", own.file("app"))]);
    let site = own.folder(&[("_redirects", own.file(rules)), ("app", app), ("page", own.file("page"))]);
    let parent = own.folder(&[("secret", own.file("secret")), ("site", site)]);
    setup.links = format!("site.example:/ipfs/{parent}/site");
    let client = setup.start();
    for (path, start) in [
        ("/page", "200 page"),
        ("/old/a/b?x=1", "302 /new/a/b?x=1"),
        ("/up", "404 no link"),
        ("/loop", "404 no link"),
        ("/proxy", "501"),
        ("/app/deep/link", "200 app"),
        ("/absent", "404 page"),
        ("/absent?format=raw", "404 no link"),
    ] {
        client.expect("site.example", path, start).await;
    }
    client.expect("", &format!("/ipfs/{site}/old/a"), "404 no link").await;
    let ranged =
        Request::get("http://site.example/absent").header("range", "bytes=0-0").header("if-none-match", "*");
    let response = client.send(ranged, Vec::new()).await;
    assert_eq!((response.status().as_u16(), &response.body()[..]), (404, &b"page"[..]));
    assert_eq!(response.headers()["cache-control"], "public, max-age=60");
}

#[tokio::test]
async fn no_entry_of_an_archive_leaves_its_top_folder() {
    let setup = Setup::default();
    let own = &setup.own;
    let client = setup.start();
    let long = "ä".repeat(100);
    let file = own.file("text");
    let link = own.symlink("/etc");
    let inner = own.folder(&[("../up", file), (&long, file)]);
    let good = own.folder(&[("inner", inner), ("link", link)]);
    let response = client.send(Request::get(format!("/ipfs/{good}?format=tar")), Vec::new()).await;
    let mut archive = ::tar::Archive::new(&response.body()[..]);
    let entries = archive.entries().unwrap().map(|entry| {
        let mut entry = entry.unwrap();
        let mut text = format!("{} ", entry.path().unwrap().display()).replace(&good.to_string(), "");
        entry.read_to_string(&mut text).unwrap();
        text + entry.link_name().unwrap().unwrap_or_default().to_str().unwrap()
    });
    assert_eq!(
        entries.collect::<Vec<_>>(),
        [" ", "/inner ", "/up text", &format!("/inner/{long} text"), "/link /etc"]
    );

    let names = ["..", ".", "", "../x", "/etc/x", "a/b", "a/../../x", "..\\x", "a\0b", &"a".repeat(5000)];
    let mut bad = names.map(|name| own.folder(&[(name, file)])).to_vec();
    bad.push(own.folder(&[("a", link), ("a", own.folder(&[("passwd", file)]))]));
    bad.push(own.folder(&[("a", own.folder(&[("../a", link), ("passwd", file)]))]));
    for cid in bad {
        client.expect("", &format!("/ipfs/{cid}?format=tar"), "500 cannot make a TAR archive").await;
    }
    // This is noticed only after the response has begun.
    let deep = (0..100).fold(file, |below, _| own.folder(&[("a", below)]));
    let (head, body) =
        Request::get(format!("/ipfs/{deep}?format=tar")).body(Body::empty()).unwrap().into_parts();
    let reply = respond(State(client.0.clone()), head, body).await;
    assert!(reply.into_body().collect().await.unwrap_err().to_string().contains("too deep"));
}

#[tokio::test]
async fn what_a_denylist_has_is_gone_in_every_form() {
    let mut setup = Setup::default();
    let own = &setup.own;
    let key = Keypair::generate_ed25519();
    let block = own.file("bad");
    let page = own.file("page");
    let sub = own.folder(&[("index.html", page)]);
    let site = own.folder(&[("block", block), ("page", page), ("sub", sub)]);
    setup.links = format!("site.example:/ipfs/{site},bad.example:/ipfs/{site},via.example:/ipns/bad.example");
    setup.denied =
        format!("/ipfs/{block}\n/ipfs/{site}/sub/index.html\n/ipns/bad.example/*\n/ipns/{}", name(&key));
    let client = setup.start();
    for path in
        ["block", "block?format=raw", "?format=tar", "sub/", "sub/index.html", "%2Fsub%2F%2Findex.html/"]
    {
        client.expect("", &format!("/ipfs/{site}/{path}"), "410").await;
        client.expect("site.example", &format!("/{path}"), "410").await;
    }
    for host in ["bad.example", "via.example", "bad-example.ipns.gw.example"] {
        client.expect(host, "/page", "410").await;
    }
    client.expect("site.example", "/page", "200 page").await;
    client.expect("", &format!("/routing/v1/providers/{block}"), "200 {\"Providers\":[]}").await;
    assert_eq!(client.put(&key, record(&key, "/ipfs/bafkqaaa", 1)).await, 410);
}

#[tokio::test]
async fn only_the_newest_valid_record_is_taken_and_published() {
    let setup = Setup::default();
    let client = setup.start();
    let [key, other] = [(); 2].map(|()| Keypair::generate_ed25519());
    let [old, new] = ["old", "new"].map(|text| format!("/ipfs/{}", setup.own.file(text)));
    let path = format!("/ipns/{}", name(&key));
    let endpoint = format!("/routing/v1/ipns/{}", name(&key));
    client.expect("", &path, "503").await;
    client.expect("", &endpoint, "404").await;
    for (bytes, status) in [
        (record(&key, &old, 1), 200),
        (record(&key, &new, 2), 200),
        (record(&key, &old, 1), 409),
        (record(&other, &old, 3), 400),
        (IpnsRecord::sign(&key, &old, 3, "2001-01-01T00:00:00Z", Duration::ZERO), 400),
        (vec![0; 1 << 20], 400),
    ] {
        assert_eq!(client.put(&key, bytes).await, status);
    }
    assert_eq!(setup.outside.records.lock().len(), 2);
    client.expect("", &path, "200 new").await;
    for url in [endpoint, format!("{path}?format=ipns-record")] {
        let response = client.send(Request::get(url), Vec::new()).await;
        assert_eq!(response.headers()["cache-control"], "public, max-age=77");
        assert_eq!(response.body()[..], record(&key, &new, 2));
    }
    assert_eq!(client.put(&key, record(&key, "/etc/passwd", 3)).await, 200);
    client.expect("", &path, "500").await;
    assert_eq!(client.send(Request::put(new), Vec::new()).await.status(), 405);
}

#[tokio::test]
async fn strangers_are_asked_only_if_the_operator_says_so() {
    let mut setup = Setup::default();
    let held = setup.own.file("held");
    let foreign = setup.outside.file("foreign");
    let key = Keypair::generate_ed25519();
    let bytes = record(&key, &format!("/ipfs/{held}"), 1);
    let published = IpnsRecord::verify(key.public().to_peer_id(), &bytes, cluster_runtime::now());
    setup.outside.records.lock().push(published.unwrap());
    for (fetches, block, named, providers, peers) in
        [(false, "404", "503", 1, 0), (true, "200 foreign", "200 held", 100, 1)]
    {
        setup.fetches = fetches;
        let client = setup.start();
        client.expect("", &format!("/ipfs/{foreign}"), block).await;
        client.expect("", &format!("/ipns/{}", name(&key)), named).await;
        let request =
            Request::get(format!("/routing/v1/providers/{held}")).header("accept", "application/x-ndjson");
        let lines = String::from_utf8(client.send(request, Vec::new()).await.into_body().into()).unwrap();
        assert_eq!(lines.lines().count(), providers);
        let first: serde_json::Value = serde_json::from_str(lines.lines().next().unwrap()).unwrap();
        assert_eq!(
            first,
            serde_json::json!({"Schema": "peer", "ID": found(0).id.to_string(), "Addrs": ["/ip6/3fff::1/tcp/4001"]})
        );
        assert_eq!(
            client.get("", &format!("/routing/v1/peers/{}", found(1).id)).await.matches("Addrs").count(),
            peers
        );
    }
}

#[tokio::test]
async fn a_browser_gets_a_harmless_page_about_a_document() {
    let setup = Setup::default();
    let linked = setup.own.file("text");
    let document = setup.own.put(0x0129, format!(r#"{{"<script>":{{"/":"{linked}"}}}}"#).as_bytes());
    let request = Request::get(format!("/ipfs/{document}")).header("accept", "text/html,*/*");
    let page = String::from_utf8(setup.start().send(request, Vec::new()).await.into_body().into()).unwrap();
    assert!(page.contains(&format!("href=\"/ipfs/{linked}\"")) && page.contains("&lt;script&gt;"), "{page}");
}
