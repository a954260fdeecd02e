//! Spawns tasks and blocking work. Inside a simulation, the simulator runs them instead of Tokio.

use crate::{Spawned, TaskGone};
use std::{future::Future, pin::Pin, time::Duration};
use tokio::runtime::Builder;

/// How long a thread for blocking work waits for more. Tokio's threads take turns, so with its 10 s a trickle of work keeps
/// all that a burst has started.
const KEEP_ALIVE: Duration = Duration::from_millis(20);

/// Gives a runtime up to `most` threads for [`blocking`], which end soon when idle: the allocator keeps about 2.5 MiB for each.
pub fn with_blocking_threads(runtime: &mut Builder, most: usize) -> &mut Builder {
    runtime.max_blocking_threads(most).thread_keep_alive(KEEP_ALIVE)
}

/// Spawns a task on the caller's runtime.
pub fn spawn<F>(future: F) -> Spawned<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    #[cfg(feature = "simulation")]
    if crate::simulation::is_running() {
        return crate::simulation::spawn(future);
    }
    // Tokio's task is then compiled once for each output, and not for each future.
    let future: Pin<Box<dyn Future<Output = F::Output> + Send>> = Box::pin(future);
    Spawned::tokio(tokio::spawn(future))
}

/// Runs blocking work, such as disk access, on another thread, and waits for its result.
///
/// # Errors
/// When the work panics or the runtime stops.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, TaskGone> {
    #[cfg(feature = "simulation")]
    if crate::simulation::is_running() {
        tokio::time::sleep(crate::simulation::delay()).await;
        return Ok(work());
    }
    crate::standby::run(work).await
}

/// Like [`blocking`], for work that calls [`block_on`].
///
/// # Errors
/// When the work panics or the runtime stops.
pub async fn blocking_with_waits<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, TaskGone> {
    #[cfg(feature = "simulation")]
    if crate::simulation::is_running() {
        // In a task of its own, because real work also goes on when its caller has gone.
        let worker = spawn(async {
            tokio::time::sleep(crate::simulation::delay()).await;
            crate::simulation::lockstep::run(work).await
        });
        return worker.await?.ok_or(TaskGone::Killed);
    }
    crate::standby::run(work).await
}

/// Waits for `future` in the work of [`blocking_with_waits`]. Unlike Tokio's ways to block, a simulation can run this.
pub fn block_on<F: Future>(future: F) -> F::Output {
    #[cfg(feature = "simulation")]
    let future = match crate::simulation::lockstep::block_on(future) {
        Ok(output) => return output,
        Err(future) => future,
    };
    tokio::runtime::Handle::current().block_on(future)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_reported_as_a_panic() {
        assert_eq!(spawn(async { 7 }).await.unwrap(), 7);
        let panicked = spawn(async { panic!("on purpose") }).await;
        assert!(panicked.is_err_and(|gone: TaskGone| gone.is_panic()));
        crate::start_standby_thread().unwrap();
        assert!(blocking(|| panic!("on purpose")).await.is_err_and(|gone| gone.is_panic()));
        // The first waits for the second, which must not queue behind it.
        let (sender, receiver) = std::sync::mpsc::channel();
        let (received, _) = tokio::join!(blocking(move || receiver.recv()), blocking(move || sender.send(8)));
        assert_eq!(received.unwrap(), Ok(8));
    }
}
