//! The version of Go IPFS Cluster that this suite stands in for.

/// Expands to the version that peers and scripts compare. It is a macro, so that `concat!` takes it.
#[macro_export]
macro_rules! go_cluster_version {
    () => {
        "1.1.6"
    };
}
