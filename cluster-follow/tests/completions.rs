//! Runs the program. Because of this test, `cargo test --workspace` builds it, which the tests of `crates/release` need.

use std::process::Command;

#[test]
fn completions_name_the_program() {
    let printed =
        Command::new(env!("CARGO_BIN_EXE_cluster-follow")).args(["completions", "bash"]).output().unwrap();
    assert!(printed.status.success(), "{printed:?}");
    assert!(String::from_utf8_lossy(&printed.stdout).contains("cluster-follow"));
}
