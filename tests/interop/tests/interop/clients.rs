//! Runs scripts that use popular client libraries (`tests/interop/clients`) against a peer. Scripts for Kubo's RPC API run
//! against both the peer's IPFS proxy and a real Kubo, and must print the same output.

use cluster_testkit::{
    http::Connection,
    kubo::{Kubo, KuboBinary},
    peer::{Holder, LIMIT, TestPeer, port_in},
    programs::Programs,
    waiting::holds_within,
};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

const LOGIN: &str = "ann:secret";
const AUTHORIZATION: &str = "Basic YW5uOnNlY3JldA==";

/// The checks in the client scripts for which the proxy intentionally differs from Kubo. Each entry is the check's name
/// and a substring expected in the proxy's result.
const DIFFERENCES: [(&str, &str); 10] = [
    // The proxy's response omits mode and mtime. The CID proves that both are stored as Kubo stores them.
    ("add with a date", "QmSWwWbGW77inqotRHbRTPpuDhEmyeL2eXpCoq3B2qfpu7"),
    ("add with mode and mtime", "QmZsL26CmFuwqnasgxsbyfLUczCHk5ae84iBSCh6cFyT8S"),
    // The proxy uses the error messages of Go IPFS Cluster.
    ("pin.add of a missing path", "no link named \"nothing\""),
    ("pin.add of no CID", "is not a CID"),
    ("pin.rm of no pin", "not pinned or pinned indirectly"),
    ("pin.update of no pin", "pin is not part of the pinset"),
    // ipfs-http-client does not support per-pin options when adding several pins.
    ("pin.add of several", "is not a CID"),
    // Unlike Kubo, the proxy does not report indirect pins.
    ("pin.ls of paths", "is not pinned"),
    // When there are no pins, Kubo omits a JSON key that clients expect.
    ("pin.ls of nothing", "{}"),
    // Kubo rejects a `pin update` whose target is already pinned, whereas the proxy accepts it.
    ("pin.update to another pin", "Qm"),
];

const REFUSED: &str = "does not support `";

/// Where the embedded node differs from Kubo, besides that.
const NODE_DIFFERENCES: &[(&str, &str)] = &[
    ("block.rm", REFUSED),
    ("refs.local", REFUSED),
    // Kubo searches until the client gives up.
    ("cat what nobody has", "ipld: could not find"),
    // Kubo has one more header for each entry, with the nanoseconds of the current time.
    ("get:", "3003904"),
    ("dag.import of no archive", "the CAR file is cut off"),
];

/// The interpreter and working folder for running the client test scripts written in one language.
struct Runner {
    program: PathBuf,
    folder: PathBuf,
}

impl Runner {
    fn node() -> Self {
        let install = ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"];
        let folder = installed("package-lock.json", &[&install]);
        Self { program: "node".into(), folder }
    }

    fn python() -> Self {
        let list = "requirements.txt";
        let install = ["venv/bin/python", "-m", "pip", "install", "--quiet", "--requirement", list];
        let folder = installed(list, &[&["python3", "-m", "venv", "--clear", "venv"], &install]);
        Self { program: folder.join("venv/bin/python"), folder }
    }

    /// Runs a script and returns what it prints.
    async fn run(&self, arguments: &[&str]) -> String {
        let mut command = tokio::process::Command::new(&self.program);
        command.args(arguments).current_dir(&self.folder).stdin(Stdio::null()).kill_on_drop(true);
        let output = tokio::time::timeout(LIMIT, command.output()).await;
        let output = output.unwrap_or_else(|_| panic!("{arguments:?} did not end in time")).unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{text}\n{}", String::from_utf8_lossy(&output.stderr));
        text
    }
}

/// Copies the client scripts to a folder under `target`, and installs their dependencies there if the dependency file
/// `list` has changed.
fn installed(list: &str, commands: &[&[&str]]) -> PathBuf {
    let programs = Programs::build().unwrap();
    let folder = programs.service.ancestors().nth(2).unwrap().join("clients");
    fs::create_dir_all(&folder).unwrap();
    // Tests run in parallel: one of them installs, the others wait.
    let lock = File::create(folder.join("lock")).unwrap();
    lock.lock().unwrap();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients")).unwrap() {
        let entry = entry.unwrap();
        if entry.path().is_dir() {
            continue;
        }
        let text = fs::read(entry.path()).unwrap();
        let copy = folder.join(entry.file_name());
        if fs::read(&copy).ok().as_ref() != Some(&text) {
            fs::write(copy, text).unwrap();
        }
    }
    let wanted = fs::read(folder.join(list)).unwrap();
    let stamp = folder.join(format!("{list}.installed"));
    if fs::read(&stamp).ok().as_ref() != Some(&wanted) {
        for command in commands {
            let status = Command::new(command[0]).args(&command[1..]).current_dir(&folder).status().unwrap();
            assert!(status.success(), "{}", command.join(" "));
        }
        fs::write(stamp, wanted).unwrap();
    }
    folder
}

