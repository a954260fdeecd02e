//! The fuzz targets of the REST API.
#![allow(clippy::expect_used, reason = "a panic is how a fuzz target reports a bug")]

use crate::{
    bulk,
    request::{
        conditions::Conditions,
        paging::{Paging, cursor},
        path, pin_search,
    },
};
use cluster_api_server::{admission::redirect::redirect, fuzzing::Target, pin_options, query::Query};
use cluster_core::{PinKindFilter, UnixMillis, ports::cluster_api::IpfsPath};
use http::{HeaderMap, HeaderName, HeaderValue, Uri};

/// All targets.
pub const TARGETS: [Target; 2] = [("query", query), ("bulk", changes)];

const NOW: UnixMillis = UnixMillis(1_700_000_000_000);

/// Parses `bytes` as a request. The first line is the path and query, and each following line is a header.
fn query(bytes: &[u8]) {
    let mut lines = bytes.split(|byte| *byte == b'\n');
    let Ok(uri) = Uri::try_from(lines.next().unwrap_or_default()) else { return };
    let _ = redirect(&uri);
    let _ = path::segment(&uri, 1);
    if let Ok(text) = path::below_first(&uri) {
        let _ = IpfsPath::parse(&text);
    }
    let query = Query::parse(uri.query());
    let cid = "bafkqaaa".parse().expect("a CID");
    let _ = pin_options::pin(cid, &query, NOW);
    if let Ok(search) = pin_search::search(&query, PinKindFilter::ALL) {
        let digest = search.digest("");
        if let Ok(Some(page)) = Paging::parse(&query, digest) {
            let after = page.after.unwrap_or_default();
            let again = format!("cursor={}", cursor(digest, &after));
            let read = Paging::parse(&Query::parse(Some(&again)), digest).ok().flatten();
            assert_eq!(
                read.and_then(|page| page.after),
                Some(after),
                "the cursor changes when it is written and read again"
            );
        }
    }
    let header = |line: &[u8]| {
        let colon = line.iter().position(|byte| *byte == b':')?;
        let name = HeaderName::from_bytes(&line[..colon]).ok()?;
        Some((name, HeaderValue::from_bytes(&line[colon + 1..]).ok()?))
    };
    let _ = Conditions::parse(&HeaderMap::from_iter(lines.filter_map(header)));
}

fn changes(bytes: &[u8]) {
    bytes.split(|byte| *byte == b'\n').for_each(bulk::read_line);
}
