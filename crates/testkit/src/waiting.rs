//! Helpers that poll until a condition holds.

use std::{future::ready, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// A test fails when it has to wait longer than this.
const LIMIT: Duration = Duration::from_secs(60);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_millis(10);

/// Polls `look` until it returns `Some`. `what` describes the awaited condition in the panic message.
///
/// # Panics
/// If that takes more than a minute.
pub async fn until<T, F: Future<Output = Option<T>>>(what: &str, mut look: impl FnMut() -> F) -> T {
    let looking = async {
        loop {
            if let Some(found) = look().await {
                return found;
            }
            sleep(PAUSE).await;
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

/// Polls `holds` every `limit / 1000`, and returns whether it became true within `limit`.
pub async fn holds_within(limit: Duration, mut holds: impl AsyncFnMut() -> bool) -> bool {
    let deadline = Instant::now() + limit;
    while !holds().await {
        if Instant::now() > deadline {
            return false;
        }
        sleep(limit / 1000).await;
    }
    true
}
