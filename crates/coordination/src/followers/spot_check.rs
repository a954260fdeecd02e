//! Asks a follower for a random block of a pin. It descends from the root, so this peer needs no copy to compare with.

use cluster_core::{
    Pin, PinDepth,
    ports::{content::ContentSource, follower_api::CheckResult},
};
use cluster_unixfs::{cid_format, links::links};

const MAX_DEPTH: usize = 12;

pub(super) fn pick<T>(mut all: Vec<T>) -> Option<T> {
    let place = (cluster_runtime::random() as usize).checked_rem(all.len())?;
    Some(all.swap_remove(place))
}

/// Adds the bytes that were sent to `received`.
pub(super) async fn check_pin(follower: &dyn ContentSource, pin: &Pin, received: &mut usize) -> CheckResult {
    let mut cid = cid_format::lengthen(&pin.cid);
    let mut result = CheckResult::Unchecked;
    for _ in 0..if pin.depth == PinDepth::RECURSIVE { MAX_DEPTH } else { 1 } {
        let block = match follower.fetch(&[cid]).await.map(|answers| answers.into_iter().next()) {
            Ok(Some(Some(block))) => block,
            Ok(Some(None)) => {
                return CheckResult::Failed(format!("it claims {}, but lacks the block {cid}", pin.cid));
            }
            Ok(None) => return CheckResult::Unanswered("it cannot read its blocks".to_owned()),
            Err(error) => return CheckResult::Unanswered(error.to_string()),
        };
        *received += block.len();
        match cid_format::matches(&cid, &block) {
            Some(false) => {
                return CheckResult::Failed(format!(
                    "it has sent wrong data for the block {cid} of {}",
                    pin.cid
                ));
            }
            Some(true) if cid_format::inlined(&cid).is_none() => result = CheckResult::Passed,
            Some(true) => {}
            None => break,
        }
        let Some(next) = links(&cid, &block).ok().and_then(pick) else { break };
        cid = next;
    }
    result
}
