//! `cargo xtask raft-storm`: tests a Raft cluster under kills and network partitions.

#[cfg(target_os = "linux")]
fn main() -> anyhow::Result<std::process::ExitCode> {
    cluster_e2e::raft_storm::main()
}

#[cfg(not(target_os = "linux"))]
fn main() -> anyhow::Result<()> {
    anyhow::bail!("this program runs on Linux only: it divides the network with network namespaces")
}
