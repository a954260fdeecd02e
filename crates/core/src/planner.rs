//! The planner moves copies: it heals, drains, spreads, rebalances, and finds room for pins that do not fit
//! (reference/copies.md#the-planner). Each time it *widens* a pin's allocations, *waits* for the new copy, and *narrows* them.
//!
//! It stores nothing. What is to be done follows from the pinset, the tables and the pings, so another
//! peer can take over at any time.

mod balance;
mod census;
mod config;
mod engine;
mod liveness;
mod misplacement;
mod mover;
mod pin_copies;
mod progress;
mod replacement;

mod spreading;
mod step;
mod sweep;
mod work;

pub use balance::Balance;
pub use census::{Census, Copies};
pub use config::PlannerConfig;
pub use engine::{Planner, Repair};
pub use liveness::{Candidacy, Role, Seen, Situation};
pub use progress::{Obstacle, Progress, Stuck};

pub use misplacement::Misplacement;
pub use mover::{Mover, Swap};
pub use pin_copies::{CopyState, PinCopies};
pub use spreading::{SpreadScope, Spreading};
pub use sweep::{PageRequest, Source};
