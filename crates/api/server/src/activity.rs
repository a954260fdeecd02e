//! What a connection is doing and since when, and which time limit applies to that.
//!
//! hyper has one time limit, for heads, which also runs between requests. Without this module `idle_timeout` and
//! `write_timeout` would do nothing, and `read_header_timeout` would close idle connections: see the tests
//! `slow_heads_and_idle_connections_are_closed`, `a_client_that_reads_nothing_is_disconnected` and those in `http2.rs`.

use crate::config::ConnectionLimits;
use bytes::Bytes;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Shared by the stream of a connection and its requests.
#[derive(Debug)]
pub(crate) struct Activity {
    state: Mutex<State>,
    /// Header lines that the stream has to insert at the end of the current response, because hyper drops them.
    pub(crate) trailers: Mutex<Option<Bytes>>,
}

#[derive(Debug)]
struct State {
    /// Number of running requests.
    busy: u32,
    /// HTTP/2 only: the number of requests with a response frame that hyper has taken but may not have sent, for
    /// example because the client is not reading.
    stalled: u32,
    /// HTTP/2 only: when a response frame was last handed to hyper.
    offered: Instant,
    /// Whether a request's headers have started to arrive.
    in_head: bool,
    is_http2: bool,
    /// When the current wait began, either for the rest of the request headers or for the next request.
    since: Instant,
    /// When writes started blocking on a client that is not reading.
    blocked: Option<Instant>,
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
    pub(crate) fn new(since: Instant) -> Self {
        let state = State {
            busy: 0,
            stalled: 0,
            offered: since,
            in_head: true,
            is_http2: false,
            since,
            blocked: None,
        };
        Self { state: Mutex::new(state), trailers: Mutex::default() }
    }

    /// Records that bytes arrived.
    pub(crate) fn received(&self) {
        let mut state = self.state.lock();
        // On HTTP/2, incoming bytes may be a control frame such as PING rather than a new request.
        if state.busy == 0 && !state.is_http2 && !state.in_head {
            state.in_head = true;
            state.since = Instant::now();
        }
    }

    /// Records the result of a write: whether it is blocked because the client does not read.
    pub(crate) fn wrote(&self, is_blocked: bool) {
        let mut state = self.state.lock();
        if is_blocked {
            state.blocked.get_or_insert_with(Instant::now);
        } else if state.blocked.take().is_some() && !state.in_head && !state.is_http2 {
            // Restart the idle timer, since this write may have completed a response.
            state.since = Instant::now();
        }
    }

    /// Returns whether the connection is only waiting for the rest of a request's headers.
    pub(crate) fn is_in_head(&self) -> bool {
        let state = self.state.lock();
        state.in_head && state.blocked.is_none()
    }

    /// Waits until the connection exceeds a time limit. Requests do not reset its timer, which would cost as much as
    /// routing them.
    pub(crate) async fn until_overdue(&self, limits: &ConnectionLimits, head: Option<Duration>) -> Overdue {
        // A wait that begins during the sleep cannot be overdue sooner than this.
        let shortest = [head, limits.idle_timeout, limits.write_timeout].into_iter().flatten().min();
        let shortest = shortest.unwrap_or(Duration::MAX);
        loop {
            match self.time_left(limits, head) {
                Some((Duration::ZERO, _)) => {
                    // If the peer itself has stalled, the client may have acted in time. So the connection gets one more turn.
                    tokio::task::yield_now().await;
                    if let Some((Duration::ZERO, overdue)) = self.time_left(limits, head) {
                        return overdue;
                    }
                }
                left => tokio::time::sleep(left.map_or(shortest, |(left, _)| left.min(shortest))).await,
            }
        }
    }

    /// Returns which limit the connection exceeds first if nothing happens, and how soon.
    fn time_left(&self, limits: &ConnectionLimits, head: Option<Duration>) -> Option<(Duration, Overdue)> {
        let state = self.state.lock();
        // Unless every request is stalled on the client, a handler is still working.
        let is_stalled = state.busy != 0 && state.stalled >= state.busy;
        // hyper may still be writing a buffered response after `busy` has dropped to 0.
        let is_idle = state.busy == 0 && !state.in_head && state.blocked.is_none();
        let waits = [
            (state.in_head.then_some(state.since), head, Overdue::Head),
            (state.blocked.or(is_stalled.then_some(state.offered)), limits.write_timeout, Overdue::Write),
            (is_idle.then_some(state.since), limits.idle_timeout, Overdue::Idle),
        ];
        let running = waits
            .into_iter()
            .filter_map(|(since, limit, overdue)| Some((limit?.saturating_sub(since?.elapsed()), overdue)));
        running.min_by_key(|(left, _)| *left)
    }
}

