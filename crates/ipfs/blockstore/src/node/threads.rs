//! Where the node's blocking work runs. The pinset's readers need the runtime's threads too, so a content disk that hangs may
//! take only a few of them.

use crate::store::{Result, failed};
use std::sync::Arc;
use tokio::{
    runtime::{Builder, Runtime},
    sync::Semaphore,
};

const SHARED: usize = 4;
const OWN: usize = 16;

pub(super) struct Threads {
    shared: Arc<Semaphore>,
    own: Option<Runtime>,
}

impl Threads {
    pub(super) fn new() -> Result<Self> {
        let own =
            cluster_runtime::with_blocking_threads(Builder::new_current_thread().thread_name("node"), OWN)
                .build()
                .map_err(failed)?;
        Ok(Self { shared: Semaphore::new(SHARED).into(), own: Some(own) })
    }

    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        match (self.shared.clone().try_acquire_owned(), &self.own) {
            (Err(_), Some(own)) if !cluster_runtime::is_simulated() => {
                own.spawn_blocking(work).await.map_err(failed)?
            }
            (turn, _) => {
                cluster_runtime::blocking_with_waits(move || (work(), turn).0).await.map_err(failed)?
            }
        }
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.own.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
