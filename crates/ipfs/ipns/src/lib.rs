//! What names lead to, and what must not be served: IPNS records, DNSLink and denylists (reference/names.md).

mod denylist;
mod dnslink;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
pub mod key_file;
pub mod level_db;
mod name;
pub mod outbox;
mod record;
mod resolver;
mod routing;
mod signer;

pub use denylist::{Denylist, DenylistError, DenylistFolders};
pub use dnslink::{BadLink, Dns, FixedLinks, TxtRecord};
pub use name::{Domain, IpnsName, NotAName};
pub use record::{IpnsRecord, RecordError};
pub use resolver::{ClusterNames, KeepError, NameError, NameSources, Resolved, Resolver};
pub use routing::{FoundPeer, PublicRouting};
pub use signer::Signer;