/// A guard that marks a connection as busy with a request until dropped.
#[derive(Debug)]
pub(crate) struct Busy {
    pub(crate) activity: Arc<Activity>,
    is_http2: bool,
    /// Whether hyper holds a response frame that it may not have sent yet.
    offered: bool,
}

impl Busy {
    /// Records that a request began.
    pub(crate) fn begin(activity: Arc<Activity>, is_http2: bool) -> Self {
        let mut state = activity.state.lock();
        state.busy += 1;
        state.in_head = false;
        state.is_http2 = is_http2;
        drop(state);
        Self { activity, is_http2, offered: false }
    }

    /// Records that a response frame was handed to hyper. Only needed for HTTP/2, where flow control lets a client
    /// stall one stream without blocking the socket.
    pub(crate) fn offer(&mut self) {
        if self.is_http2 && !std::mem::replace(&mut self.offered, true) {
            let mut state = self.activity.state.lock();
            state.stalled += 1;
            state.offered = Instant::now();
        }
    }

    /// Records that hyper polled for the next frame, which implies that it has sent the previous one.
    pub(crate) fn on_poll(&mut self) {
        if std::mem::take(&mut self.offered) {
            self.activity.state.lock().stalled -= 1;
        }
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.on_poll();
        let mut state = self.activity.state.lock();
        state.busy -= 1;
        state.since = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    impl Activity {
        fn overdue(&self, limits: &ConnectionLimits, head: Option<Duration>) -> Option<Overdue> {
            self.time_left(limits, head).filter(|(left, _)| left.is_zero()).map(|(_, overdue)| overdue)
        }
    }

    fn long_ago() -> Instant {
        Instant::now().checked_sub(2 * SECOND).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn each_state_has_its_limit() {
        let limits = ConnectionLimits {
            idle_timeout: Some(SECOND),
            write_timeout: Some(SECOND),
            ..ConnectionLimits::default()
        };
        let line = Arc::new(Activity::new(long_ago()));
        assert_eq!(line.overdue(&limits, Some(SECOND)), Some(Overdue::Head));
        assert_eq!(line.overdue(&limits, None), None);
        let busy = Busy::begin(line.clone(), false);
        assert_eq!(line.overdue(&limits, Some(SECOND)), None);
        line.wrote(true);
        assert_eq!(line.overdue(&limits, None), None);
        line.state.lock().blocked = Some(long_ago());
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Write));
        line.wrote(false);
        drop(busy);
        assert_eq!(line.overdue(&limits, Some(SECOND)), None);
        line.state.lock().since = long_ago();
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Idle));
        line.received();
        assert_eq!(line.overdue(&limits, Some(SECOND)), None, "a head has just begun");
        line.state.lock().since = long_ago();
        assert_eq!(line.overdue(&limits, Some(SECOND)), Some(Overdue::Head));
    }

    #[tokio::test(start_paused = true)]
    async fn over_http2_bytes_between_requests_do_not_end_idleness() {
        let limits = ConnectionLimits { idle_timeout: Some(SECOND), ..ConnectionLimits::default() };
        let line = Arc::new(Activity::new(long_ago()));
        drop(Busy::begin(line.clone(), true));
        line.state.lock().since = long_ago();
        line.received();
        assert_eq!(line.overdue(&limits, Some(SECOND)), Some(Overdue::Idle));
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_overdue_when_all_its_requests_are_stalled() {
        let limits = ConnectionLimits { write_timeout: Some(SECOND), ..ConnectionLimits::default() };
        let line = Arc::new(Activity::new(long_ago()));
        let mut first = Busy::begin(line.clone(), true);
        first.offer();
        assert_eq!(line.overdue(&limits, None), None, "just now");
        line.state.lock().offered = long_ago();
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Write));
        let second = Busy::begin(line.clone(), true);
        assert_eq!(line.overdue(&limits, None), None, "another request is worked on");
        drop(second);
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Write));
        first.on_poll();
        assert_eq!(line.overdue(&limits, None), None, "the next part is not ready");
        first.offer();
        line.state.lock().offered = long_ago();
        drop(first);
        assert_eq!(line.overdue(&limits, None), None);
        let state = line.state.lock();
        assert_eq!((state.busy, state.stalled), (0, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_not_idle_while_the_end_of_an_answer_is_blocked() {
        let limits = ConnectionLimits { idle_timeout: Some(SECOND), ..ConnectionLimits::default() };
        let line = Arc::new(Activity::new(long_ago()));
        drop(Busy::begin(line.clone(), false));
        line.wrote(true);
        line.state.lock().since = long_ago();
        assert_eq!(line.overdue(&limits, None), None);
        line.wrote(false);
        assert_eq!(line.overdue(&limits, None), None, "idle from now on");
        line.state.lock().since = long_ago();
        assert_eq!(line.overdue(&limits, None), Some(Overdue::Idle));
    }
}
