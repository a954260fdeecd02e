//! `dag/get`, `dag/stat` and `dag/export`.

use super::{
    dag_walk::{DagWalk, MAX_DISTINCT, is_new},
    error::CallError,
    multicodec,
    output::{Output, PLAIN, produced},
    path::Found,
    request::Request,
};
use cluster_api_types::kubo::content::{DagStat, DagTotals};
use cluster_core::ports::content::DagScope;
use cluster_gateway::seen::Seen;
use cluster_unixfs::{Block, car, cid_format::inlined, value::Value};
use std::time::{Duration, Instant};

/// How often `dag/stat` reports its progress.
const PROGRESS_EVERY: Duration = Duration::from_millis(200);

pub(super) async fn get(mut request: Request) -> Result<Output, CallError> {
    let codec = multicodec::code(request.arguments.text(&["output-codec"]).unwrap_or("dag-json"))?;
    let Found { cid, inside } = request.find(&request.first("ref").await?).await?;
    let block = request.block(&cid).await?;
    let converted = request.node.compute(block.len(), move || {
        let child = |value: Value, name: String| value.into_child(&name).ok_or(CallError::NoKey(name));
        Ok(inside.into_iter().try_fold(Value::decode_to_show(cid.codec(), &block)?, child)?.encode(codec)?)
    });
    Ok(Output::bytes(PLAIN, converted.await?.into()))
}

pub(super) async fn stat(mut request: Request) -> Result<Output, CallError> {
    let paths = request.all("root").await?;
    let reports = request.switch(&["progress", "p"])? != Some(false);
    Ok(Output::Lines(produced(|sink| async move {
        let mut totals = DagTotals::default();
        let mut reported = Instant::now();
        let mut in_any = (paths.len() > 1).then(|| Seen::up_to(MAX_DISTINCT));
        for (at, path) in paths.into_iter().enumerate() {
            let Found { cid: root, inside } = request.find(&path).await?;
            if !inside.is_empty() {
                return Err(CallError::Usage(
                    "cannot return size for anything other than a DAG with a root CID",
                ));
            }
            totals.dag_stats.push(DagStat { cid: request.text_of(&root).into(), size: 0, num_blocks: 0 });
            let mut walk = DagWalk::new(root);
            request.blocks.read_ahead(&root, DagScope::All);
            while let Some(cid) = walk.next_new()? {
                let block = request.block(&cid).await?;
                walk.follow(&cid, &block)?;
                totals.dag_stats[at].num_blocks += 1;
                totals.dag_stats[at].size += block.len() as u64;
                if in_any.as_mut().map_or(Ok(true), |seen| is_new(seen, &cid))? {
                    totals.unique_blocks += 1;
                    totals.total_size += block.len() as u64;
                } else {
                    totals.shared_size += block.len() as u64;
                }
                if reports && reported.elapsed() >= PROGRESS_EVERY {
                    sink.send(request.dag_stat_line(&totals)).await;
                    reported = Instant::now();
                }
            }
        }
        let DagTotals { total_size, shared_size, .. } = totals;
        totals.ratio =
            Some(if total_size == 0 { 1.0 } else { (total_size + shared_size) as f32 / total_size as f32 });
        sink.send(request.dag_stat_line(&totals)).await;
        Ok(())
    })))
}

pub(super) async fn export(mut request: Request) -> Result<Output, CallError> {
    let skips_missing = request.is_on(&["local-only"])?;
    if skips_missing {
        request.go_offline();
    }
    let (root, _) = request.block_at(&request.first("root").await?).await?;
    let pieces = produced(|sink| async move {
        sink.send(car::car_header(&[root]).map_err(std::io::Error::other)?.into()).await;
        let mut walk = DagWalk::new(root);
        request.blocks.read_ahead(&root, DagScope::All);
        while let Some(cid) = walk.next_or_again() {
            let block = match request.block(&cid).await {
                Err(CallError::NotFound(_)) if skips_missing => continue,
                data => Block { cid, data: data? },
            };
            walk.follow(&cid, &block.data)?;
            // Kubo writes inlined blocks only into a complete export.
            if !skips_missing || inlined(&cid).is_none() {
                sink.send(car::before_block(&block).into()).await;
                sink.send(block.data).await;
            }
        }
        Ok(())
    });
    Ok(Output::Content { media_type: "application/vnd.ipld.car", size: None, pieces })
}
