//! The web page that lists a folder.

use super::{
    blocks::Blocks,
    error::GatewayError,
    headers::{encoded, set},
    request::GatewayRequest,
};
use crate::server::reply::Reply;
use axum::body::Body;
use cluster_unixfs::{
    LongCid,
    read::{FolderEntry, FolderReader, Step},
};
use futures_util::{StreamExt, stream};
use http::header;

/// Part of the page's ETag. Raise it when the page changes.
pub(super) const VERSION: u32 = 1;

/// The entries are sorted by name in groups of this many, so that a folder of any size is listed in little memory.
const GROUP: usize = 4096;

const STYLE: &str = include_str!("listing.css");

pub(super) fn page(request: &GatewayRequest<'_>, folder: &LongCid, blocks: Blocks) -> Reply {
    let url = request.url_of(usize::MAX);
    let top = top(request, &url, folder);
    let rows = stream::try_unfold(
        (FolderReader::new(folder), blocks, url),
        async |(mut reader, mut blocks, url)| {
            let mut entries = Vec::new();
            while entries.len() < GROUP {
                match reader.step()? {
                    Step::Need(cid) => reader.supply(blocks.get(cid).await?)?,
                    Step::Ready(entry) => entries.push(entry),
                    Step::End => break,
                }
            }
            entries.sort_by(|one, other| one.name.cmp(&other.name));
            let rows: String = entries.iter().map(|entry| row(&url, entry)).collect();
            Ok::<_, GatewayError>((!rows.is_empty()).then_some((rows, (reader, blocks, url))))
        },
    );
    let bottom = "</tbody></table></main></body></html>\n".to_owned();
    let mut reply =
        Reply::new(Body::from_stream(stream::iter([Ok(top)]).chain(rows).chain(stream::iter([Ok(bottom)]))));
    set(&mut reply, header::CONTENT_TYPE, "text/html");
    // Even if a name were not escaped, it could run no script.
    set(
        &mut reply,
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:",
    );
    reply
}

fn top(request: &GatewayRequest<'_>, url: &str, folder: &LongCid) -> String {
    let names: Vec<String> = std::iter::once(request.root.to_string())
        .chain(request.names.iter().map(|name| escaped(name)))
        .collect();
    let links = names
        .iter()
        .enumerate()
        .map(|(depth, name)| format!("<a href=\"{}\">{name}</a>", request.url_of(depth)));
    let (path, links) = (names.join("/"), links.collect::<Vec<_>>().join("/"));
    let parent = match request.names.is_empty() {
        true => String::new(),
        false => format!("<tr><td colspan=\"3\"><a href=\"{url}/..\">..</a></td></tr>\n"),
    };
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"><link rel=\"icon\" href=\"data:,\">\n\
         <title>/ipfs/{path}/</title>\n<style>{STYLE}</style></head>\n\
         <body><main><h1>Index of /ipfs/{links}</h1>\n\
         <p><span translate=\"no\">{folder}</span> <a href=\"/ipfs/{folder}?format=car\">Download as CAR</a></p>\n\
         <table><thead><tr><th>Name</th><th>CID</th><th>Size</th></tr></thead><tbody>\n{parent}"
    )
}

fn row(url: &str, FolderEntry { name, link }: &FolderEntry) -> String {
    let (cid, in_url, size) = (link.cid.to_string(), encoded(name), size(link.cumulative_size));
    let short = format!("{}…{}", &cid[..4], &cid[cid.len() - 4..]);
    format!(
        "<tr><td><a href=\"{url}/{in_url}\">{}</a></td>\
         <td><a class=\"ipfs-hash\" translate=\"no\" href=\"/ipfs/{cid}?filename={in_url}\">{short}</a></td><td>{size}</td></tr>\n",
        escaped(name)
    )
}

/// Makes a name plain text in HTML. Characters that are invisible, or that reverse the text after them and so disguise an
/// extension, are shown as �.
fn escaped(name: &[u8]) -> String {
    let mut text = String::with_capacity(name.len());
    for letter in String::from_utf8_lossy(name).chars() {
        match letter {
            '&' => text.push_str("&amp;"),
            '<' => text.push_str("&lt;"),
            '>' => text.push_str("&gt;"),
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => text.push(char::REPLACEMENT_CHARACTER),
            _ if letter.is_control() => text.push(char::REPLACEMENT_CHARACTER),
            _ => text.push(letter),
        }
    }
    text
}

fn size(bytes: u64) -> String {
    let power = bytes.max(1).ilog(1000);
    match ["kB", "MB", "GB", "TB", "PB", "EB"].get((power as usize).wrapping_sub(1)) {
        Some(unit) => format!("{:.1} {unit}", bytes as f64 / 1000f64.powi(power as i32)),
        None => format!("{bytes} B"),
    }
}
