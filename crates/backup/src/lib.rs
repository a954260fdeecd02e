//! The file of `cluster-ctl backup`: a manifest and rows of the store, encrypted with age (internals/state.md#cluster-backups).

mod header;
mod keys;
mod manifest;
mod passphrase;
mod reader;
#[cfg(test)]
mod tests;
mod work_factor;
mod writer;

pub use header::Header;
pub use keys::{Identity, KeyError, Recipient, parse_recipients, read_recipients, recipient_of};
pub use manifest::{ClusterKeys, Manifest};
pub use passphrase::Passphrase;
pub use reader::{Encrypted, ReadError, Reader};
pub use writer::Writer;
