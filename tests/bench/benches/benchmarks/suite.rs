//! Whole peers under load through their REST API, beside Go IPFS Cluster.

pub(crate) use cluster_bench::run_suite as run;
