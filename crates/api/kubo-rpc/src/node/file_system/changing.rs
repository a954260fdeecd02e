//! The `files` commands that change folders and attributes.

use super::{FLUSH, PARENTS, after, name_of_content, nothing, this_moment};
use crate::{
    answer::{failed, line},
    error::ProxyError,
    node::{attributes::unix_mode, error::CallError, output::Output, request::Request},
};
use cluster_api_server::admission::auth::caller;
use cluster_core::ports::datastore::Durability;
use cluster_mfs::{
    FilePath,
    FilesError::{self, Missing, Refused},
    Tree,
};
use cluster_unixfs::{
    Mtime,
    cid_format::{DAG_PB, RAW},
};
use std::collections::BTreeMap;

type Outcome = Result<Output, CallError>;

pub(in crate::node) async fn make_folder(request: Request) -> Outcome {
    let path = request.file_path(0, "path")?;
    let format = request.cid_format()?.unwrap_or(request.default_format()?);
    let mut tree = request.locked_tree("files mkdir").await?;
    tree.make_folder(&path, format, request.is_on(PARENTS)?).await?;
    request.commit(tree).await
}

pub(in crate::node) async fn copy(mut request: Request) -> Outcome {
    let from = request.argument(0, "source")?;
    let to = request.file_path(1, "dest")?;
    let unread = |error: CallError| after(format!("cp: cannot get node from path {from}"), error);
    let mut dag = request.begin_change("files cp", format!("{from} {to}")).await?;
    let (link, mut tree, to) = if let Some(name) = name_of_content(&from) {
        let _permit = request.service.uploads.clone().begin().ok_or(ProxyError::Busy)?;
        let cid = request.find(&from).await.map_err(unread)?.cid;
        if !matches!(cid.codec(), DAG_PB | RAW) {
            return Err(CallError::Usage("cp: source must be a valid UnixFS (dag-pb or raw codec)"));
        }
        request.check_not_sharded(&cid).await?;
        // One missing block would keep the whole file system from getting copies.
        let link = dag
            .fetch(&cid, caller(&request.head).tenant.is_some())
            .await
            .map_err(|error| unread(error.into()))?;
        (link, Tree::lock(dag).await?, to.for_entry(&name)?)
    } else {
        let from = from.parse::<FilePath>()?;
        let mut tree = Tree::lock(dag).await?;
        let found = tree.find(&from).await.and_then(|found| found.ok_or(Missing));
        (found.map_err(|error| unread(error.into()))?.0, tree, to.for_entry(from.name().unwrap_or_default())?)
    };
    if request.is_on(&["force"])?
        && let Some((_, old)) = tree.find(&to).await?
    {
        if old.is_folder() {
            return Err(after("cp: cannot unlink existing file", FilesError::NoFile(to.to_string())));
        }
        request.check_may_replace()?;
        tree.set(&to, Some(link), None).await?;
    } else {
        let inserted =
            tree.insert(&to, link, request.is_on(PARENTS)?.then_some(request.default_format()?)).await;
        inserted.map_err(|error| after(format!("cp: cannot put node in path {to}"), error))?;
    }
    request.commit(tree).await
}

pub(in crate::node) async fn rename(request: Request) -> Outcome {
    request.check_may_replace()?;
    let from = request.file_path(0, "source")?;
    let to = request.file_path(1, "dest")?;
    let mut tree = request.locked_tree("files mv").await?;
    tree.rename(&from, &to).await?;
    request.commit(tree).await
}

/// Removes what it can, and answers with a line for each of the others.
pub(in crate::node) async fn remove(request: Request) -> Outcome {
    request.argument(0, "path")?;
    if request.switch(FLUSH)? == Some(false) {
        return Err(CallError::Usage(
            "files rm always flushes for safety. The --flush flag cannot be set to false for this command",
        ));
    }
    let is_forced = request.is_on(&["force"])?;
    let is_recursive = request.is_on(&["recursive", "r"])?;
    let mut tree = request.locked_tree("files rm").await?;
    let mut failures = Vec::new();
    for text in request.arguments.plain() {
        match text.parse() {
            Ok(path) => match check_removal(&mut tree, &path, is_forced || is_recursive).await {
                Ok(()) => tree.set(&path, None, None).await?,
                Err(Missing) if is_forced => {}
                Err(error) => failures.push(line(&format!("{path}: {error}"))),
            },
            Err(error) => failures.push(line(&format!("{text} is not a valid path: {error}"))),
        }
    }
    request.commit(tree).await?;
    if failures.is_empty() {
        return Ok(nothing());
    }
    // The JavaScript clients show the whole body as the error.
    Ok(Output::Whole(failed(failures, "can't remove some files")))
}

/// With `takes_folders`, the entry's block is not read, so that lost or denied content can be removed.
async fn check_removal(tree: &mut Tree, path: &FilePath, takes_folders: bool) -> Result<(), FilesError> {
    path.name().ok_or(Refused("cannot delete root"))?;
    let cid = tree.cid_at(path).await?.ok_or(Missing)?;
    if !takes_folders && tree.dag.load(&cid).await?.1.is_folder() {
        return Err(Refused("path is a directory, use -r to remove directories"));
    }
    Ok(())
}

pub(in crate::node) async fn flush(request: Request) -> Outcome {
    let path = format!("/{}", request.argument(0, "path").unwrap_or_default()).parse()?;
    let mut tree = request.locked_tree("files flush").await?;
    let cid = tree.cid_at(&path).await?.ok_or(Missing)?;
    tree.commit(Durability::Flushed).await?;
    Ok(Output::object(&BTreeMap::from([("Cid", request.text_of(&cid))])))
}

pub(in crate::node) async fn set_format(request: Request) -> Outcome {
    let path = request.file_path(0, "path")?;
    path.name().ok_or(Refused("cannot change CID format of the MFS root"))?;
    let mut tree = request.locked_tree("files chcid").await?;
    tree.cid_at(&path).await?.ok_or(Missing)?;
    if let Some(format) = request.cid_format()? {
        tree.set_format(&path, format).await?;
    }
    request.commit(tree).await
}

pub(in crate::node) async fn set_mode(request: Request) -> Outcome {
    let mode = request.argument(0, "mode")?;
    let path = request.file_path(1, "path")?;
    let mode = unix_mode(u32::from_str_radix(&mode, 8).map_err(|_| CallError::invalid("mode", &mode))?);
    let mut tree = request.locked_tree("files chmod").await?;
    // UnixFS reserves the higher bits.
    let with_mode = |old: Option<u32>| Some(old.unwrap_or(0) & !0o7777 | mode).filter(|mode| *mode != 0);
    tree.set_attributes(&path, |attributes| attributes.mode = with_mode(attributes.mode)).await?;
    request.commit(tree).await
}

pub(in crate::node) async fn touch(request: Request) -> Outcome {
    let path = request.file_path(0, "path")?;
    let arguments = &request.arguments;
    let time = match (
        arguments.number(&["mtime"])?.unwrap_or(0),
        arguments.number(&["mtime-nsecs"])?.unwrap_or(0),
    ) {
        (0, _) => this_moment(),
        (seconds, nanos @ 0..1_000_000_000) => Mtime { seconds, nanos: nanos as u32 },
        _ => return Err(CallError::Usage("mtime nanoseconds must be in range [1, 999999999]")),
    };
    let mut tree = request.locked_tree("files touch").await?;
    tree.set_attributes(&path, |attributes| attributes.mtime = Some(time)).await?;
    request.commit(tree).await
}
