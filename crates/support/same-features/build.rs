//! Cargo ignores `build-dependencies` without this file.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
}