/// Returns a swarm address at which local processes can dial `kubo`.
fn swarm_address(kubo: &Kubo) -> String {
    let addresses = kubo.ipfs(&["id", "--format=<addrs>"]).unwrap();
    addresses.lines().find(|address| address.starts_with("/ip4/127.0.0.1/tcp/")).unwrap().to_owned()
}

fn url(multiaddress: &str) -> String {
    format!("http://127.0.0.1:{}", multiaddress.rsplit('/').next().unwrap())
}

/// Runs a script against a peer's proxy and against a Kubo, and compares the output.
async fn proxy_behaves_like_kubo(runner: Runner, script: &[&str], takes_url: bool) {
    let daemon = thread::spawn(|| Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap());
    let one = TestPeer::with_kubo(&[]).unwrap();
    let daemon = daemon.join().unwrap();
    let proxy =
        format!("/ip4/127.0.0.1/tcp/{}", port_in(&one.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap());
    let run = async |api: &str, other: &Kubo, name: &str| {
        let files = one.path(name);
        fs::create_dir(&files).unwrap();
        let api = if takes_url { url(api) } else { api.to_owned() };
        runner.run(&[script, &[&api, &swarm_address(other), files.to_str().unwrap()]].concat()).await
    };
    let (expected, printed) =
        tokio::join!(run(daemon.api(), &one.ipfs, "daemon"), run(&proxy, &daemon, "proxy"));
    assert_same(&expected, &printed, &[], &one.peer.log_text());
}

/// Compares the outputs of a script. `more` are differences besides [`DIFFERENCES`]; a name stands for all that begin so.
fn assert_same(expected: &str, printed: &str, more: &[(&str, &str)], log: &str) {
    let expected: Vec<_> = expected.lines().collect();
    let printed: Vec<_> = printed.lines().collect();
    assert!(expected.len() > 50, "{expected:?}");
    let mut differences = Vec::new();
    for (of_daemon, of_peer) in expected.iter().zip(&printed) {
        // Ignore empty `Name` fields: the proxy includes pin names only when the client asks for them.
        let same = of_daemon.replace("\"Name\": \"\", ", "") == of_peer.replace("\"Name\": \"\", ", "");
        let is_known = DIFFERENCES.iter().any(|(name, part)| {
            of_peer.strip_prefix(name).is_some_and(|rest| rest.starts_with(": ") && rest.contains(part))
        });
        if !same
            && !is_known
            && !more.iter().any(|(name, part)| of_peer.starts_with(name) && of_peer.contains(part))
        {
            differences.push(format!("Kubo:  {of_daemon}\nproxy: {of_peer}"));
        }
    }
    assert!(differences.is_empty(), "{}\n{log}", differences.join("\n"));
    assert_eq!(printed.len(), expected.len(), "{printed:?}");
}

/// Asserts that a client script printed `ok` for all of its checks.
#[track_caller]
fn all_are_good(printed: &str) {
    let bad: Vec<&str> = printed.lines().filter(|line| !line.starts_with("ok ")).collect();
    assert!(bad.is_empty() && printed.lines().count() > 10, "{}\n{printed}", bad.join("\n"));
}

#[tokio::test]
#[ignore = "needs node"]
async fn kubo_rpc_client_works_with_the_proxy() {
    let node = Runner::node();
    proxy_behaves_like_kubo(node, &["kubo-rpc-client.js", "kubo-rpc-client"], true).await;
}

#[tokio::test]
#[ignore = "needs node"]
async fn ipfs_http_client_works_with_the_proxy() {
    let node = Runner::node();
    proxy_behaves_like_kubo(node, &["kubo-rpc-client.js", "ipfs-http-client"], true).await;
}

#[tokio::test]
#[ignore = "needs node"]
async fn both_javascript_clients_work_with_an_embedded_node() {
    let runner = Runner::node();
    for client in ["kubo-rpc-client", "ipfs-http-client"] {
        let kubo = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
        let peer = TestPeer::start(Holder::Node, &[]).unwrap();
        let proxy = port_in(&peer.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap().to_string();
        let run = async |api: &str| {
            let files = tempfile::tempdir().unwrap();
            runner.run(&["kubo-rpc-client.js", client, &url(api), "", files.path().to_str().unwrap()]).await
        };
        let (expected, printed) = tokio::join!(run(kubo.api()), run(&proxy));
        assert_same(&expected, &printed, NODE_DIFFERENCES, &peer.peer.log_text());
    }
}

#[tokio::test]
#[ignore = "needs python"]
async fn ipfshttpclient_works_with_the_proxy() {
    let python = Runner::python();
    proxy_behaves_like_kubo(python, &["with_ipfshttpclient.py"], false).await;
}

#[tokio::test]
#[ignore = "needs python"]
async fn aioipfs_works_with_the_proxy() {
    let python = Runner::python();
    proxy_behaves_like_kubo(python, &["with_aioipfs.py"], false).await;
}

#[tokio::test]
#[ignore = "needs node"]
async fn clients_of_the_rest_api_work() {
    let node = Runner::node();
    let one = TestPeer::with_kubo(&[("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", LOGIN)]).unwrap();
    let api = url(one.peer.rest());
    let kubo = url(one.ipfs.api());
    // Run `ipfs-cluster-api` first, while the pinset is empty: that older library cannot parse a listing of several
    // pins.
    all_are_good(&node.run(&["ipfs-cluster-api.js", &api, LOGIN]).await);
    all_are_good(&node.run(&["nftstorage-ipfs-cluster.js", &api, LOGIN, &kubo]).await);
}

#[tokio::test]
#[ignore = "needs node"]
async fn clients_of_the_pinning_service_api_work() {
    let node = Runner::node();
    let users = [("CLUSTER_PINSVCAPI_BASICAUTHCREDENTIALS", LOGIN)];
    let mut one = TestPeer::with_kubo(&users).unwrap();
    // The Pinning Service API requires an IPFS daemon's address in each response, but peers do not share loopback
    // addresses. So make Kubo announce a DNS address.
    let address = "[\"/dns4/localhost/tcp/9\"]";
    one.ipfs.ipfs(&["config", "--json", "Addresses.AppendAnnounce", address]).unwrap();
    one.ipfs.restart().unwrap();
    one.peer.stop().unwrap();
    one.start_again().unwrap();
    let is_announced = async || {
        let pings = one.rest("GET", "/monitor/metrics/ping").unwrap().body;
        String::from_utf8_lossy(&pings).contains("localhost")
    };
    assert!(holds_within(LIMIT, is_announced).await, "{}", one.peer.log_text());

    let port = port_in(&one.peer, "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let ann = [("Authorization", AUTHORIZATION.to_owned())];
    let token = Connection::open(port).unwrap().request_with_headers("POST", "/token", &ann, b"").unwrap();
    let token: serde_json::Value = serde_json::from_slice(&token.body).unwrap();
    let api = format!("http://127.0.0.1:{port}");
    let token = token["token"].as_str().unwrap();
    let content = one.add_random(1000).unwrap().to_string();
    all_are_good(&node.run(&["pinning-service-client.js", &api, token, &content]).await);

    // The suite deletes all pins that it finds, so another tenant's pin of the same CID shows that it finds only its own.
    let of_operator = async |request: &str| {
        let mut rest =
            Connection::open(port_in(&one.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap()).unwrap();
        serde_json::from_slice::<serde_json::Value>(&rest.request("POST", request).unwrap().body).unwrap()
    };
    let mut tokens = Vec::new();
    for name in ["first", "second"] {
        of_operator(&format!("/tenants/{name}")).await;
        let made = of_operator(&format!("/tenants/{name}/tokens/suite?scope=read,pin,unpin")).await;
        tokens.push(made["token"].as_str().unwrap().to_owned());
    }
    let of_tenant = |token: &str, method, path: &str, body: &str| {
        let bearer = [("Authorization", format!("Bearer {token}"))];
        let answer =
            Connection::open(port).unwrap().request_with_headers(method, path, &bearer, body.as_bytes());
        String::from_utf8(answer.unwrap().body).unwrap()
    };
    let shared = one.add_random(2000).unwrap();
    for token in &tokens {
        assert!(of_tenant(token, "POST", "/pins", &format!(r#"{{"cid":"{shared}"}}"#)).contains("requestid"));
    }
    let suite = async |token: &str| {
        let report = node.run(&["pinning-service-compliance.js", &api, token]).await;
        assert!(report.contains("Summary (9/9 successful)") && !report.contains('❌'), "{report}");
    };
    suite(&tokens[0]).await;
    assert!(of_tenant(&tokens[1], "GET", "/pins", "").contains("\"count\":1,"));
    for name in ["first", "second"] {
        assert_eq!(one.rest("DELETE", &format!("/tenants/{name}?force=true")).unwrap().status, 204);
    }
    let is_gone = async || one.rest("GET", &format!("/allocations/{shared}")).unwrap().status == 404;
    assert!(holds_within(LIMIT, is_gone).await, "{}", one.peer.log_text());
    suite(token).await;
}
