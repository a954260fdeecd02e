//! Limits the number of concurrent requests to the IPFS daemon, separately for each kind of request.

use crate::rpc::Deadline;
use tokio::sync::{Semaphore, SemaphorePermit};

/// A category of requests to the daemon. Each has its own connection quota, so that stuck requests in one category
/// cannot starve the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    /// `pin/add`: takes minutes to days.
    Pin,
    /// `pin/rm`: takes up to hours while the daemon collects garbage.
    Unpin,
    /// Quick queries, which the daemon should answer immediately.
    Query,
    /// `pin/ls` of all pins: stays open until the consumer has read every line.
    Listing,
    /// `swarm/connect`: can be slow if the target node is unreachable.
    Background,
    /// `repo/gc`: takes up to a day.
    Garbage,
    /// `block/put` and `dag/import`: upload the blocks of added content, a few MiB at a time.
    Blocks,
}

/// One semaphore per [`Lane`]. Time spent waiting for a permit counts towards a call's deadline.
#[derive(Debug)]
pub(crate) struct Lanes {
    pins: Semaphore,
    unpins: Semaphore,
    queries: Semaphore,
    listings: Semaphore,
    background: Semaphore,
    garbage: Semaphore,
    blocks: Semaphore,
}

impl Lanes {
    /// Splits the `connections` budget among the lanes: about half for pins, a quarter for queries, and the rest for
    /// unpins, pin listings and `swarm/connect` calls.
    ///
    /// Two rarely used lanes get extra connections beyond `connections`: `Garbage` gets one, since the daemon runs one
    /// collection at a time, and `Blocks` gets as many as `Query`.
    pub(crate) fn new(connections: usize, concurrent_pins: usize) -> Self {
        let eighth = connections / 8;
        let sixteenth = (connections / 16).max(1);
        let unpins = eighth.max(1);
        let queries = (2 * eighth).max(1);
        let pins = connections.saturating_sub(unpins + queries + 2 * sixteenth).min(concurrent_pins).max(1);
        Self {
            pins: Semaphore::new(pins),
            unpins: Semaphore::new(unpins),
            queries: Semaphore::new(queries),
            listings: Semaphore::new(sixteenth),
            background: Semaphore::new(sixteenth),
            garbage: Semaphore::new(1),
            blocks: Semaphore::new(queries),
        }
    }

    /// Acquires a permit for `lane`, or returns `None` if `deadline` passes first.
    pub(crate) async fn enter(&self, lane: Lane, deadline: Deadline) -> Option<SemaphorePermit<'_>> {
        let semaphore = match lane {
            Lane::Pin => &self.pins,
            Lane::Unpin => &self.unpins,
            Lane::Query => &self.queries,
            Lane::Listing => &self.listings,
            Lane::Background => &self.background,
            Lane::Garbage => &self.garbage,
            Lane::Blocks => &self.blocks,
        };
        // `None` always means that the deadline has passed, because nobody closes the semaphores.
        tokio::time::timeout_at(deadline.at, semaphore.acquire()).await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_never_exceed_the_whole_and_half_is_for_pins() {
        for connections in [8, 9, 15, 16, 20, 31, 32, 100, 1000] {
            let lanes = Lanes::new(connections, usize::MAX);
            let all = [&lanes.pins, &lanes.unpins, &lanes.queries, &lanes.listings, &lanes.background]
                .map(Semaphore::available_permits);
            assert!(all.iter().sum::<usize>() <= connections, "{connections}: {all:?}");
            assert!(all.iter().all(|n| *n >= 1), "{connections}: {all:?}");
            assert!(all[0] >= connections / 2 - 1, "{connections}: {all:?}");
        }
    }
}
