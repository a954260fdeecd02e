//! The benchmark: puts real peer processes under load, and measures the machine's own limits as a baseline.

mod cluster;
mod connection;
mod control;
mod figures;
pub mod file_cache;
mod histogram;
mod import_file;
mod launch;
mod limits;
mod load;
mod measure;
mod median;
mod peer;
mod process;
mod procfs;
mod program;
mod report;
mod server;
mod settings;
mod stage;
mod stream;
mod stub;
mod suite;
mod sync_probe;
pub mod table;
pub mod timing;

pub use launch::{Measurement, run_selected};
pub use median::median;
pub use procfs::{cpu_seconds, disk_bytes};
pub use program::{main, stub_main};
