//! Tests that Kubo's `ipfs` command can use a peer's IPFS proxy as its daemon, and that its pins become cluster pins.

use cluster_client::{Cid, TrackerStatus};
use cluster_testkit::{
    cids::made_up_cid,
    cluster::Cluster,
    files::fill_folder,
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary, write_random},
    peer::{TestPeer, port_in},
    service::Service,
};
use serde_json::Value;
use std::{
    fs,
    io::Write,
    process::{Command, Output, Stdio},
};

/// CID of a folder without entries.
const EMPTY_FOLDER: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

/// A peer with a real Kubo. `ipfs` commands can run against the proxy or against the Kubo.
struct Proxied {
    one: TestPeer<Kubo>,
    /// Multiaddress of the proxy.
    api: String,
}

impl Proxied {
    fn start(environment: &[(&str, &str)]) -> Self {
        let one = TestPeer::with_kubo(environment).unwrap();
        Self { api: format!("/ip4/127.0.0.1/tcp/{}", port_of(&one.peer)), one }
    }

    /// Runs a command of `ipfs` against the proxy.
    fn run(&self, arguments: &[&str], input: &str) -> Output {
        let program = KuboBinary::find_or_build(None).unwrap();
        let mut command = Command::new(program.path());
        // Point `IPFS_PATH` away from any real repository, so that `ipfs` cannot pick up another daemon's address.
        command.env("IPFS_PATH", self.one.path("nowhere")).env("IPFS_TELEMETRY", "off");
        command.args(["--api", &self.api]).args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child.wait_with_output().unwrap()
    }

    #[track_caller]
    fn ipfs(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments, "");
        assert!(output.status.success(), "{arguments:?}: {output:?}\n{}", self.one.peer.log_text());
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    #[track_caller]
    fn fails(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments, "");
        assert!(!output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stderr).unwrap().trim().to_owned()
    }

    fn request(&self, method: &str, path: &str, headers: &[(&str, String)]) -> Response {
        Connection::open(port_of(&self.one.peer))
            .unwrap()
            .request_with_headers(method, path, headers, b"")
            .unwrap()
    }

    async fn name_of(&self, cid: &str) -> Option<String> {
        let pin = self.one.client.allocation(&cid.parse().unwrap()).await;
        pin.ok().map(|pin| pin.options.name)
    }
}

