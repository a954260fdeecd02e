//! Tests of what an operator does on an ordinary day: invite, get, restore, hand out tokens, audit, and ask the doctor.

mod denylists;
mod doctor;
mod editing;
mod getting;
mod inviting;
mod passwords;
mod restoring;
mod tokens;
mod typing;

use cluster_testkit::service::{Programs, Service};
use cluster_tests::content_peer::ContentPeer;
use std::process::Command;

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
