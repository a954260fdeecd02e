//! Answers with what is at the end of a request's path.

use crate::{
    blocks::Blocks,
    car,
    conditions::Version,
    content_type,
    error::GatewayError,
    file,
    headers::{redirect, set, set_file_name},
    listing, page,
    request::{DOCUMENTS, Format, GatewayRequest, RAW_TYPE},
    tar,
    target::{Target, follow},
};
use cluster_api_server::reply::Reply;
use cluster_unixfs::{
    cid_format::{CBOR, DAG_CBOR, DAG_JSON, DAG_PB, JSON, RAW},
    read::{Content, Inspected, ReadError, inspect},
};
use http::{StatusCode, header};

pub(crate) async fn answer(
    request: &GatewayRequest<'_>,
    target: Target,
    blocks: Blocks,
) -> Result<Reply, GatewayError> {
    Ok(match request.format {
        Format::Raw | Format::Record => {
            let name = request.file_name.clone().unwrap_or_else(|| format!("{}.bin", target.cid));
            block(request, (target, blocks), ("raw", RAW_TYPE), Some(name))?
        }
        Format::Car(options) => car::answer(request, options, target, blocks)?,
        _ if target.ends_inside => return Err(GatewayError::Unsupported("send a part of a document")),
        Format::Tar if matches!(target.cid.codec(), DAG_PB | RAW) => {
            Box::pin(tar::answer(request, target.cid, blocks)).await?
        }
        Format::Tar => return Err(GatewayError::OtherCodec),
        // Clients often accept JSON in general, so that does not rule out a file.
        Format::Unspecified | Format::Document(JSON | CBOR) if matches!(target.cid.codec(), DAG_PB | RAW) => {
            Box::pin(unixfs(request, target, blocks)).await?
        }
        Format::Unspecified => document(request, target.cid.codec(), target, blocks)?,
        Format::Document(codec) => document(request, codec, target, blocks)?,
    })
}

async fn unixfs(
    request: &GatewayRequest<'_>,
    mut target: Target,
    mut blocks: Blocks,
) -> Result<Reply, GatewayError> {
    let mut name = request.address.names.last().map(|name| String::from_utf8_lossy(name).into_owned());
    let Inspected { mut content, attributes } = inspect(&target.cid, &target.block)?;
    let version =
        Version::tagged(format!("\"{}\"", target.cid)).dated(attributes.mtime.or(request.date_of_name()));
    if let Some(reply) = version.short_answer(&request.head.headers) {
        return Ok(reply);
    }
    if content == Content::Folder && !request.head.uri.path().ends_with('/') && !request.is_go_get() {
        // Relative links in the folder's page need the slash.
        let query = request.head.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        return Ok(redirect(StatusCode::MOVED_PERMANENTLY, &format!("{}/{query}", request.address.url())));
    }
    if content == Content::Folder {
        match follow(&mut blocks, target.cid, b"index.html").await {
            Ok(index) => {
                if let Ok(file @ Content::File(_)) =
                    inspect(&index.cid, &index.block).map(|index| index.content)
                {
                    target = index;
                    content = file;
                    name = Some("index.html".to_owned());
                }
            }
            Err(GatewayError::Read(ReadError::NoEntry { .. })) => {}
            Err(error) => return Err(error),
        }
    }
    let name = request.file_name.clone().or(name);
    let reply = match content {
        Content::File(size) if let Some(bytes) = file::small_content(&target, size) => {
            let media_type =
                content_type::by_name(name.as_deref()).unwrap_or_else(|| content_type::by_content(&bytes));
            file::of_bytes(request, &version, bytes, &media_type)?
        }
        Content::File(size) => {
            file::of_dag(request, &version, &target.cid, size, name.as_deref(), blocks).await?
        }
        Content::Symlink(text) => file::of_bytes(request, &version, text.into(), "inode/symlink")?,
        Content::Folder => {
            return own_page(request, "DirIndex", &target, || {
                listing::page(&request.address, &target.cid, blocks)
            });
        }
    };
    let mut reply = version.describe(reply);
    if request.file_name.is_some() || request.is_download {
        set_file_name(&mut reply, request.is_download, &name.unwrap_or_else(|| target.cid.to_string()));
    }
    Ok(reply)
}

/// Sends a web page that the gateway makes about the target.
fn own_page(
    request: &GatewayRequest<'_>,
    kind: &str,
    target: &Target,
    make: impl FnOnce() -> Reply,
) -> Result<Reply, GatewayError> {
    let etag = format!("\"{kind}-{}_CID-{}\"", page::VERSION, target.cid);
    let mut reply = Version::tagged(etag).answer(&request.head.headers, || Ok::<_, GatewayError>(make()))?;
    set(&mut reply, header::CACHE_CONTROL, page::FOR_A_WEEK);
    Ok(reply)
}

/// Sends a block that is a document in `codec`. A dag-json block is also JSON, and a dag-cbor block also CBOR.
fn document(
    request: &GatewayRequest<'_>,
    codec: u64,
    target: Target,
    blocks: Blocks,
) -> Result<Reply, GatewayError> {
    let is_in_codec = codec == target.cid.codec()
        || matches!((codec, target.cid.codec()), (JSON, DAG_JSON) | (CBOR, DAG_CBOR));
    let known = DOCUMENTS.iter().find(|(known, ..)| *known == codec).filter(|_| is_in_codec);
    let (_, format, media_type) = known.ok_or(GatewayError::OtherCodec)?;
    let is_for_person =
        request.format == Format::Unspecified && request.header(header::ACCEPT).contains("text/html");
    if is_for_person && !request.is_download && matches!(codec, DAG_JSON | DAG_CBOR) {
        return own_page(request, "DagIndex", &target, || {
            page::of_document(&request.address, &target, format)
        });
    }
    let is_text = matches!(codec, JSON | DAG_JSON);
    let name = request
        .file_name
        .clone()
        .unwrap_or_else(|| format!("{}.{}", target.cid, if is_text { "json" } else { "cbor" }));
    let mut reply = block(request, (target, blocks), (format, media_type), None)?;
    set_file_name(&mut reply, request.is_download || !is_text, &name);
    Ok(reply)
}

/// Sends the target's block as it is, as a download if it has a `name`.
fn block(
    request: &GatewayRequest<'_>,
    (target, blocks): (Target, Blocks),
    (format, media_type): (&str, &str),
    name: Option<String>,
) -> Result<Reply, GatewayError> {
    let version = Version::tagged(format!("\"{}.{format}\"", target.cid)).dated(request.date_of_name());
    let mut reply = version.answer(&request.head.headers, || {
        file::of_block(request, &version, (target.cid, target.block), media_type, blocks)
    })?;
    set(&mut reply, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    if let Some(name) = name {
        set_file_name(&mut reply, true, &name);
    }
    Ok(reply)
}
