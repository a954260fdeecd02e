//! Runs blocking work that waits for tasks. It gets a thread, so that it can be suspended. That thread and the executor take
//! turns and never run at once, so the seed still decides all.
//!
//! Suspended work keeps its locks. Other work that needs one of them hangs the simulation.

use super::executor;
use std::{
    cell::RefCell,
    panic::resume_unwind,
    sync::mpsc::{Receiver, Sender, channel},
    task::{Context, Poll, Waker},
    thread::{self, JoinHandle},
};
use tokio::runtime::Handle;

/// The thread's side of the turns.
struct Turns {
    /// Wakes the task that gives this thread its turns.
    waker: Waker,
    resumed: Receiver<()>,
    suspend: Sender<()>,
}

thread_local! {
    static TURNS: RefCell<Option<Turns>> = const { RefCell::new(None) };
}

/// The executor's side of the turns. Dropping it, as the death of its host does, unwinds the work.
struct Worker<T> {
    resume: Option<Sender<()>>,
    thread: Option<JoinHandle<T>>,
}

impl<T> Drop for Worker<T> {
    fn drop(&mut self) {
        self.resume = None;
        _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Runs `work`, and suspends it while it waits in [`block_on`].
pub(crate) async fn run<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (resume, resumed) = channel();
    let (suspend, suspended) = channel();
    let waker = std::future::poll_fn(|context| Poll::Ready(context.waker().clone())).await;
    let simulation = executor::simulation_here();
    let timers = Handle::current();
    let thread = thread::spawn(move || {
        let _timers = timers.enter();
        executor::enter(simulation);
        TURNS.set(Some(Turns { waker, resumed, suspend }));
        // The end of the thread drops `TURNS`, which ends its last turn.
        work()
    });
    let mut worker = Worker { resume: Some(resume), thread: Some(thread) };
    while suspended.recv().is_ok() {
        until_woken().await;
        worker.resume.as_ref()?.send(()).ok()?;
    }
    Some(worker.thread.take()?.join().unwrap_or_else(|panic| resume_unwind(panic)))
}

async fn until_woken() {
    let mut is_woken = false;
    let poll = |_: &mut Context<'_>| match std::mem::replace(&mut is_woken, true) {
        true => Poll::Ready(()),
        false => Poll::Pending,
    };
    std::future::poll_fn(poll).await;
}

/// Waits for `future` while the executor goes on. Gives it back if this thread was not started by [`run`].
pub(crate) fn block_on<F: Future>(future: F) -> Result<F::Output, F> {
    TURNS.with_borrow(|turns| {
        let Some(turns) = turns else { return Err(future) };
        let mut future = std::pin::pin!(future);
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&turns.waker)) {
                return Ok(output);
            }
            let is_killed = turns.suspend.send(()).is_err() || turns.resumed.recv().is_err();
            if is_killed {
                resume_unwind(Box::new(()));
            }
        }
    })
}
