//! One password for all APIs, and the doctor's word about each that has none.

use cluster_e2e::operator::{Ran, ctl};
use cluster_testkit::{
    http::Connection,
    peer::{Holder::Node, TestPeer, port_in},
    programs::Programs,
    service::Service,
};
use std::fs;

fn open_doors(peer: &Service) -> Vec<String> {
    let report = String::from_utf8(peer.command(&["doctor"]).unwrap().stdout).unwrap();
    let causes = report.lines().filter(|line| line.contains("(open-api)"));
    causes.map(|line| line.split_once(" but ").unwrap().1.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn init_protects_all_three_apis_and_the_doctor_names_each_open_one() {
    let half = TestPeer::start(Node, &[("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "ann:word")]).unwrap();
    assert_eq!(open_doors(&half.peer), ["api.pinsvcapi", "api.ipfsproxy"]);
    assert!(half.peer.log_with("does not guard").contains("does not guard api.pinsvcapi and api.ipfsproxy"));
    let invite = || ctl(&half.peer, &["--basic-auth", "ann:word", "peers", "invite"]).ok();
    let program = Programs::build().unwrap().service;
    let users = half.path("users");

    let mut init = std::process::Command::new(&program);
    let joined = Ran::of(init.arg("-c").arg(half.path("open")).args([
        "init",
        "--ipfs",
        "embedded",
        "--join",
        &invite(),
    ]));
    assert!(joined.err.contains("passwords of the inviting peer"), "{joined:?}");
    let invited = fs::read_to_string(half.path("open/service.toml")).unwrap();
    assert_eq!(invited.matches("\"word\"").count(), 3, "an API lacks the password");
    fs::write(&users, "ann:later").unwrap();
    let mut remedy = std::process::Command::new(&program);
    let set =
        Ran::of(remedy.arg("-c").arg(half.path("open")).args(["init", "--credentials-file"]).arg(&users));
    assert!(set.err.contains("no other setting") && half.path("open/join-through").exists(), "{set:?}");

    let arguments = ["--join", &invite(), "--credentials-file", users.to_str().unwrap()];
    let init = || Service::init_with(&program, &arguments, &half.path("closed"), "/ip4/127.0.0.1/tcp/1", &[]);
    fs::write(&users, "hunter2\n").unwrap();
    let refusal = init().unwrap_err().to_string();
    assert!(refusal.contains("user:password") && !refusal.contains("hunter2"), "{refusal}");
    fs::write(&users, "\u{feff}bob:pass:word\r\n").unwrap();
    let mut closed = init().unwrap();
    closed.start().unwrap();
    for api in ["RESTAPI_HTTPLISTEN", "PINSVCAPI_HTTPLISTEN", "IPFSPROXY_LISTEN"] {
        let port = port_in(&closed, &format!("CLUSTER_{api}MULTIADDRESS")).unwrap();
        assert_eq!(Connection::open(port).unwrap().request("POST", "/pins").unwrap().status, 401, "{api}");
    }
    ctl(&closed, &["--basic-auth", "bob:pass:word", "version"]).ok();
    // These are the other peer's.
    assert_eq!(open_doors(&closed), ["api.pinsvcapi", "api.ipfsproxy"]);
}
