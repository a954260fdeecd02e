//! Gets complete copies from receivers that were sent only a part of an upload: the client has left out blocks, or the
//! receiver has taken the place of a lost one (reference/behaviour.md#incremental-uploads).

use super::{Delivered, GRACE, PATIENCE};
use crate::roster::{
    Roster,
    upload_query::{Assembled, UploadQuery},
};
use cluster_core::{
    PeerId,
    ports::{
        add_api::CANNOT_ASSEMBLE, cluster_api::ApiError, content::LongCid, ipfs_connector::says_no_room,
        rpc::CallError,
    },
};
use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::time::{Instant, timeout_at};

impl Delivered {
    /// Has the `partial` receivers assemble `roots`, until there are enough complete copies. Returns the bytes of the
    /// content, if one of them has measured it.
    pub(crate) async fn assemble(
        &mut self,
        roster: &Roster,
        roots: &[LongCid],
    ) -> Result<Option<u64>, ApiError> {
        let on = |peer: PeerId| async move { (peer, assemble_on(roster, peer, roots).await) };
        let mut running = FuturesUnordered::from_iter(self.partial.drain(..).map(on));
        let mut bytes = None;
        let mut deadline = None;
        let mut failure = None;
        loop {
            if self.complete >= self.destinations.wanted {
                deadline.get_or_insert(
                    Instant::now() + if self.destinations.everywhere { PATIENCE } else { GRACE },
                );
            }
            let next = match deadline {
                Some(deadline) => timeout_at(deadline, running.next()).await.unwrap_or(None),
                None => running.next().await,
            };
            let Some((peer, outcome)) = next else { break };
            let (cause, is_lost) = match outcome {
                Ok(Assembled::Complete(size)) => {
                    self.complete += 1;
                    bytes = bytes.max(Some(size));
                    continue;
                }
                Ok(Assembled::Denied(block)) => return Err(ApiError::Denied(block)),
                Ok(Assembled::Failed(cause)) => (cause, false),
                Ok(Assembled::Running) => continue,
                Err(error) => (error.to_string(), true),
            };
            tracing::warn!(target: "adder", %peer, %cause, "a peer cannot complete its copy of an upload");
            // The others then lack blocks too, and the client would send everything again for that.
            if !failure.as_ref().is_some_and(|(earlier, _): &(String, _)| says_no_room(earlier)) {
                failure = Some((format!("{peer}: {cause}"), is_lost));
            }
            // Unless a copy is complete, a spare would fail for the same missing block.
            if self.complete + running.len() < self.destinations.wanted
                && (is_lost || self.complete > 0)
                && let Some(spare) = self.destinations.replace(peer, roster)
            {
                running.push(on(spare));
            }
        }
        let complete = self.complete;
        let wanted = self.destinations.wanted;
        match failure.unwrap_or_default() {
            _ if complete >= wanted => Ok(bytes),
            (cause, false) if complete == 0 => Err(ApiError::Impossible { what: CANNOT_ASSEMBLE, cause }),
            (cause, is_holder_lost) => {
                Err(ApiError::TooFewCopies { complete, wanted, cause, is_holder_lost })
            }
        }
    }
}

async fn assemble_on(roster: &Roster, peer: PeerId, roots: &[LongCid]) -> Result<Assembled, CallError> {
    let mut total = 0u64;
    for root in roots {
        let query = UploadQuery::Assemble { job: cluster_runtime::random(), root: root.to_string() };
        loop {
            match query.ask(roster, peer).await? {
                Assembled::Running => {}
                Assembled::Complete(bytes) => break total = total.saturating_add(bytes),
                failed => return Ok(failed),
            }
        }
    }
    Ok(Assembled::Complete(total))
}
