//! Sends the calls that only ask (see `Method::is_query`): in one round trip, and without waiting long for a frozen peer.
//!
//! Opening a stream takes a round trip of its own. So a query to a distant peer uses a stream that the last one has opened.

use super::{Call, RemotePeer, unreachable};
use crate::rpc::call_stream::CallStream;
use cluster_core::{PeerId, ports::rpc::CallError};
use futures_util::future::join;
use libp2p::StreamProtocol;
use parking_lot::Mutex;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// For a nearer peer, a spare stream costs more than it saves.
const DISTANT: Duration = Duration::from_millis(10);

/// The other side waits 10 s for a request.
const SPARE_TTL: Duration = Duration::from_secs(7);

/// How often a waiting query checks whether its peer is unresponsive. A peer that has recovered has this long to show it.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// For queries that run at the same time. Each spare takes one of the other side's slots for calls.
const SPARES_PER_KEY: usize = 2;

type Spare = (CallStream, Instant);
type Key = (PeerId, &'static [StreamProtocol]);

#[derive(Clone, Default)]
pub(in crate::rpc) struct SpareStreams(Arc<Mutex<HashMap<Key, Vec<Spare>>>>);

fn is_fresh((_, opened): &Spare) -> bool {
    opened.elapsed() < SPARE_TTL
}

impl SpareStreams {
    fn take(&self, key: Key) -> Option<CallStream> {
        self.0.lock().get_mut(&key)?.pop().filter(is_fresh).map(|(stream, _)| stream)
    }

    fn keep(&self, key: Key, stream: CallStream, opened: Instant) {
        let mut all = self.0.lock();
        let spares = all.entry(key).or_default();
        spares.push((stream, opened));
        spares.drain(..spares.len().saturating_sub(SPARES_PER_KEY));
        let all = self.0.clone();
        tokio::spawn(async move {
            sleep(SPARE_TTL).await;
            all.lock().retain(|_, spares| {
                spares.retain(is_fresh);
                !spares.is_empty()
            });
        });
    }
}

impl RemotePeer {
    pub(super) async fn send_query(&self, call: &Call) -> Result<CallStream, CallError> {
        let round_trip = self.opener.round_trip(&self.peer).unwrap_or_default();
        let send = async {
            // To a Go peer, a spare that expires unused is a broken call.
            if round_trip < DISTANT || !self.opener.runs_this_suite(&self.peer) {
                self.send_on_new_stream(call).await
            } else {
                self.send_on_spare(call).await
            }
        };
        let is_unresponsive = async {
            sleep(CHECK_EVERY + round_trip).await;
            while !self.opener.is_unresponsive(&self.peer) {
                sleep(CHECK_EVERY).await;
            }
        };
        tokio::select! {
            biased;
            sent = send => sent,
            () = is_unresponsive => Err(unreachable("it does not respond; it may be frozen, or cut off")),
        }
    }

    /// Also waits for the next spare. That shows that the peer responds, and takes no longer than the reply.
    async fn send_on_spare(&self, call: &Call) -> Result<CallStream, CallError> {
        let key = (self.peer, call.protocols);
        let began = Instant::now();
        let send = async {
            if let Some(spare) = self.spares.take(key)
                && let Ok(sent) = call.write_to(spare).await
            {
                return Ok(sent);
            }
            self.send_on_new_stream(call).await
        };
        let (sent, spare) = join(send, self.open(call.protocols)).await;
        spare.into_iter().for_each(|(_, spare)| self.spares.keep(key, spare, began));
        sent
    }
}
