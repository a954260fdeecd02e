//! What the gateway's own web pages share, and the page about a document.

use crate::{
    address::{Address, Origin},
    headers::{encoded, set},
    target::Target,
    url_path::path_of,
};
use axum::body::Body;
use cluster_api_server::reply::Reply;
use cluster_unixfs::{LongCid, cid_format, links::links};
use http::header;

/// Part of the pages' ETags. Raise it when a page changes.
pub(crate) const VERSION: u32 = 2;

pub(crate) const BOTTOM: &str = "</tbody></table></main></body></html>\n";

const STYLE: &str = include_str!("page.css");

/// A page may change with a release.
pub(crate) const FOR_A_WEEK: &str = "public, max-age=604800, stale-while-revalidate=2678400";

/// The page about a document shows this many of its links, and of its bytes.
const MAX_LINKS: usize = 1000;
const MAX_TEXT: usize = 64 << 10;

pub(crate) fn reply(body: Body) -> Reply {
    let mut reply = Reply::new(body);
    set(&mut reply, header::CONTENT_TYPE, "text/html");
    // Even if a name were not escaped, it could run no script.
    set(
        &mut reply,
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; img-src data:",
    );
    reply
}

/// Begins a page: a `heading` with a link to each folder of the path, and links to the content in `formats`.
pub(crate) fn top(address: &Address, heading: &str, cid: &LongCid, formats: [&str; 2]) -> String {
    let Address { origin, root, names } = address;
    let base = match origin {
        Origin::Shared => root.to_string(),
        Origin::Subdomain(host) => format!("//{host}{root}"),
        Origin::Website(host) => format!("//{host}"),
    };
    let slash = if matches!(origin, Origin::Website(_)) { "/" } else { "" };
    let mut path = root.to_string();
    let mut links = format!("<a href=\"{base}{slash}\">{}</a>", root.text());
    // Each link repeats the path before it, so only the first names of a very deep path get one.
    for (depth, name) in (1..).zip(names.iter().map(|name| escaped(name))) {
        path += &format!("/{name}");
        links += &match depth {
            ..=32 => format!("/<a href=\"{base}{}\">{name}</a>", path_of(&names[..depth])),
            _ => format!("/{name}"),
        };
    }
    let formats = formats
        .map(|format| format!("<a href=\"?format={format}\">Download as {}</a>", format.to_uppercase()));
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"><link rel=\"icon\" href=\"data:,\">\n\
         <title>{path}/</title>\n<style>{STYLE}</style></head>\n\
         <body><main><h1>{heading} /{}/{links}</h1>\n<p><span translate=\"no\">{cid}</span> {}</p>\n",
        root.namespace(),
        formats.join(" · ")
    )
}

/// Returns a link to `cid` that shows `text`. A browser saves the content under `name`.
pub(crate) fn link_to(origin: &Origin, cid: &str, name: Option<&[u8]>, text: &str) -> String {
    // The name is encoded twice, as by Kubo. The conformance suite demands it.
    let query = name.map(|name| format!("?filename={}", encoded(encoded(name).to_string().as_bytes())));
    let query = query.unwrap_or_default();
    let mut more = "";
    let url = match origin {
        Origin::Shared => format!("/ipfs/{cid}{query}"),
        Origin::Subdomain(host) => format!("//{host}/ipfs/{cid}{query}"),
        // A website has no `/ipfs/`.
        Origin::Website(_) => {
            more = " target=\"_blank\" rel=\"noreferrer noopener\"";
            format!("https://cid.ipfs.tech/#{cid}")
        }
    };
    format!("<a class=\"ipfs-hash\" translate=\"no\" href=\"{url}\"{more}>{text}</a>")
}

/// Shows a dag-json or dag-cbor block to a person. `format` is the name of its codec.
pub(crate) fn of_document(address: &Address, target: &Target, format: &str) -> Reply {
    let mut page = top(address, "Document", &target.cid, [format, "car"]);
    if target.cid.codec() == cid_format::DAG_JSON && target.block.len() <= MAX_TEXT {
        page += &format!("<pre>{}</pre>\n", escaped(&target.block));
    }
    let links = links(&target.cid, &target.block).unwrap_or_default();
    let size = target.block.len();
    let count = links.len();
    page +=
        &format!("<table><thead><tr><th>{size} bytes of {format}. Links: {count}</th></tr></thead><tbody>\n");
    for cid in links.iter().take(MAX_LINKS).map(ToString::to_string) {
        page += &format!("<tr><td>{}</td></tr>\n", link_to(&address.origin, &cid, None, &cid));
    }
    reply((page + BOTTOM).into())
}

/// Makes a name plain text in HTML. Characters that are invisible, or that reverse the text after them and so disguise an
/// extension, are shown as �.
pub(crate) fn escaped(name: &[u8]) -> String {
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
