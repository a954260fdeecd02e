//! The one way to read blocks (`docs/internals/adr/0031-read-session-for-block-fetching.md`).
//!
//! `read_ahead` decides which blocks to load next. `session` loads them from the `cache`, the `hot_blocks` or the local
//! store, or has `search` ask the sources, which `source_stats` ranks.
//! Until their reader takes them, blocks wait in the `buffers`.

mod buffers;
mod cache;
mod holders;
mod hot_blocks;
mod in_transit;
mod outcome;
mod outgoing;
mod read_ahead;
mod reader;
mod search;
mod session;
mod source_stats;
mod window;

pub use hot_blocks::StoreEpoch;
pub use in_transit::UploadInTransit;
pub use outcome::ReadFailure;
pub(crate) use outcome::{Found, Origin};
pub use outgoing::Outgoing;
pub use read_ahead::ReadAhead;
pub use reader::{ContentReader, ReaderConfig};
pub use search::OutsideSources;
pub use session::ReadSession;
pub use source_stats::SourceFigures;
