//! The state of a connection: what it is doing and since when. The connection updates it. `connections::reaper` reads
//! it to close connections that exceed a time limit.

pub(crate) mod forced_trailers;

use super::config::ConnectionLimits;
use forced_trailers::ForcedTrailers;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

/// Tracks one connection's activity for enforcing timeouts. It uses atomics instead of per-request timers, because
/// setting a timer costs as much as routing the request.
#[derive(Debug)]
pub(crate) struct Activity {
    /// When the connection was opened. The times below are in milliseconds since then.
    opened: Instant,
    /// Number of running requests.
    busy: AtomicU32,
    /// HTTP/2 only: the number of requests with a response frame that hyper has taken but may not have sent, for
    /// example because the client is not reading.
    stalled: AtomicU32,
    /// HTTP/2 only: when a response frame was last handed to hyper.
    offered: AtomicU64,
    /// Whether a request's headers have started to arrive.
    in_head: AtomicBool,
    /// Whether the connection uses HTTP/2, where incoming bytes do not necessarily start a new request.
    multiplexed: AtomicBool,
    /// When the current wait began, either for the rest of the request headers or for the next request.
    since: AtomicU64,
    /// When writes started blocking on a client that is not reading. Offset by 1 ms, so that 0 means "not blocked".
    blocked: AtomicU64,
    trailers: ForcedTrailers,
}

/// Which time limit a connection exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Overdue {
    /// The request headers did not arrive in time.
    Head,
    /// No request came for too long.
    Idle,
    /// The client did not read any part of a response for too long.
    Write,
}

impl Activity {
    /// Creates the state of a new connection, which is waiting for its first request's headers.
    pub(crate) fn new(opened: Instant) -> Self {
        Self {
            opened,
            busy: AtomicU32::new(0),
            stalled: AtomicU32::new(0),
            offered: AtomicU64::new(0),
            in_head: AtomicBool::new(true),
            multiplexed: AtomicBool::new(false),
            since: AtomicU64::new(0),
            blocked: AtomicU64::new(0),
            trailers: ForcedTrailers::default(),
        }
    }

    /// Returns the trailers that this server inserts itself, because hyper would drop them.
    pub(crate) fn trailers(&self) -> &ForcedTrailers {
        &self.trailers
    }

    /// Records that bytes arrived.
    pub(crate) fn received(&self) {
        // On HTTP/2, incoming bytes may be a control frame such as PING rather than a new request.
        if self.busy.load(Relaxed) != 0 || self.multiplexed.load(Relaxed) {
            return;
        }
        if !self.in_head.load(Relaxed) {
            self.in_head.store(true, Relaxed);
            self.since.store(self.now(), Relaxed);
        }
    }

    /// Records the result of a write: whether it is blocked because the client does not read.
    pub(crate) fn wrote(&self, blocked: bool) {
        let was = self.blocked.load(Relaxed) != 0;
        if blocked == was {
            return;
        }
        self.blocked.store(if blocked { self.now() + 1 } else { 0 }, Relaxed);
        // Restart the idle timer, since this write may have completed a response.
        if !blocked && !self.in_head.load(Relaxed) && !self.multiplexed.load(Relaxed) {
            self.since.store(self.now(), Relaxed);
        }
    }

    /// Returns whether the connection is only waiting for the rest of a request's headers.
    pub(crate) fn is_in_head(&self) -> bool {
        self.in_head.load(Relaxed) && self.busy.load(Relaxed) == 0 && self.blocked.load(Relaxed) == 0
    }

    /// Returns the time limit that the connection has exceeded, if any.
    pub(crate) fn overdue(&self, limits: &ConnectionLimits, head: Option<Duration>) -> Option<Overdue> {
        let now = self.now();
        let passed = |since: u64, limit: Option<Duration>| {
            limit.is_some_and(|limit| u128::from(now.saturating_sub(since)) > limit.as_millis())
        };
        let (busy, since) = (self.busy.load(Relaxed), self.since.load(Relaxed));
        let in_head = busy == 0 && self.in_head.load(Relaxed);
        if in_head && passed(since, head) {
            return Some(Overdue::Head);
        }
        // Check `blocked` before `busy`: hyper may still be writing a buffered response after `busy` has dropped to 0.
        let blocked = self.blocked.load(Relaxed);
        if blocked != 0 {
            return passed(blocked - 1, limits.write_timeout).then_some(Overdue::Write);
        }
        if busy != 0 {
            // Apply the write timeout only if every request is stalled on the client. Otherwise a handler is still
            // working.
            let is_stalled = self.stalled.load(Relaxed) >= busy;
            let overdue = is_stalled && passed(self.offered.load(Relaxed), limits.write_timeout);
            return overdue.then_some(Overdue::Write);
        }
        (!in_head && passed(since, limits.idle_timeout)).then_some(Overdue::Idle)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.opened.elapsed().as_millis()).unwrap_or(u64::MAX - 1)
    }
}

