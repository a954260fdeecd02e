//! `files/write`. The file is written aside, so a slow client holds up no other file, and a broken upload changes nothing.

use super::{PARENTS, this_moment};
use crate::{
    error::ProxyError,
    node::{error::CallError, output::Output, request::Request},
};
use cluster_api_server::{
    request_body::BodyTimeout,
    upload::{
        SILENCE_LIMIT,
        multipart::Multipart,
        pieces::{KeptAttributes, pieces},
    },
};
use cluster_core::ports::add_api::AddPiece;
use cluster_mfs::{FileEdit, FilesError, Tree};
use futures_util::TryStreamExt;

pub(in crate::node) async fn write(request: Request) -> Result<Output, CallError> {
    let path = request.file_path(0, "path")?;
    let format = request.cid_format()?.unwrap_or(request.default_format()?);
    let offset = request.unsigned(&["offset", "o"], "cannot have negative write offset")?.unwrap_or(0);
    let count = request.unsigned(&["count", "n"], "cannot have negative byte count")?.unwrap_or(u64::MAX);
    let parents = request.is_on(PARENTS)?.then_some(format);
    let truncates = request.is_on(&["truncate", "t"])?;
    let _permit = request.service.uploads.clone().begin().ok_or(ProxyError::Busy)?;

    let mut tree = request.tree_in(request.begin_change("files write", path.to_string()).await?).await?;
    let (old, node) = tree.find(&path).await?.map(|(link, node)| (link.cid, node)).unzip();
    match &node {
        Some(node) if node.is_folder() => return Err(FilesError::NoFile(path.to_string()).into()),
        Some(_) => request.check_may_replace()?,
        None if !request.is_on(&["create", "e"])? || path.means_folder() => {
            return Err(FilesError::Missing.into());
        }
        None if parents.is_none() => tree.check_parent(&path).await?,
        None => {}
    }
    let settings = request.node.import_settings();
    let mut file = FileEdit::open(
        &mut tree.dag,
        node.as_deref(),
        format,
        request.switch(&["raw-leaves"])?.or(settings.0["UnixFSRawLeaves"].as_bool()),
        this_moment(),
    )?;
    if let Some(size) =
        settings.get("UnixFSChunker").and_then(|name| name.strip_prefix("size-")?.parse().ok())
    {
        file.set_chunk_size(size);
    }
    if truncates {
        file.truncate().await?;
    }
    file.start_at(offset).await?;
    copy_body(&request, &mut file, count).await?;
    let link = file.finish().await?;
    request.check_allowed(&link.cid)?;

    let mut tree = Tree::lock(tree.dag).await?;
    // The blocks that the new file shares with the old one are safe only if that is still there.
    if tree.cid_at(&path).await? != old {
        return Err(CallError::Usage(
            "another command has changed the file meanwhile, so nothing was written",
        ));
    }
    tree.set(&path, Some(link), parents).await?;
    request.commit(tree).await
}

async fn copy_body(request: &Request, file: &mut FileEdit<'_>, mut count: u64) -> Result<(), CallError> {
    let form = Multipart::of(&request.head.headers).map_err(ProxyError::from)?;
    let silence = BodyTimeout::of(&request.head.extensions).max(SILENCE_LIMIT);
    let mut pieces = pieces(request.take_body(), form, silence, KeptAttributes::default());
    let Some(AddPiece::File { .. }) = pieces.try_next().await? else {
        return Err(ProxyError::NothingToAdd.into());
    };
    while let Some(AddPiece::Bytes(bytes)) = pieces.try_next().await?
        && count > 0
    {
        let taken = count.min(bytes.len() as u64);
        file.write(&bytes[..taken as usize]).await?;
        count -= taken;
    }
    Ok(())
}
