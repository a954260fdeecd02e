//! Shared test utilities: real peers and Kubo daemons on free loopback ports, mocks, simulators, simulated power cuts,
//! and small or failing disks.

pub mod connector_conformance;
pub mod content;
pub mod defects;
pub mod dice;
#[cfg(target_os = "linux")]
pub mod failing_disk;
pub mod file_server;
pub mod home_router;
#[cfg(feature = "hostile")]
pub mod hostile;
pub mod kubo;
#[cfg(feature = "many-peers")]
pub mod many_peers;
pub mod mock_kubo;
pub mod name_author;
pub mod name_server;
pub mod operator_simulator;
#[cfg(target_os = "linux")]
pub mod own_network;
pub mod planner_simulator;
pub mod ports;
#[cfg(target_os = "linux")]
pub mod powercut;
pub mod raft_simulator;
pub mod seeds;
pub mod service;
pub mod simulation;
pub mod simulator;
#[cfg(target_os = "linux")]
pub mod small_disk;
pub mod stored;
#[cfg(target_os = "linux")]
pub mod two_sides;
pub mod waiting;
