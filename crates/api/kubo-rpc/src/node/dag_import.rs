//! `dag/import`: stores the blocks of CAR files, and pins those of their roots that are complete.

use super::{
    dag_walk::{DagWalk, MAX_DISTINCT},
    error::CallError,
    output::Output,
    path::as_root,
    provide_wait::ProvideWait,
    request::Request,
    storing::{MAX_ROOTS, Storing, store},
};
use crate::{answer::line, pins};
use cluster_api_server::admission::auth::cluster_for;
use cluster_api_types::kubo::{
    Imported, ImportedRoot, Link,
    content::{ImportEnd, ImportStats},
};
use cluster_core::ports::{cluster_api::PinRequest, content::MAX_BLOCK};
use cluster_gateway::seen::Seen;
use cluster_unixfs::{LongCid, car::CarReader, cid_format::shorten, links::links};
use std::collections::BTreeSet;

/// What the files had.
struct Files {
    roots: BTreeSet<LongCid>,
    /// The blocks without links. They are most of the bytes, and need not be read again.
    leaves: Seen,
    stats: ImportStats,
}

pub(super) async fn import(mut request: Request) -> Result<Output, CallError> {
    request.arguments.check_switches(&["fast-provide-root", "fast-provide-dag", "fast-provide-wait"])?;
    let pins_roots = match (request.switch(&["pin-roots"])?, request.is_on(&["local-only"])?) {
        (Some(true), true) => {
            return Err(CallError::Usage("--local-only cannot be combined with --pin-roots=true"));
        }
        (given, is_partial) => given.unwrap_or(!is_partial),
    };
    let template = request.service.local_template(&request.head)?;
    let wants_stats = request.is_on(&["stats"])?;
    let Files { roots, leaves, stats } =
        store(&request, true, |storing| read_files(&request, storing)).await?;
    request.go_offline();
    let mut lines = Vec::new();
    let mut provided = roots.clone();
    for root in if pins_roots { roots } else { BTreeSet::new() } {
        let failure = pin_if_complete(root, &leaves, &template, &mut request).await.err();
        if failure.is_some() {
            provided.remove(&root);
        }
        let pin_error_msg = failure.map(|error| error.to_string()).unwrap_or_default();
        lines.push(line(&Imported {
            root: ImportedRoot { cid: Link { cid: root.to_string().into() }, pin_error_msg },
        }));
    }
    if pins_roots {
        request.service.cluster.pins.send_batch().await;
    }
    if let Some(wait) = ProvideWait::of(&request.service, &request.arguments) {
        wait.until_found(Vec::from_iter(provided)).await?;
    }
    lines.extend(wants_stats.then(|| line(&ImportEnd { stats })));
    Ok(Output::lines(lines))
}

/// Refuses content that is pinned with a policy which rules this peer out.
async fn check_roots(request: &Request, car: &CarReader) -> Result<(), CallError> {
    for root in car.roots().unwrap_or_default().iter().filter_map(shorten) {
        request.service.cluster.uploads.check_may_store_root_here(root).await?;
    }
    Ok(())
}

async fn read_files(request: &Request, mut storing: Storing<'_>) -> Result<Files, CallError> {
    let mut roots = BTreeSet::new();
    let mut leaves = Seen::up_to(MAX_DISTINCT);
    let mut stats = ImportStats::default();
    while storing.next_file().await? {
        let mut car = CarReader::new(MAX_BLOCK);
        let blocks_before = stats.block_count;
        while let Some(bytes) = storing.next_bytes().await? {
            car.push(&bytes);
            while let Some(block) = car.next_block_or_inlined()? {
                if stats.block_count == blocks_before {
                    check_roots(request, &car).await?;
                }
                stats.block_count += 1;
                stats.block_bytes_count += block.data.len() as u64;
                if links(&block.cid, &block.data).is_ok_and(|links| links.is_empty()) {
                    leaves.is_new(&block.cid);
                }
                storing.put(block).await?;
            }
        }
        roots.extend(car.roots().unwrap_or_default());
        CallError::check_limit(roots.len(), MAX_ROOTS, "roots")?;
        car.finish()?;
    }
    if let Some(root) = roots.last() {
        storing.name_root(*root).await?;
    }
    Ok(Files { roots, leaves, stats })
}

async fn pin_if_complete(
    root: LongCid,
    leaves: &Seen,
    template: &PinRequest,
    request: &mut Request,
) -> Result<(), CallError> {
    let mut walk = DagWalk::new(root);
    while let Some(cid) = walk.next_or_again() {
        if !leaves.has(&cid) {
            walk.follow(&cid, &request.block(&cid).await?)?;
        }
    }
    cluster_for(&request.head, &request.service.cluster)
        .pins
        .pin_uploaded(pins::of(template, as_root(&root)?))
        .await?;
    Ok(())
}
