//! What names lead to, and what must not be served: IPNS records, DNSLink and denylists (reference/names.md).

mod denylist;
mod name;
mod record;
mod routing;

pub use denylist::{Denylist, DenylistError, DenylistFolder};
pub use name::{Domain, IpnsName, NotAName};
pub use record::{IpnsRecord, RecordError};
pub use routing::{FoundPeer, PublicRouting};
