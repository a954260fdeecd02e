//! The harness of the benchmarks: command line, repetition, statistics, tables, and what a process uses. The private
//! modules are the benchmark `suite`, which puts real peers under load.

mod cluster;
mod connection;
mod control;
mod figures;
pub mod file_cache;
mod import_file;
pub mod launch;
mod limits;
mod load;
mod measure;
mod peer;
mod process;
pub mod procfs;
mod program;
mod report;
mod server;
mod settings;
mod stage;
pub mod statistics;
mod stream;
mod stub;
mod suite;
mod sync_probe;
pub mod table;
pub mod timing;

pub use limits::machine;
pub use program::run_suite;
