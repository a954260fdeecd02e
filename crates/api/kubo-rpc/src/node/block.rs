//! `block/get` and `block/stat`.

use super::{error::CallError, output::Output, request::Request};
use cluster_api_types::kubo::content::BlockStat;

pub(super) async fn get(mut request: Request) -> Result<Output, CallError> {
    let (_, block) = request.block_at(&request.first("cid").await?).await?;
    Ok(Output::bytes("application/vnd.ipld.raw", block))
}

pub(super) async fn stat(mut request: Request) -> Result<Output, CallError> {
    let (cid, block) = request.block_at(&request.first("cid").await?).await?;
    Ok(Output::object(&BlockStat { key: request.text_of(&cid).into(), size: block.len() }))
}
