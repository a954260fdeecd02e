//! Runs a worker that blocks on the store in a dedicated thread, with its own Tokio runtime.

use std::{future::Future, io, thread::JoinHandle};
use tokio_util::sync::CancellationToken;

/// Setting a timer wakes another thread if no earlier timer is pending. With this one, the timeouts of requests never do.
const HEARTBEAT: std::time::Duration = std::time::Duration::from_millis(400);

/// A worker that runs on its own thread.
#[derive(Debug)]
pub struct WorkerThread {
    /// `None` if the simulator runs the worker.
    thread: Option<JoinHandle<()>>,
    ended: CancellationToken,
}

impl WorkerThread {
    /// Starts a thread named `name` that runs the future returned by `worker`.
    ///
    /// # Errors
    /// When the thread cannot be spawned.
    pub fn start<M, F>(name: &'static str, worker: M) -> io::Result<Self>
    where
        M: FnOnce() -> F + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        #[cfg(feature = "simulation")]
        if crate::simulation::is_running() {
            return Ok(Self::simulate(worker()));
        }
        Self::run(name, tokio::runtime::Builder::new_current_thread().enable_time().build()?, worker)
    }

    /// Like [`WorkerThread::start`], but enables Tokio's I/O driver so that the worker can use the network. The driver
    /// makes wake-ups slightly more expensive.
    ///
    /// Its blocking calls share `blocking_threads` threads.
    ///
    /// # Errors
    /// When the thread cannot be spawned.
    pub fn start_with_io<M, F>(name: &'static str, blocking_threads: usize, worker: M) -> io::Result<Self>
    where
        M: FnOnce() -> F + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        #[cfg(feature = "simulation")]
        if crate::simulation::is_running() {
            return Ok(Self::simulate(worker()));
        }
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        Self::run(name, crate::with_blocking_threads(runtime.enable_all(), blocking_threads).build()?, worker)
    }

    /// Like [`WorkerThread::start_with_io`], but the worker's tasks run on all cores.
    ///
    /// # Errors
    /// When a thread cannot be spawned.
    pub fn start_on_all_cores<M, F>(
        name: &'static str,
        blocking_threads: usize,
        worker: M,
    ) -> io::Result<Self>
    where
        M: FnOnce() -> F + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        crate::with_blocking_threads(runtime.enable_all().thread_name(name), blocking_threads);
        let runtime = runtime.build()?;
        runtime.spawn(async {
            loop {
                tokio::time::sleep(HEARTBEAT).await;
            }
        });
        Self::run(name, runtime, worker)
    }

    fn run<M, F>(name: &'static str, runtime: tokio::runtime::Runtime, worker: M) -> io::Result<Self>
    where
        M: FnOnce() -> F + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let ended = CancellationToken::new();
        let guard = ended.clone().drop_guard();
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            // The guard cancels `ended` when this thread ends, also after a panic.
            let _guard = guard;
            // Spawn the worker instead of passing it to `block_on` directly: waking a `block_on` future costs a system
            // call, even from the same thread.
            if let Err(error) = runtime.block_on(runtime.spawn(worker()))
                && error.is_panic()
            {
                std::panic::resume_unwind(error.into_panic());
            }
        })?;
        Ok(Self { thread: Some(thread), ended })
    }

    #[cfg(feature = "simulation")]
    fn simulate(worker: impl Future<Output = ()> + Send + 'static) -> Self {
        let ended = CancellationToken::new();
        let guard = ended.clone().drop_guard();
        let worker = crate::simulation::paced(worker);
        drop(crate::spawn(async move {
            let _guard = guard;
            worker.await;
        }));
        Self { thread: None, ended }
    }

    /// Returns a token that is cancelled when the worker has ended, normally or by a panic.
    pub fn ended(&self) -> CancellationToken {
        self.ended.clone()
    }

    /// Blocks until the thread has ended. Returns false if it panicked.
    pub fn join(self) -> bool {
        self.thread.is_none_or(|thread| thread.join().is_ok())
    }

    /// Waits until the worker has ended. Returns false if it panicked.
    pub async fn wait(self) -> bool {
        self.ended.cancelled().await;
        // `join` can still block briefly, because `ended` is cancelled just before the thread exits.
        crate::blocking(|| self.join()).await.unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_ends_the_worker_and_is_reported() {
        let worker = WorkerThread::start("test", || async { panic!("on purpose") }).unwrap();
        worker.ended().cancelled().await;
        assert!(!worker.join());
        let worker = WorkerThread::start("test", || async {}).unwrap();
        worker.ended().cancelled().await;
        assert!(worker.join());
    }
}
