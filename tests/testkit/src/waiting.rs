//! Helpers that poll until a condition holds.

use std::{future::ready, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// A test fails when it has to wait longer than this.
const LIMIT: Duration = Duration::from_secs(60);

/// Returns the pause before the next look at something that has been awaited for `waited`. It grows, because each look takes
/// processor time from the peers that are to bring it about.
pub fn delay_after(waited: Duration) -> Duration {
    (waited / 8).clamp(Duration::from_millis(10), Duration::from_secs(1))
}

/// Polls `look` until it returns `Some`. `what` describes the awaited condition in the panic message.
///
/// # Panics
/// If that takes more than a minute.
pub async fn until<T, F: Future<Output = Option<T>>>(what: &str, mut look: impl FnMut() -> F) -> T {
    let began = Instant::now();
    let looking = async {
        loop {
            if let Some(found) = look().await {
                return found;
            }
            sleep(delay_after(began.elapsed())).await;
        }
    };
    timeout(LIMIT, looking).await.unwrap_or_else(|_| panic!("waited in vain for: {what}"))
}

/// Waits until a condition holds.
///
/// # Panics
/// If that takes more than a minute.
pub async fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    until(what, || ready(holds().then_some(()))).await;
}

/// Polls `holds`, and returns whether it became true within `limit`.
pub async fn holds_within(limit: Duration, mut holds: impl AsyncFnMut() -> bool) -> bool {
    let began = Instant::now();
    while !holds().await {
        if began.elapsed() > limit {
            return false;
        }
        sleep(delay_after(began.elapsed())).await;
    }
    true
}
