//! The command lines of `cluster-service` and `cluster-follow`, and their configuration.

mod bad_input;
mod ctl_scripts;
mod follow;
mod follow_kubo;
mod random_ports;
mod service_commands;
mod source;
