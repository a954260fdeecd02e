//! Runs the program. Because of these tests, `cargo test --workspace` builds it, which `tests/smoke` needs.

use std::process::Command;

#[test]
fn completions_name_the_program() {
    let printed =
        Command::new(env!("CARGO_BIN_EXE_cluster-follow")).args(["completions", "bash"]).output().unwrap();
    assert!(printed.status.success(), "{printed:?}");
    assert!(String::from_utf8_lossy(&printed.stdout).contains("cluster-follow"));
}

#[test]
fn a_reader_that_has_left_is_no_failure() {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut listing = Command::new(env!("CARGO_BIN_EXE_cluster-follow"));
    let folder = concat!(env!("CARGO_TARGET_TMPDIR"), "/no-followers");
    let ended = listing.args(["--config", folder]).stdout(writer).output().unwrap();
    assert!(ended.status.success() && ended.stderr.is_empty(), "{ended:?}");
}
