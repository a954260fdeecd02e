//! Acts as an operator or a tenant would: with shell scripts, and with requests that carry a token.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use crate::kubo_rpc::ipfs_function;
use cluster_testkit::{
    http::{Connection, Response},
    peer::{TestPeer, port_in},
    programs::Programs,
    service::Service,
};
use serde_json::Value;
use std::process::Command;

/// The variable with the address of the REST API.
pub const REST: &str = "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS";

/// The same for the Pinning Service API.
pub const PINNING: &str = "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS";

/// The same for the IPFS proxy.
pub const PROXY: &str = "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS";

/// How a program has ended.
#[derive(Debug)]
pub struct Ran {
    /// The exit status.
    pub code: i32,
    /// Standard output, trimmed.
    pub out: String,
    /// Standard error, trimmed.
    pub err: String,
}

impl Ran {
    /// Runs `command` to its end.
    pub fn of(command: &mut Command) -> Self {
        let output = command.output().unwrap();
        let [out, err] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
        Self { code: output.status.code().unwrap(), out, err }
    }

    /// Asserts success, and returns the output.
    #[track_caller]
    pub fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:?}");
        self.out
    }

    /// Asserts a failure that mentions `text`.
    #[track_caller]
    pub fn fails_with(&self, text: &str) {
        assert!(
            self.code != 0 && (self.out.contains(text) || self.err.contains(text)),
            "no {text:?} in {self:?}"
        );
    }
}

/// Runs `cluster-ctl` against `peer`.
pub fn ctl(peer: &Service, arguments: &[&str]) -> Ran {
    Ran::of(Command::new(Programs::build().unwrap().ctl).args(["--host", peer.rest()]).args(arguments))
}

/// Runs a script of bash in the peer's temporary folder, where `ctl` talks to the peer and `service` works on its
/// folder. It ends at the first failure.
pub fn script(peer: &TestPeer, text: &str) -> Ran {
    let programs = Programs::build().unwrap();
    let mut bash = Command::new("bash");
    let functions = r#"ctl() { "$CTL" --host "$REST" "$@"; }; service() { "$SERVICE" -c peer "$@"; }"#;
    bash.args(["-ec", &format!("{functions}\n{text}")]).current_dir(peer.path(""));
    bash.env("XDG_CACHE_HOME", peer.path("cache"));
    Ran::of(bash.env("CTL", programs.ctl).env("SERVICE", programs.service).env("REST", peer.peer.rest()))
}

/// `request` is method, path and body, with a space between them.
pub fn send(peer: &TestPeer, api: &str, token: &str, request: &str) -> Response {
    let parts = Vec::from_iter(request.splitn(3, ' ').chain([""]));
    let headers = [("Authorization", format!("Bearer {token}"))];
    let mut connection = Connection::open(port_in(&peer.peer, api).unwrap()).unwrap();
    connection.request_with_headers(parts[0], parts[1], &headers, parts[2].as_bytes()).unwrap()
}

/// Returns the status and the body of the answer.
pub fn answer(peer: &TestPeer, api: &str, token: &str, request: &str) -> (u16, String) {
    let response = send(peer, api, token, request);
    (response.status, String::from_utf8_lossy(&response.body).into_owned())
}

/// Makes a tenant, and returns a token of it with all scopes.
pub fn tenant(peer: &TestPeer, name: &str, limits: &str) -> String {
    script(
        peer,
        &format!(
            "ctl tenant create {name} {limits} >/dev/null; ctl token create --tenant {name} --scope admin"
        ),
    )
    .ok()
}

/// Runs a script in which `ctl` sends `token`.
pub fn script_of(peer: &TestPeer, token: &str, text: &str) -> Ran {
    script(peer, &format!("export CLUSTER_TOKEN={token}\n{text}"))
}

/// Waits until a tenant is charged so many pins and bytes.
#[track_caller]
pub fn until_charged(peer: &TestPeer, name: &str, pins: u64, bytes: u64) {
    let usage = || String::from_utf8(peer.rest("GET", &format!("/tenants/{name}")).unwrap().body).unwrap();
    let wanted = format!("\"pins\":{pins},\"bytes\":{bytes},");
    peer.until(&wanted, || Ok(usage().contains(&wanted)))
        .unwrap_or_else(|error| panic!("{}\n{error}", usage()));
}

/// As [`script`], where `ipfs` also talks to the peer's proxy.
pub fn script_with_ipfs(peer: &TestPeer, text: &str) -> Ran {
    script(peer, &format!("{}\n{text}", ipfs_function(peer)))
}

/// As [`script_with_ipfs`] with a token. A failure inside a pipeline ends it too.
pub fn run(peer: &TestPeer, token: &str, text: &str) -> Ran {
    script_of(peer, token, &format!("set -o pipefail\n{}\n{text}", ipfs_function(peer)))
}

/// Repeats [`run`] until it prints `expected`.
#[track_caller]
pub fn until_prints(peer: &TestPeer, token: &str, text: &str, expected: &str) {
    until_ran(
        peer,
        &format!("{text} prints {expected}"),
        || run(peer, token, text),
        |ran| ran.out == expected,
    );
}

/// Repeats `command` until its outcome satisfies `holds`.
#[track_caller]
pub fn until_ran(peer: &TestPeer, what: &str, command: impl Fn() -> Ran, holds: impl Fn(Ran) -> bool) {
    let waited = peer.until(what, || Ok(holds(command())));
    assert!(waited.is_ok(), "{:?}\n{waited:?}", command());
}

/// Repeats [`script_with_ipfs`] until it succeeds.
#[track_caller]
pub fn until_ok(peer: &TestPeer, text: &str) {
    until_ran(peer, text, || script_with_ipfs(peer, text), |ran| ran.code == 0);
}

/// Gets a JSON document from the REST API.
pub fn json(peer: &TestPeer, path: &str) -> Value {
    serde_json::from_slice(&peer.rest("GET", path).unwrap().body).unwrap()
}
