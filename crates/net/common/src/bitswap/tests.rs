//! Tests in which peers exchange blocks over streams in memory. Most tests pause the clock; it then jumps to the next
//! timer when all tasks wait.

mod client;
mod hostile;
mod network;
mod server;
mod strangers;
mod walk;