/// A guard that marks a connection as busy with a request until dropped.
#[derive(Debug)]
pub(crate) struct Busy {
    activity: Arc<Activity>,
    multiplexed: bool,
    /// Whether hyper holds a response frame that it may not have sent yet.
    offered: bool,
}

impl Busy {
    /// Records that a request began.
    pub(crate) fn begin(activity: Arc<Activity>, multiplexed: bool) -> Self {
        activity.busy.fetch_add(1, Relaxed);
        activity.in_head.store(false, Relaxed);
        if multiplexed {
            activity.multiplexed.store(true, Relaxed);
        }
        Self { activity, multiplexed, offered: false }
    }

    pub(crate) fn activity(&self) -> &Activity {
        &self.activity
    }

    /// Records that a response frame was handed to hyper. Only needed for HTTP/2, where flow control lets a client
    /// stall one stream without blocking the socket.
    pub(crate) fn offer(&mut self) {
        if self.multiplexed && !self.offered {
            self.offered = true;
            self.activity.offered.store(self.activity.now(), Relaxed);
            self.activity.stalled.fetch_add(1, Relaxed);
        }
    }

    /// Records that hyper polled for the next frame, which implies that it has sent the previous one.
    pub(crate) fn on_poll(&mut self) {
        if self.offered {
            self.offered = false;
            self.activity.stalled.fetch_sub(1, Relaxed);
        }
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.on_poll();
        self.activity.since.store(self.activity.now(), Relaxed);
        self.activity.busy.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Creates the state of a connection that was opened `age` ago.
    fn aged(age: Duration) -> Arc<Activity> {
        Arc::new(Activity::new(Instant::now().checked_sub(age).unwrap()))
    }

    #[test]
    fn each_state_has_its_limit() {
        let limits = ConnectionLimits {
            idle_timeout: Some(SECOND),
            write_timeout: Some(SECOND),
            ..ConnectionLimits::default()
        };
        let line = aged(2 * SECOND);
        assert_eq!(line.overdue(&limits, Some(SECOND)), Some(Overdue::Head));
        assert_eq!(line.overdue(&limits, None), None);
        let busy = Busy::begin(line.clone(), false);
        assert_eq!(line.overdue(&limits, Some(SECOND)), None);
        line.wrote(true);
        assert_eq!(line.overdue(&limits, None), None);
        line.blocked.store(1, Relaxed);
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Write));
        line.wrote(false);
        drop(busy);
        assert_eq!(line.overdue(&limits, Some(SECOND)), None);
        line.since.store(0, Relaxed);
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Idle));
        line.received();
        assert_eq!(line.overdue(&limits, Some(SECOND)), None, "a head has just begun");
        line.since.store(0, Relaxed);
        assert_eq!(line.overdue(&limits, Some(SECOND)), Some(Overdue::Head));
    }

    #[test]
    fn over_http2_bytes_between_requests_do_not_end_idleness() {
        let limits = ConnectionLimits { idle_timeout: Some(SECOND), ..ConnectionLimits::default() };
        let line = aged(2 * SECOND);
        drop(Busy::begin(line.clone(), true));
        line.since.store(0, Relaxed);
        line.received();
        assert_eq!(line.overdue(&limits, Some(SECOND)), Some(Overdue::Idle));
    }

    #[test]
    fn a_connection_is_overdue_when_all_its_requests_are_stalled() {
        let limits = ConnectionLimits { write_timeout: Some(SECOND), ..ConnectionLimits::default() };
        let line = aged(2 * SECOND);
        let mut first = Busy::begin(line.clone(), true);
        first.offer();
        assert_eq!(line.overdue(&limits, None), None, "just now");
        line.offered.store(0, Relaxed);
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Write));
        let second = Busy::begin(line.clone(), true);
        assert_eq!(line.overdue(&limits, None), None, "another request is worked on");
        drop(second);
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Write));
        first.on_poll();
        assert_eq!(line.overdue(&limits, None), None, "the next part is not ready");
        first.offer();
        line.offered.store(0, Relaxed);
        drop(first);
        assert_eq!(line.overdue(&limits, None), None);
        assert_eq!((line.busy.load(Relaxed), line.stalled.load(Relaxed)), (0, 0));
    }

    #[test]
    fn a_connection_is_not_idle_while_the_end_of_an_answer_is_blocked() {
        let limits = ConnectionLimits { idle_timeout: Some(SECOND), ..ConnectionLimits::default() };
        let line = aged(2 * SECOND);
        drop(Busy::begin(line.clone(), false));
        line.wrote(true);
        line.since.store(0, Relaxed);
        assert_eq!(line.overdue(&limits, None), None);
        line.wrote(false);
        assert_eq!(line.overdue(&limits, None), None, "idle from now on");
        line.since.store(0, Relaxed);
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Idle));
    }
}
