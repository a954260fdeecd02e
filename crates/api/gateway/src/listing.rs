//! The web page that lists a folder.

use crate::{
    address::{Address, Origin},
    blocks::Blocks,
    error::GatewayError,
    headers::in_path,
    page::{self, escaped},
};
use axum::body::Body;
use cluster_api_server::reply::Reply;
use cluster_core::ports::content::DagScope;
use cluster_unixfs::{
    LongCid,
    read::{FolderEntry, FolderReader, Step},
};
use futures_util::{StreamExt, stream};

/// The entries are sorted by name in groups of this many, so that a folder of any size is listed in little memory.
const GROUP: usize = 4096;

pub(crate) fn page(address: &Address, folder: &LongCid, mut blocks: Blocks) -> Reply {
    blocks.read_ahead(folder, DagScope::Shards);
    let url = address.url();
    let mut top = page::top(address, "Index of", folder, ["tar", "car"]);
    top += "<table><thead><tr><th>Name</th><th>CID</th><th>Size</th></tr></thead><tbody>\n";
    if !address.names.is_empty() {
        top += &format!("<tr><td colspan=\"3\"><a href=\"{url}/..\">..</a></td></tr>\n");
    }
    let rows = stream::try_unfold(
        (FolderReader::new(folder), blocks, address.origin.clone(), url),
        async |(mut reader, mut blocks, origin, url)| {
            let mut entries = Vec::new();
            while entries.len() < GROUP {
                match reader.step()? {
                    Step::Need(cid) => reader.supply(blocks.get(cid).await?)?,
                    Step::Ready(entry) => entries.push(entry),
                    Step::End => break,
                }
            }
            entries.sort_by(|one, other| one.name.cmp(&other.name));
            let rows: String = entries.iter().map(|entry| row(&origin, &url, entry)).collect();
            Ok::<_, GatewayError>((!rows.is_empty()).then_some((rows, (reader, blocks, origin, url))))
        },
    );
    let bottom = page::BOTTOM.to_owned();
    page::reply(Body::from_stream(stream::iter([Ok(top)]).chain(rows).chain(stream::iter([Ok(bottom)]))))
}

fn row(origin: &Origin, url: &str, FolderEntry { name, link }: &FolderEntry) -> String {
    let cid = link.cid.to_string();
    let in_url = in_path(name);
    let size = size(link.cumulative_size);
    let by_cid = page::link_to(origin, &cid, Some(name), &format!("{}…{}", &cid[..4], &cid[cid.len() - 4..]));
    format!(
        "<tr><td><a href=\"{url}/{in_url}\">{}</a></td><td>{by_cid}</td><td>{size}</td></tr>\n",
        escaped(name)
    )
}

fn size(bytes: u64) -> String {
    let power = bytes.max(1).ilog(1000);
    match ["kB", "MB", "GB", "TB", "PB", "EB"].get((power as usize).wrapping_sub(1)) {
        Some(unit) => format!("{:.1} {unit}", bytes as f64 / 1000f64.powi(power as i32)),
        None => format!("{bytes} B"),
    }
}
