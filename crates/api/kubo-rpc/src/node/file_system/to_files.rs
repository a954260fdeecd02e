//! `add --to-files`: copies what an upload has at its top into the file system, once all of it is stored.

use super::after;
use crate::{
    arguments::Arguments,
    error::ProxyError,
    node::{error::CallError, request::Request, storing::MAX_ROOTS},
    service::Service,
};
use axum::body::Body;
use cluster_api_server::upload::reports::Reports;
use cluster_core::ports::{
    add_api::{AddReport, AddRequest, AddedEntry},
    cluster_api::ApiError,
};
use cluster_mfs::{FilePath, FilesError, Tree};
use cluster_unixfs::cid_format;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use http::request::Parts;
use std::sync::Arc;

pub(crate) struct ToFiles {
    request: Request,
    to: FilePath,
    added: Vec<AddedEntry>,
}

impl ToFiles {
    /// Reads the option, and checks its destination before anything is uploaded.
    pub(crate) async fn of(
        service: &Arc<Service>,
        head: &Parts,
        request: &AddRequest,
    ) -> Result<Option<Box<Self>>, CallError> {
        let Some(node) = service.node.clone().filter(|_| Arguments::of(&head.uri).has("to-files")) else {
            return Ok(None);
        };
        if request.only_hash {
            return Err(CallError::Usage("only-hash and to-files options are not compatible"));
        } else if request.is_sharded {
            return Err(CallError::Usage("MFS keeps everything on one peer: leave out shard, or to-files"));
        } else if request.wrap {
            return Err(CallError::Usage("wrap-with-directory and to-files options are not compatible"));
        }
        let request = Request::new("add", service.clone(), node, head.clone(), Body::empty())?;
        let to = request
            .arguments
            .text(&["to-files"])
            .unwrap_or("/")
            .parse::<FilePath>()
            .map_err(|error| after("to-files", error))?;
        let checked = request.tree().await?.check_parent(&to.for_entry("any")?).await;
        checked.map_err(|error| match error {
            FilesError::NoFolder(folder) => CallError::NoDestination(folder),
            _ if !to.means_folder() => {
                let parent = to.parent().to_string();
                let parent = parent.trim_end_matches('/');
                after(format!("to-files: MFS destination parent \"{to}\" \"{parent}\" does not exist"), error)
            }
            _ => after(format!("to-files: MFS destination directory \"{to}\" does not exist"), error),
        })?;
        Ok(Some(Box::new(Self { request, to, added: Vec::new() })))
    }

    /// Passes the reports on. Those of the top entries come last, because a client may take them for the end.
    pub(crate) fn follow(self: Box<Self>, reports: Reports) -> Reports {
        let batches = stream::try_unfold(Some((self, reports)), |state| async move {
            let Some((mut this, mut reports)) = state else { return Ok::<_, ApiError>(None) };
            let report = reports.try_next().await?;
            if let Some(AddReport::Added(entry)) = &report {
                this.check_allowed(entry).map_err(failure)?;
            }
            let passed = match report {
                Some(AddReport::Added(entry)) if !entry.path.contains(&b'/') => {
                    this.added.push(entry);
                    CallError::check_limit(this.added.len(), MAX_ROOTS, "entries").map_err(failure)?;
                    Vec::new()
                }
                Some(other) => vec![other],
                None => {
                    drop(reports);
                    this.copy().boxed().await.map_err(failure)?;
                    return Ok(Some((this.added.into_iter().map(AddReport::Added).collect(), None)));
                }
            };
            Ok(Some((passed, Some((this, reports)))))
        });
        batches.map_ok(|batch| stream::iter(batch).map(Ok)).try_flatten().boxed()
    }

    /// The copy checks only the blocks that it fetches, which inlined ones are not.
    fn check_allowed(&self, entry: &AddedEntry) -> Result<(), CallError> {
        cid_format::parse(&entry.cid).map_or(Ok(()), |cid| self.request.check_allowed(&cid))
    }

    async fn copy(&self) -> Result<(), CallError> {
        let Self { request, to, added } = self;
        let mut dag = request.begin_change("add to-files", to.to_string()).await?;
        let mut links = Vec::new();
        for AddedEntry { path, cid, .. } in added {
            if path.is_empty() || path == cid.as_bytes() {
                return Err(CallError::Usage("cannot add unnamed files to MFS"));
            }
            let cid = cid_format::parse(cid).ok_or_else(|| CallError::invalid("CID", cid))?;
            links.push((to.for_entry(&String::from_utf8_lossy(path))?, dag.fetch(&cid, true).await?));
        }
        let mut tree = Tree::lock(dag).await?;
        for (path, link) in links {
            tree.insert(&path, link, None)
                .await
                .map_err(|error| after(format!("cannot put node in path \"{path}\""), error))?;
            // Only now, because Kubo reports a taken name first.
            if added.len() > 1 && !to.means_folder() {
                return Err(CallError::OneDestination(to.to_string()));
            }
        }
        request.commit(tree).await.map(drop)
    }
}

fn failure(error: CallError) -> ApiError {
    match error.into() {
        ProxyError::Api(error) => error,
        other => ApiError::BadImport(format!("to-files: {other}")),
    }
}
