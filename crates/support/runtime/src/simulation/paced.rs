//! Simulates a worker with a slow disk.

use super::executor;
use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::time::Sleep;

/// Delays a worker each time it is woken. Meanwhile its messages queue up, as they do while a real worker waits for the
/// disk.
pub(crate) fn paced(worker: impl Future<Output = ()> + Send + 'static) -> impl Future<Output = ()> + Send {
    Paced { worker: Box::pin(worker), pause: None }
}

struct Paced {
    worker: Pin<Box<dyn Future<Output = ()> + Send>>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl Future for Paced {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let pause = match &mut self.pause {
            Some(pause) => pause,
            none => none.insert(Box::pin(tokio::time::sleep(executor::delay()))),
        };
        ready!(pause.as_mut().poll(context));
        self.pause = None;
        self.worker.as_mut().poll(context)
    }
}
