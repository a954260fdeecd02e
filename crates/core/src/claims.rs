//! Claims: who wants a CID kept, and how (ADR 0025). The pinset has one pin for each CID, which is derived from its claims.
//!
//! A client's request carries an [`Act`]. The pinset's writer turns it into rows of the table `Claims` and into the pin, in one
//! change (`deciding`). Storing a row also updates its owner's indexes and counters (`index`).

mod act;
mod claim;
pub(crate) mod deciding;
mod deriving;
pub(crate) mod index;
mod label;
mod owner;
pub mod read;
pub mod usage;

pub use act::Act;
pub(crate) use claim::merge;
pub use claim::{Claim, End};
pub use deriving::{Mismatch, mismatch, recogniser};
pub use label::{BadLabel, Label};
pub use owner::{BadTenantName, Owner};
