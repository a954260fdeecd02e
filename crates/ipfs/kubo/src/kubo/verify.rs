//! Has the daemon remove its damaged blocks (`repo/verify`).
//!
//! There is no cheaper way: Kubo skips the writing of a block that its cache knows, and `block/rm` refuses a pinned block.

use super::Kubo;
use crate::{lanes::Lane, rpc::Deadline};
use cluster_core::ports::ipfs_connector::IpfsError;
use std::time::Duration;
use tokio::time::Instant;

const PATH: &str = "repo/verify?drop=true";

/// A run reads the whole repository and serves all damaged pins, so their retries must not start one each.
const DELAY: Duration = Duration::from_secs(3600);

impl Kubo {
    pub(super) async fn verify_and_drop(&self) -> Result<(), IpfsError> {
        let mut next_run = self.next_verify.lock().await;
        if next_run.is_some_and(|at| Instant::now() < at) {
            return Ok(());
        }
        let deadline = Deadline::within(self.repogc_timeout);
        let _turn = self.enter(Lane::Garbage, PATH, deadline).await?;
        let mut answer = self.rpc.open(PATH, deadline).await?;
        let end = loop {
            match answer.next_line(deadline).await {
                Ok(Some(_)) => {}
                end => break end.map(drop),
            }
        };
        *next_run = Some(Instant::now() + DELAY);
        end
    }
}
