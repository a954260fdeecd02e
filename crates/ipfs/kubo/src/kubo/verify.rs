//! Has the daemon remove its damaged blocks.
//!
//! They cannot be overwritten: Kubo skips the writing of a block that its cache knows.

use super::Kubo;
use crate::{lanes::Lane, release::Release, rpc::Deadline};
use cluster_core::ports::ipfs_connector::IpfsError;
use cluster_unixfs::{
    LongCid,
    cid_format::{DAG_CBOR, DAG_JSON},
};
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const PATH: &str = "repo/verify?drop=true";

/// A run reads the whole repository and serves all damaged pins, so their retries must not start one each.
const DELAY: Duration = Duration::from_secs(3600);

/// After a short run, the pause is only so many times as long.
const REST_FACTOR: u32 = 4;

/// A caller waits for the end of a pause that is no longer than this.
const MAX_WAIT: Duration = Duration::from_mins(1);

const BY_HAND: &str = "this Kubo cannot replace it; below its folder blocks, delete the file that \
                       `ipfs cid format -b base32upper -f %M.data <block>` names";

impl Kubo {
    pub(super) async fn remove_damaged(&self, cid: LongCid) -> Result<(), IpfsError> {
        if self.predates(Release::VERIFY_DROPS).await {
            self.remove_block(cid).await
        } else {
            self.verify_and_drop().await
        }
    }

    /// `block/rm` refuses a pinned CID, but removes the same multihash under another codec. It walks all pins first,
    /// which fails if the damage has made a block undecodable.
    async fn remove_block(&self, cid: LongCid) -> Result<(), IpfsError> {
        let mut next_run = self.next_verify.lock().await;
        if next_run.is_none_or(|at| Instant::now() >= at) {
            let codec = if cid.codec() == DAG_CBOR { DAG_JSON } else { DAG_CBOR };
            let path = format!("block/rm?arg={}&offline=true", LongCid::new_v1(codec, *cid.hash()));
            // The daemon pins nothing meanwhile, so this gets less time than a garbage collection.
            let answer =
                self.object::<Value>(Lane::Garbage, &path, Deadline::within(self.request_timeout)).await;
            if answer.is_ok_and(|answer| answer["Error"].as_str().is_none_or(str::is_empty)) {
                return Ok(());
            }
            *next_run = Some(Instant::now() + DELAY);
        }
        Err(IpfsError::Damaged { cid: cid.into(), remedy: BY_HAND })
    }

    async fn verify_and_drop(&self) -> Result<(), IpfsError> {
        let mut next_run = self.next_verify.lock().await;
        match *next_run {
            Some(at) if at > Instant::now() + MAX_WAIT => return Ok(()),
            Some(at) => sleep_until(at).await,
            None => {}
        }
        let deadline = Deadline::within(self.repogc_timeout);
        let _turn = self.enter(Lane::Garbage, PATH, deadline).await?;
        let began = Instant::now();
        let mut answer = self.rpc.open(PATH, deadline).await?;
        let end = loop {
            match answer.next_line(deadline).await {
                Ok(Some(_)) => {}
                end => break end.map(drop),
            }
        };
        *next_run = Some(Instant::now() + DELAY.min(began.elapsed() * REST_FACTOR));
        end
    }
}
