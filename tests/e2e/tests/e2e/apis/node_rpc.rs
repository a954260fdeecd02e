//! The proxy of a peer with an embedded node, where Kubo cannot be the oracle. The tier interop has the rest.

mod endless;
mod options;
mod programs;
