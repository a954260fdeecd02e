//! A resident thread for blocking work. Tokio's threads end soon when idle, so each periodic job would start a new one.

use crate::TaskGone;
use std::{
    any::Any,
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
};
use tokio::{runtime::Handle, sync::oneshot};

type AnyResult = Box<dyn Any + Send>;

static JOBS: OnceLock<mpsc::SyncSender<Box<dyn FnOnce() + Send>>> = OnceLock::new();

/// Work never waits for this thread, so its queue holds one job at most.
static IS_BUSY: AtomicBool = AtomicBool::new(false);

/// Starts the thread, which lasts as long as the process.
///
/// # Errors
/// When no thread can be started.
pub fn start_standby_thread() -> io::Result<()> {
    let (jobs, queue) = mpsc::sync_channel::<Box<dyn FnOnce() + Send>>(1);
    thread::Builder::new().name("standby".to_owned()).spawn(|| queue.into_iter().for_each(|job| job()))?;
    _ = JOBS.set(jobs);
    Ok(())
}

/// Runs `work` on that thread if it is free, and otherwise on one of Tokio's.
pub(crate) async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, TaskGone> {
    // Without the types of `work` and its result, Tokio's task is compiled once, and not for each of hundreds of callers.
    let result = run_boxed(Box::new(|| Box::new(work()))).await?;
    result.downcast().map(|result| *result).map_err(|_| TaskGone::Panicked)
}

async fn run_boxed(work: Box<dyn FnOnce() -> AnyResult + Send>) -> Result<AnyResult, TaskGone> {
    let standby = JOBS.get().filter(|_| !IS_BUSY.swap(true, Ordering::Acquire));
    let Some(jobs) = standby else { return Ok(tokio::task::spawn_blocking(work).await?) };
    let (sender, result) = oneshot::channel();
    let runtime = Handle::current();
    _ = jobs.send(Box::new(move || {
        let _entered = runtime.enter();
        let outcome = catch_unwind(AssertUnwindSafe(work));
        IS_BUSY.store(false, Ordering::Release);
        _ = sender.send(outcome.ok());
    }));
    result.await.ok().flatten().ok_or(TaskGone::Panicked)
}
