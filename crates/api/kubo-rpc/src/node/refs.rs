//! `refs`: the links below blocks, depth first.

use super::{
    dag_walk::{MAX_DISTINCT, check_waiting, is_new},
    error::CallError,
    output::{Output, Sink, produced},
    request::Request,
};
use crate::answer::line;
use cluster_api_types::kubo::content::Reference;
use cluster_core::ports::content::DagScope;
use cluster_core::ports::content::MAX_BLOCK;
use cluster_gateway::seen::Seen;
use cluster_unixfs::{LongCid, links::entries, read::FolderEntry};
use std::sync::Arc;

const USUAL_FORMAT: &str = "<dst>";

pub(super) async fn list(mut request: Request) -> Result<Output, CallError> {
    let format = match request.arguments.text(&["format"]).unwrap_or(USUAL_FORMAT) {
        format if !request.is_on(&["edges", "e"])? => format.to_owned(),
        USUAL_FORMAT => "<src> -> <dst>".to_owned(),
        _ => return Err(CallError::Usage("using format argument with edges is not allowed")),
    };
    let max_depth = match request.is_on(&["recursive", "r"])? {
        true => request.arguments.number(&["max-depth"])?.filter(|depth| *depth >= 0),
        false => Some(1),
    };
    let seen = request.is_on(&["unique", "u"])?.then(|| Seen::up_to(MAX_DISTINCT));
    let mut roots = Vec::new();
    for path in request.all("ipfs-path").await? {
        roots.push(request.find(&path).await?.cid);
    }
    Ok(Output::Lines(produced(|sink| async move {
        let mut refs = Refs { request, format, max_depth, seen };
        for root in roots {
            if let Err(error) = refs.send_below(root, &sink).await {
                sink.send(line(&Reference { r#ref: String::new(), err: error.to_string() })).await;
            }
        }
        Ok(())
    })))
}

struct Refs {
    request: Request,
    format: String,
    max_depth: Option<i64>,
    /// With `unique`: the blocks that were listed, and with `max_depth` also the depths at which they were.
    seen: Option<Seen>,
}

/// A link that is still to be listed.
struct Edge {
    source: Arc<str>,
    entry: FolderEntry,
    depth: i64,
    /// The memory of this edge and of those before it in the stack, in links with short names.
    load: usize,
}

impl Refs {
    async fn send_below(&mut self, root: LongCid, sink: &Sink) -> Result<(), CallError> {
        let mut waiting = Vec::new();
        // The cache would hide that no peer has a block any more.
        self.request.blocks = self.request.blocks.uncached();
        self.request
            .blocks
            .read_ahead(&root, if self.max_depth.is_none() { DagScope::All } else { DagScope::Block });
        self.open(&root, 0, &mut waiting).await?;
        while let Some(Edge { source, entry: FolderEntry { name, link }, depth, .. }) = waiting.pop() {
            let mut is_listed = true;
            let mut is_opened = true;
            if let Some(seen) = &mut self.seen {
                is_listed = is_new(seen, &link.cid)?;
                // From nearer to the root, more of what is below a block is within reach.
                is_opened =
                    if self.max_depth.is_some() { is_new(seen, &(link.cid, depth))? } else { is_listed };
            }
            if is_opened {
                self.open(&link.cid, depth, &mut waiting).await?;
            }
            if is_listed {
                let name_bytes = self.format.matches("<linkname>").count().saturating_mul(name.len());
                CallError::check_limit(name_bytes, MAX_BLOCK, "bytes in a line")?;
                let text =
                    self.format.replace("<src>", &source).replace("<dst>", &self.request.text_of(&link.cid));
                let text = text.replace("<linkname>", &String::from_utf8_lossy(&name));
                sink.send(line(&Reference { r#ref: text, err: String::new() })).await;
            }
        }
        Ok(())
    }

    /// Reads leaves too, because people use `refs` to learn whether a DAG is complete.
    async fn open(&mut self, cid: &LongCid, depth: i64, waiting: &mut Vec<Edge>) -> Result<(), CallError> {
        let block = self.request.block(cid).await?;
        if self.max_depth == Some(depth) {
            return Ok(());
        }
        let source = Arc::<str>::from(self.request.text_of(cid));
        for entry in entries(cid, &block)?.into_iter().rev() {
            let load = waiting.last().map_or(0, |edge| edge.load) + 1 + entry.name.len() / size_of::<Edge>();
            check_waiting(load)?;
            waiting.push(Edge { source: source.clone(), entry, depth: depth + 1, load });
        }
        Ok(())
    }
}