/// Returns the port of a peer's proxy.
fn port_of(peer: &Service) -> u16 {
    port_in(peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn ipfs_add_prints_the_same_with_the_proxy() {
    let proxied = Proxied::start(&[]);
    let folder = proxied.one.path("site");
    fill_folder(&folder).unwrap();
    let path = folder.to_str().unwrap();
    for options in [
        &["-r"][..],
        &["-r", "-w"],
        &["-r", "--cid-version=1"],
        &["-r", "--raw-leaves", "--chunker=size-1000"],
        &["-r", "--chunker=rabin"],
        &["-r", "--chunker=buzhash", "--progress"],
        &["-r", "--trickle", "--inline", "--hash=blake3"],
        &["-r", "--preserve-mode", "--preserve-mtime"],
        &["-r", "--mode=0640", "--mtime=1700000000"],
        &["-r", "--empty-dirs=false"],
    ] {
        let of_daemon = proxied.one.ipfs.ipfs(&[&["add", "--pin=false"], options, &[path]].concat());
        assert_eq!(proxied.ipfs(&[&["add"], options, &[path]].concat()), of_daemon.unwrap(), "{options:?}");
        if let Some(last) = proxied.ipfs(&[&["add", "-Q"], options, &[path]].concat()).lines().last() {
            assert!(proxied.name_of(last).await.is_some(), "{options:?}: {last} is not pinned");
        }
    }
    assert_eq!(proxied.ipfs(&["add", "-r", "--silent", path]), "");
    let root = proxied.ipfs(&["add", "-r", "-Q", "--pin-name=site", path]);
    assert_eq!(proxied.name_of(&root).await.unwrap(), "site");
    proxied.one.until_tracked(&root.parse().unwrap(), TrackerStatus::Pinned).await.unwrap();
    assert!(proxied.one.pinned("recursive").unwrap().contains(&root));

    // Adding several files at once pins each of them.
    let files = ["one", "two"].map(|name| {
        fs::write(proxied.one.path(name), name).unwrap();
        proxied.one.path(name).to_str().unwrap().to_owned()
    });
    for cid in proxied.ipfs(&["add", "-q", &files[0], &files[1]]).lines() {
        assert!(proxied.name_of(cid).await.is_some(), "{cid}");
    }

    // `--to-files` works: the file is also in Kubo's MFS.
    let three = proxied.one.path("three");
    fs::write(&three, "three").unwrap();
    let three = three.to_str().unwrap();
    let hashed = proxied.ipfs(&["add", "-Q", "--only-hash", three]);
    assert_eq!(proxied.name_of(&hashed).await, None);
    assert_eq!(proxied.ipfs(&["add", "-Q", "--to-files=/", three]), hashed);
    assert_eq!(proxied.ipfs(&["files", "read", "/three"]), "three");
    assert!(proxied.name_of(&hashed).await.is_some());
    let unpinned = proxied.run(&["add", "-Q", "--pin=false"], "no pin");
    let unpinned = String::from_utf8(unpinned.stdout).unwrap();
    assert_eq!(proxied.name_of(unpinned.trim()).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn ipfs_pin_commands_change_the_pinset() {
    let proxied = Proxied::start(&[]);
    let cids: Vec<String> = (0..3).map(|n| proxied.one.add_random(1000 + n).unwrap().to_string()).collect();
    let [first, second, third] = &cids[..] else { panic!() };
    // Remove the empty-folder pin that every fresh Kubo repository has.
    proxied.one.ipfs.ipfs(&["pin", "rm", EMPTY_FOLDER]).unwrap();
    assert_eq!(proxied.ipfs(&["pin", "ls"]), "");
    assert_eq!(proxied.ipfs(&["pin", "add", "--name=a", first]), format!("pinned {first} recursively"));
    assert_eq!(
        proxied.ipfs(&["pin", "add", "--recursive=false", "--progress", &format!("/ipfs/{second}")]),
        format!("pinned {second} directly")
    );
    proxied.one.until_tracked(&second.parse().unwrap(), TrackerStatus::Pinned).await.unwrap();
    for arguments in [
        &["--type=recursive"][..],
        &["--type=direct"],
        &["--type=recursive", "--stream"],
        &["--quiet", first],
        &["--stream", second, first],
    ] {
        let arguments = [&["pin", "ls"], arguments].concat();
        proxied.one.until_tracked(&first.parse().unwrap(), TrackerStatus::Pinned).await.unwrap();
        assert_eq!(proxied.ipfs(&arguments), proxied.one.ipfs.ipfs(&arguments).unwrap(), "{arguments:?}");
    }
    // `pin ls` shows and filters by the pin names in the cluster's pinset.
    for (option, listed) in [("--names", 2), ("--name=a", 1), ("--name=b", 0)] {
        let pins = proxied.ipfs(&["pin", "ls", option]);
        assert_eq!(pins.lines().count(), listed, "{option}: {pins}");
        assert_eq!(pins.contains(&format!("{first} recursive a")), listed > 0, "{option}: {pins}");
    }
    for arguments in [&["pin", "ls", third][..], &["pin", "rm", third], &["pin", "ls", "--type=x"]] {
        let of_daemon = proxied.one.ipfs.ipfs(arguments).unwrap_err().to_string();
        let text = proxied.fails(arguments);
        let message = of_daemon.split_once("Error: ").unwrap().1.trim();
        assert!(text.contains(message), "{text}\n{message}");
    }

    assert_eq!(proxied.ipfs(&["pin", "update", first, third]), format!("updated {first} to {third}"));
    assert_eq!((proxied.name_of(first).await, proxied.name_of(third).await), (None, Some("a".to_owned())));
    proxied.ipfs(&["pin", "update", third, third]);
    assert!(proxied.name_of(third).await.is_some());
    assert!(proxied.ipfs(&["pin", "rm", third]).contains(third));
    // `pin add` accepts CIDs on standard input, in the format of `pin ls -q`.
    let piped = proxied.run(&["pin", "add"], &format!("{first}\n{third}\n"));
    assert_eq!(
        String::from_utf8(piped.stdout).unwrap(),
        format!("pinned {first} recursively\npinned {third} recursively\n")
    );

    // A pin whose content is unavailable is still listed, and can be removed.
    let lost = made_up_cid(1).unwrap().to_string();
    proxied.ipfs(&["pin", "add", &lost]);
    assert!(proxied.ipfs(&["pin", "ls"]).contains(&lost));
    proxied.ipfs(&["pin", "rm", &lost]);
    assert!(!proxied.ipfs(&["pin", "ls"]).contains(&lost));
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_blocks_and_imports_are_pinned_and_other_calls_are_forwarded() {
    let proxied = Proxied::start(&[]);
    let put = |arguments: &[&str], input: &str| {
        let output = proxied.run(arguments, input);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let block = put(&["block", "put", "--pin"], "block");
    let object = put(&["dag", "put", "--pin"], r#"{"a":1}"#);
    for cid in [&block, &object] {
        assert!(proxied.name_of(cid).await.is_some(), "{cid}");
        proxied.one.until_tracked(&cid.parse().unwrap(), TrackerStatus::Pinned).await.unwrap();
    }
    let other = put(&["block", "put"], "other");
    assert_eq!(proxied.name_of(&other).await, None);
    assert!(proxied.run(&["dag", "put", "--pin"], "no JSON").status.code() != Some(0));

    // Import a CAR file exported by another Kubo.
    let elsewhere = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let folder = proxied.one.path("site");
    fill_folder(&folder).unwrap();
    let root = elsewhere.ipfs(&["add", "-r", "-Q", folder.to_str().unwrap()]).unwrap();
    let car = proxied.one.path("site.car");
    elsewhere.export_car(&root, &car).unwrap();
    let imported = proxied.ipfs(&["dag", "import", "--stats", car.to_str().unwrap()]);
    assert!(imported.contains(&format!("Pinned root\t{root}\tsuccess")), "{imported}");
    assert!(imported.contains("Imported"), "{imported}");
    assert!(proxied.name_of(&root).await.is_some());

    // Forward several megabytes in both directions.
    let large = proxied.one.path("large");
    write_random(&large, 5_000_000).unwrap();
    let cid = proxied.one.ipfs.add(&large).unwrap();
    let got = proxied.run(&["cat", &cid], "").stdout;
    assert!(got == fs::read(&large).unwrap(), "{} bytes came", got.len());
    proxied.ipfs(&["files", "write", "--create", "/it's here", large.to_str().unwrap()]);
    assert!(proxied.ipfs(&["files", "stat", "/it's here"]).contains("Size: 5000000"));
    assert_eq!(proxied.ipfs(&["id"]), proxied.one.ipfs.ipfs(&["id"]).unwrap());
    // This error comes in a trailer, which the proxy must forward.
    let missing = proxied.fails(&["--offline", "cat", &made_up_cid(2).unwrap().to_string()]);
    assert!(missing.contains("not find"), "{missing}");

    let stat = proxied.ipfs(&["repo", "stat"]);
    for line in ["NumObjects:", "RepoSize:", "StorageMax:", "RepoPath:", "Version:"] {
        let value = stat.lines().find_map(|found| found.strip_prefix(line)).unwrap_or_default().trim();
        assert!(!["", "0"].contains(&value), "{line} {stat}");
    }
    assert!(proxied.ipfs(&["repo", "stat", "--size-only"]).contains("RepoSize:"));
    let collected = proxied.ipfs(&["repo", "gc"]);
    assert!(collected.contains(&format!("removed {other}")), "{collected}");
    assert!(!collected.contains(&block), "{collected}");
}

#[tokio::test(flavor = "multi_thread")]
async fn web_pages_are_refused_and_users_must_log_in() {
    let users = [("CLUSTER_IPFSPROXY_BASICAUTHCREDENTIALS", "ann:secret")];
    let open = Proxied::start(&[]);
    let closed = Proxied::start(&users);
    assert_eq!(open.request("POST", "/api/v0/version", &[]).status, 200);
    assert_eq!(open.request("GET", "/api/v0/version", &[]).status, 405);
    let cid = made_up_cid(1).unwrap();
    let pinned = open.request("GET", &format!("/api/v0/pin/add?arg={cid}"), &[]);
    assert_eq!(
        serde_json::from_slice::<Value>(&pinned.body).unwrap(),
        serde_json::json!({"Pins": [cid.to_string()]})
    );
    // Kubo refuses cross-origin browser requests. The proxy must refuse them too.
    for header in [
        ("Origin", "https://evil.example"),
        ("User-Agent", "Mozilla/5.0"),
        ("Referer", "https://evil.example/"),
    ] {
        let remove = format!("/api/v0/pin/rm?arg={cid}");
        let refused = open.request("POST", &remove, &[(header.0, header.1.to_owned())]);
        assert_eq!(refused.status, 403, "{header:?}");
    }
    assert!(open.name_of(&cid.to_string()).await.is_some());

    let refused = closed.fails(&["id"]);
    assert!(refused.contains("unauthorized: no auth provided"), "{refused}");
    assert!(closed.fails(&["--api-auth=basic:ann:x", "pin", "ls"]).contains("unauthorized"));
    let id = closed.one.ipfs.ipfs(&["id"]).unwrap();
    assert_eq!(closed.ipfs(&["--api-auth=basic:ann:secret", "id"]), id);
    let ann = [("Authorization", "Basic YW5uOnNlY3JldA==".to_owned())];
    let token: Value = serde_json::from_slice(&closed.request("POST", "/token", &ann).body).unwrap();
    let token = format!("--api-auth=bearer:{}", token["token"].as_str().unwrap());
    let lost: Cid = made_up_cid(1).unwrap();
    closed.ipfs(&[&token, "pin", "add", &lost.to_string()]);
    assert!(closed.ipfs(&[&token, "pin", "ls"]).contains(&lost.to_string()));
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_blocks_are_allocated_to_this_peer_and_repo_stat_adds_up_all() {
    let once = [("CLUSTER_REPLICATIONFACTORMIN", "1"), ("CLUSTER_REPLICATIONFACTORMAX", "1")];
    let cluster = Cluster::with_kubos(2, &once).await.unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    let form = [("Content-Type", "multipart/form-data; boundary=b".to_owned())];
    for member in &cluster.members {
        let port = port_of(&member.peer);
        for number in 0..3 {
            let part = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n";
            let body = format!("{part}{} {number}\r\n--b--\r\n", member.peer.id());
            let mut proxy = Connection::open(port).unwrap();
            let put =
                proxy.request_with_headers("POST", "/api/v0/block/put?pin=true", &form, body.as_bytes());
            let put: Value = serde_json::from_slice(&put.unwrap().body).unwrap();
            let pin = member.client.allocation(&put["Key"].as_str().unwrap().parse().unwrap()).await.unwrap();
            let holders: Vec<String> = pin.allocations.unwrap().iter().map(ToString::to_string).collect();
            assert_eq!(holders, [member.peer.id()]);
        }
        let stat = Connection::open(port).unwrap().request("POST", "/api/v0/repo/stat").unwrap();
        let stat: Value = serde_json::from_slice(&stat.body).unwrap();
        let own: Value =
            serde_json::from_str(&member.ipfs.ipfs(&["repo", "stat", "--enc=json"]).unwrap()).unwrap();
        assert_eq!(stat["StorageMax"].as_u64(), own["StorageMax"].as_u64().map(|max| 2 * max));
        assert!(stat["RepoSize"].as_u64() > own["RepoSize"].as_u64(), "{stat} {own}");
        assert_eq!((&stat["NumObjects"], &stat["RepoPath"]), (&own["NumObjects"], &own["RepoPath"]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn options_and_settings_mean_what_they_mean_to_kubo() {
    let proxied = Proxied::start(&[]);
    let kubo = &proxied.one.ipfs;
    let folder = proxied.one.path("site");
    let form = [("Content-Type", "multipart/form-data; boundary=b".to_owned())];
    let part = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n";
    let body = format!("{part}{}\r\n--b--\r\n", "content".repeat(100));
    let kubo_port = kubo.api().rsplit('/').next().unwrap().parse().unwrap();
    for query in [
        "w=true&s=size-10&t=true",
        "wrap-with-directory&raw-leaves=&chunker=",
        "cid-base=base36",
        "n&w&cid-base=f",
    ] {
        let [of_proxy, of_kubo] = [port_of(&proxied.one.peer), kubo_port].map(|port| {
            let path = format!("/api/v0/add?{query}");
            let answer =
                Connection::open(port).unwrap().request_with_headers("POST", &path, &form, body.as_bytes());
            String::from_utf8(answer.unwrap().body).unwrap()
        });
        assert_eq!(of_proxy, of_kubo, "{query}");
    }
    assert_eq!(proxied.ipfs(&["pin", "ls"]).lines().count(), 3, "`n` pins nothing");

    fill_folder(&folder).unwrap();
    let path = folder.to_str().unwrap();
    let root = proxied.ipfs(&["add", "-r", "-Q", "-n", path]);
    assert_eq!(proxied.ipfs(&["add", "-r", "--silent", "--cid-base=base32", "--to-files=/", path]), "");
    assert!(proxied.name_of(&root).await.is_some());
    let link = format!("ipfs://{root}");
    for arguments in
        [&["pin", "ls", "--cid-base=base32", &link][..], &["pin", "add", "--cid-base=base16", &link]]
    {
        assert_eq!(proxied.ipfs(arguments), kubo.ipfs(arguments).unwrap(), "{arguments:?}");
    }
    assert!(proxied.fails(&["pin", "rm", "--recursive=false", &root]).ends_with("is pinned recursively"));
    assert_eq!(proxied.request("POST", &format!("/api/v0/pin/rm?arg={root}&r=no"), &[]).status, 500);
    assert!(proxied.name_of(&root).await.is_some());
    let direct = made_up_cid(1).unwrap().to_string();
    proxied.ipfs(&["pin", "add", "--recursive=false", &direct]);
    proxied.ipfs(&["pin", "rm", "--recursive=false", &direct]);

    let settings = r#"{"CidVersion":1,"HashFunction":"blake3","UnixFSChunker":"size-500","UnixFSRawLeaves":false,
        "UnixFSFileMaxLinks":3,"UnixFSDAGLayout":"trickle","UnixFSHAMTDirectoryMaxFanout":16,
        "UnixFSHAMTDirectorySizeThreshold":"0.1kB","UnixFSHAMTDirectorySizeEstimation":"block"}"#;
    kubo.ipfs(&["config", "--json", "Import", settings]).unwrap();
    let repo = tempfile::tempdir().unwrap();
    let offline = |arguments: &[&str]| {
        let mut command = Command::new(KuboBinary::find_or_build(None).unwrap().path());
        let output = command.env("IPFS_PATH", repo.path()).args(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    // A running Kubo takes the threshold only at its next start, so another one says what is right.
    offline(&["init", "--profile=test"]);
    offline(&["config", "--json", "Import", settings]);
    for options in [&[][..], &["-n"], &["--trickle=false", "--raw-leaves", "--hash=sha2-256"]] {
        let arguments = [&["add", "-r", "-Q", path], options].concat();
        assert_eq!(proxied.ipfs(&arguments), offline(&arguments), "{options:?}");
    }
}
