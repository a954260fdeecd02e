//! Claims: who wants a CID kept, and how (ADR 0025, ADR 0030). The pinset has one pin for each CID, which is derived from
//! its claims.
//!
//! The pinset's writer turns a [`ClaimChange`] into rows of the table `Claims` and into the pin, in one batch (`deciding`).
//! Storing a row also updates its owner's indexes and counters (`index`).

mod change;
mod claim;
pub(crate) mod deciding;
mod deriving;
pub mod ended;
pub mod exports;
pub(crate) mod index;
mod label;
mod merging;
mod owner;
mod plain_pin;
pub mod read;
mod source;
pub mod usage;

pub use change::{Action, Admission, ClaimChange, Rules};
pub use claim::{Claim, ClaimId, End};
pub(crate) use deciding::nobody;
pub(crate) use deriving::derive;
pub use deriving::{Mismatch, mismatch};
pub use index::note_hidden_pin;
pub use label::{BadLabel, Label};
pub(crate) use merging::merge;
pub use owner::{BadTenantName, Owner, TenantId, TenantName};
pub use source::Source;
