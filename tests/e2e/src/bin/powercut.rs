//! `cargo xtask powercut`: tests real peers with power cuts and `kill -9`.

#[cfg(target_os = "linux")]
fn main() -> anyhow::Result<std::process::ExitCode> {
    cluster_e2e::powercut::main()
}

#[cfg(not(target_os = "linux"))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program runs on Linux only: it records system calls with strace")
}
