//! Tests of what an operator does on an ordinary day: invite, get, restore, hand out tokens, audit, and ask the doctor.

mod doctor;
mod getting;
mod inviting;
mod restoring;
mod tokens;

use cluster_testkit::service::{Programs, Service};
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
