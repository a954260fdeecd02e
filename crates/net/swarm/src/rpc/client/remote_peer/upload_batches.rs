//! Sends the small uploads that go to one peer at the same time in one call (internals/wire-protocol.md#uploads).

use super::{Call, RemotePeer, upload::STORED_LIMIT};
use crate::rpc::{method::Method, wire::Wire};
use cluster_core::{
    PeerId,
    ports::{BoxStream, content::UploadMessage, rpc::CallError},
};
use cluster_runtime::Batches;
use futures_util::{StreamExt, future::join_all, stream};
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

/// An upload is small if it ends within these limits.
const MAX_BYTES: usize = 128 << 10;
const MAX_MESSAGES: usize = 64;
const MAX_WAIT: Duration = Duration::from_millis(20);

const UPLOADS_PER_CALL: usize = 32;

/// One batch travels while another is stored.
const AT_ONCE: usize = 2;
const LINGER: Duration = Duration::from_millis(4);

/// After a failed call, uploads go alone for this long. Go peers lack the method.
const RETRY_AFTER: Duration = Duration::from_mins(1);

/// `None` if the call has failed as a whole.
type Stored = Option<Result<(), CallError>>;

#[derive(Default)]
pub(in crate::rpc) struct UploadBatches(Mutex<HashMap<PeerId, Receiver>>);

struct Receiver {
    batches: Arc<Batches<Vec<UploadMessage>, Stored>>,
    failed: Option<Instant>,
}

impl UploadBatches {
    async fn send(&self, to: &RemotePeer, upload: Vec<UploadMessage>) -> Stored {
        let new = || {
            let to = RemotePeer { batches: None, ..to.clone() };
            Receiver {
                batches: Batches::lingering(AT_ONCE, LINGER, move |uploads| to.clone().send_batch(uploads)),
                failed: None,
            }
        };
        let batches = match self.0.lock().entry(to.peer).or_insert_with(new) {
            Receiver { failed: Some(at), .. } if at.elapsed() < RETRY_AFTER => return None,
            Receiver { batches, .. } => batches.clone(),
        };
        let stored = batches.call(upload).await.flatten();
        if stored.is_none() {
            self.0.lock().get_mut(&to.peer)?.failed = Some(Instant::now());
        }
        stored
    }
}

impl RemotePeer {
    pub(super) async fn upload_in_batch_or_alone(
        &self,
        messages: BoxStream<'static, UploadMessage>,
    ) -> Result<(), CallError> {
        let mut messages = messages.fuse();
        let mut first = Vec::new();
        let mut bytes = 0;
        if let Some(batches) = &self.batches {
            let gather = async {
                while bytes <= MAX_BYTES
                    && first.len() <= MAX_MESSAGES
                    && let Some(message) = messages.next().await
                {
                    bytes += message.size();
                    first.push(message);
                }
            };
            _ = timeout(MAX_WAIT, gather).await;
            if messages.is_done()
                && let Some(stored) = batches.send(self, first.clone()).await
            {
                return stored;
            }
        }
        self.send_upload(stream::iter(first).chain(messages).boxed()).await
    }

    async fn send_batch(self, uploads: Vec<Vec<UploadMessage>>) -> Vec<Stored> {
        let send = |uploads: &[Vec<UploadMessage>]| {
            let call = Call::new(Method::UploadBatch, |to| uploads.to_vec().write(to));
            let count = uploads.len();
            let this = &self;
            async move {
                match this.call::<Vec<Result<(), CallError>>>(call, STORED_LIMIT).await {
                    Ok(results) if results.len() == count => results.into_iter().map(Some).collect(),
                    // Alone, they would wait as long again.
                    Err(error) if this.opener.is_unresponsive(&this.peer) => vec![Some(Err(error)); count],
                    _ => vec![None; count],
                }
            }
        };
        join_all(Vec::from_iter(uploads.chunks(UPLOADS_PER_CALL).map(send))).await.concat()
    }
}
