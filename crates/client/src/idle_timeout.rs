//! Gives up on a connection that has gone silent, however long its response is.

use crate::{BodyFrames, BoxFuture, Client, Connector, Host, TransportError, UploadBody};
use bytes::Bytes;
use futures_core::Stream;
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::time::{Sleep, sleep, timeout};

impl Client {
    /// Returns a client whose calls fail if a response does not begin within `first_byte`, or then pauses for `idle`.
    /// Uploads are not limited.
    #[must_use]
    pub fn with_idle_timeout(&self, first_byte: Duration, idle: Duration) -> Self {
        let connector = Arc::new(IdleTimeout { inner: self.connector.clone(), first_byte, idle });
        Self { connector, ..self.clone() }
    }
}

struct IdleTimeout {
    inner: Arc<dyn Connector>,
    first_byte: Duration,
    idle: Duration,
}

fn silent_for(time: Duration) -> TransportError {
    TransportError::new(io::Error::new(io::ErrorKind::TimedOut, format!("it has sent nothing for {time:?}")))
}

impl Connector for IdleTimeout {
    fn send<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        Box::pin(async move {
            let response = timeout(self.first_byte, self.inner.send(host, request)).await;
            let response = response.map_err(|_| silent_for(self.first_byte))??;
            Ok(response.map(|frames| Box::pin(Body { frames, idle: self.idle, timer: None }) as BodyFrames))
        })
    }

    fn upload<'a>(
        &'a self,
        host: &'a Host,
        request: http::Request<UploadBody>,
    ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
        self.inner.upload(host, request)
    }
}

struct Body {
    frames: BodyFrames,
    idle: Duration,
    /// Runs only while the reader waits, so that a slow reader is not taken for a silent peer.
    timer: Option<Pin<Box<Sleep>>>,
}

impl Stream for Body {
    type Item = <BodyFrames as Stream>::Item;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { frames, idle, timer } = &mut *self;
        if let Poll::Ready(frame) = frames.as_mut().poll_next(cx) {
            *timer = None;
            return Poll::Ready(frame);
        }
        ready!(timer.get_or_insert_with(|| Box::pin(sleep(*idle))).as_mut().poll(cx));
        Poll::Ready(Some(Err(silent_for(*idle))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ContactProblem::TimedOut;
    use http_body::Frame;
    use std::future::{pending, poll_fn};
    use tokio::sync::mpsc;

    const SECOND: Duration = Duration::from_secs(1);

    /// Answers a request for `/slow` with ten frames a second apart, and then with silence.
    struct Stalling;

    struct Frames(mpsc::Receiver<Bytes>);

    impl Stream for Frames {
        type Item = <BodyFrames as Stream>::Item;

        fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
            self.0.poll_recv(cx).map(|data| data.map(|data| Ok(Frame::data(data))))
        }
    }

    impl Connector for Stalling {
        fn send<'a>(
            &'a self,
            _: &'a Host,
            request: http::Request<Bytes>,
        ) -> BoxFuture<'a, Result<http::Response<BodyFrames>, TransportError>> {
            if request.uri() != "/slow" {
                return Box::pin(pending());
            }
            let (sender, frames) = mpsc::channel(1);
            tokio::spawn(async move {
                for _ in 0..10 {
                    sleep(SECOND).await;
                    sender.send(Bytes::new()).await.unwrap();
                }
                pending::<()>().await;
            });
            Box::pin(async { Ok(http::Response::new(Box::pin(Frames(frames)) as BodyFrames)) })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_response_goes_on_and_a_silent_one_fails() {
        let connector = IdleTimeout { inner: Arc::new(Stalling), first_byte: 3 * SECOND, idle: 2 * SECOND };
        let host = Host::Unix("peer".into());
        let get = |path| connector.send(&host, http::Request::get(path).body(Bytes::new()).unwrap());
        assert_eq!(get("/silent").await.err().unwrap().contact_problem(), Some(TimedOut));

        let mut body = get("/slow").await.unwrap().into_body();
        for _ in 0..10 {
            poll_fn(|cx| body.as_mut().poll_next(cx)).await.unwrap().unwrap();
        }
        let end = poll_fn(|cx| body.as_mut().poll_next(cx)).await.unwrap();
        assert_eq!(end.unwrap_err().contact_problem(), Some(TimedOut));
    }
}
