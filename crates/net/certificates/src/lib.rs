//! Gets certificates by ACME, renews them, and shares them among the peers behind one name (reference/https.md).

mod authority;
mod certificate;
mod certificates;
mod config;
mod dns_check;
mod dns_command;
mod failures;
mod order_error;
mod renewal;
mod renewal_info;
mod sharing;
mod subject;
mod transport;

pub use certificate::{Validity, covers};
pub use certificates::{Certificates, ServedName};
pub use config::{CertificateStatus, CertificatesConfig};
pub use sharing::OtherPeers;
