//! Tests of what an operator does on an ordinary day: invite, get, restore, hand out tokens, audit, and ask the doctor.

mod adopting;
mod backups;
mod denylists;
mod doctor;
mod editing;
mod file_systems;
mod following;
mod getting;
mod inventory;
mod inviting;
mod name_keys;
mod name_speed;
mod node_calls;
mod node_names;
mod ownership;
mod passwords;
mod publishing;
mod quotas;
mod restoring;
mod tenant_routes;
mod tenants;
mod tokens;
mod typing;
mod upgrading;

use cluster_testkit::{
    content_peer::ContentPeer,
    http::{Connection, Response},
    one_peer::port_in,
    service::{Programs, Service},
};
use std::process::Command;

const REST: &str = "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS";
const PINNING: &str = "CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS";
const PROXY: &str = "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS";

/// How a program has ended.
#[derive(Debug)]
struct Ran {
    code: i32,
    out: String,
    err: String,
}

impl Ran {
    fn of(command: &mut Command) -> Self {
        let output = command.output().unwrap();
        let [out, err] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
        Self { code: output.status.code().unwrap(), out, err }
    }

    #[track_caller]
    fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:?}");
        self.out
    }

    #[track_caller]
    fn fails_with(&self, text: &str) {
        assert!(
            self.code != 0 && (self.out.contains(text) || self.err.contains(text)),
            "no {text:?} in {self:?}"
        );
    }
}

fn ctl(peer: &Service, arguments: &[&str]) -> Ran {
    Ran::of(Command::new(Programs::build().unwrap().ctl).args(["--host", peer.rest()]).args(arguments))
}

/// Runs a script of bash in the peer's temporary folder, where `ctl` talks to the peer. It ends at the first failure.
fn script(peer: &ContentPeer, text: &str) -> Ran {
    let (programs, mut bash) = (Programs::build().unwrap(), Command::new("bash"));
    bash.args(["-ec", &format!("ctl() {{ \"$CTL\" --host \"$REST\" \"$@\"; }}\n{text}")])
        .current_dir(peer.path(""));
    Ran::of(bash.env("CTL", programs.ctl).env("REST", peer.peer.rest()))
}

/// `request` is method, path and body, with a space between them.
fn send(peer: &ContentPeer, api: &str, token: &str, request: &str) -> Response {
    let parts = Vec::from_iter(request.splitn(3, ' ').chain([""]));
    let headers = [("Authorization", format!("Bearer {token}"))];
    let mut connection = Connection::open(port_in(&peer.peer, api).unwrap()).unwrap();
    connection.request_with_headers(parts[0], parts[1], &headers, parts[2].as_bytes()).unwrap()
}

/// Returns the status and the body of the answer.
fn answer(peer: &ContentPeer, api: &str, token: &str, request: &str) -> (u16, String) {
    let response = send(peer, api, token, request);
    (response.status, String::from_utf8_lossy(&response.body).into_owned())
}

/// Makes a tenant, and returns a token of it with all scopes.
fn tenant(peer: &ContentPeer, name: &str, limits: &str) -> String {
    script(
        peer,
        &format!(
            "ctl tenant create {name} {limits} >/dev/null; ctl token create --tenant {name} --scope admin"
        ),
    )
    .ok()
}

/// Runs a script in which `ctl` sends `token`.
fn script_of(peer: &ContentPeer, token: &str, text: &str) -> Ran {
    script(peer, &format!("export CLUSTER_TOKEN={token}\n{text}"))
}

/// Waits until a tenant is charged so many pins and bytes.
#[track_caller]
fn until_charged(peer: &ContentPeer, name: &str, pins: u64, bytes: u64) {
    let usage = || String::from_utf8(peer.rest("GET", &format!("/tenants/{name}")).unwrap().body).unwrap();
    let wanted = format!("\"pins\":{pins},\"bytes\":{bytes},");
    peer.until(&wanted, || Ok(usage().contains(&wanted)))
        .unwrap_or_else(|error| panic!("{}\n{error}", usage()));
}
