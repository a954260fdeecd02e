//! Runs garbage collection on the daemon (`repo/gc`).

use super::Kubo;
use crate::{
    answer::GcLine,
    lanes::Lane,
    rpc::{Answer, Deadline},
};
use bytes::Bytes;
use cluster_core::ports::{
    BoxStream,
    ipfs_connector::{GcItem, IpfsError},
};
use futures_util::stream;
use tokio::sync::SemaphorePermit;

const PATH: &str = "repo/gc?stream-errors=true";

/// Kubo's final error message for a garbage collection that reported errors. The caller has already received the
/// individual errors, so this summary is ignored, as in Go IPFS Cluster.
const SUMMARY: &str = "encountered errors during gc run";

/// The commands that may hold the pin lock for long.
const PINNING_COMMANDS: [&str; 4] = ["pin/add", "pin/update", "add", "dag/import"];

/// Kubo keeps finished requests in the list for a minute.
const MAX_REQUEST_LOG: usize = 64 << 20;

impl Kubo {
    /// Collects garbage and streams the removed blocks and the errors. `repogc_timeout` limits the whole collection.
    /// Dropping the stream ends the call.
    pub(super) fn stream_garbage(&self) -> BoxStream<'_, Result<GcItem, IpfsError>> {
        Box::pin(stream::try_unfold(None, move |run: Option<RunningCollection<'_>>| async move {
            let mut run = match run {
                Some(run) => run,
                None => self.open_collection().await?,
            };
            let Some(item) = run.next().await? else { return Ok(None) };
            self.forget_collected(&item).await;
            Ok(Some((item, Some(run))))
        }))
    }

    /// Returns whether a command of any client holds Kubo's pin lock. A daemon that does not say counts as idle.
    pub(super) async fn is_pinning(&self) -> bool {
        #[derive(serde::Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Request {
            active: bool,
            command: String,
        }
        let all = self
            .read_object::<Vec<Request>>("diag/cmds", Deadline::within(self.request_timeout), MAX_REQUEST_LOG)
            .await;
        all.iter().flatten().any(|request| request.active && PINNING_COMMANDS.contains(&&*request.command))
    }

    async fn open_collection(&self) -> Result<RunningCollection<'_>, IpfsError> {
        let deadline = Deadline::within(self.repogc_timeout);
        let turn = self.enter(Lane::Garbage, PATH, deadline).await?;
        let answer = self.rpc.open(PATH, deadline).await?;
        Ok(RunningCollection { answer, deadline, reported_errors: false, _turn: turn })
    }
}

/// The state of an in-progress `repo/gc` request.
struct RunningCollection<'a> {
    answer: Answer<'a>,
    deadline: Deadline,
    reported_errors: bool,
    _turn: SemaphorePermit<'a>,
}

impl RunningCollection<'_> {
    async fn next(&mut self) -> Result<Option<GcItem>, IpfsError> {
        match self.answer.next_line(self.deadline).await {
            Ok(Some(line)) => {
                let item = read_line(&self.answer, &line)?;
                self.reported_errors |= matches!(item, GcItem::Error(_));
                Ok(Some(item))
            }
            Ok(None) => Ok(None),
            Err(IpfsError::Api { message, .. }) if self.reported_errors && message == SUMMARY => Ok(None),
            Err(error) => Err(error),
        }
    }
}

fn read_line(answer: &Answer<'_>, line: &Bytes) -> Result<GcItem, IpfsError> {
    let line: GcLine = serde_json::from_slice(line).map_err(|e| answer.bad(e.to_string()))?;
    if let Some(message) = line.message {
        return Err(answer.api(message));
    }
    if let Some(error) = line.error.filter(|error| !error.is_empty()) {
        return Ok(GcItem::Error(error));
    }
    line.key
        .and_then(|key| key.cid.parse().ok())
        .map(GcItem::Removed)
        .ok_or_else(|| answer.bad("a line has neither a readable CID nor an error"))
}
