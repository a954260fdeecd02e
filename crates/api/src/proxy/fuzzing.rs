//! The fuzz target of the IPFS proxy.

use super::{arguments::Arguments, call::Call, pin_list::Selection, pins};
use crate::rest::{add::query::AddQuery, request::query::Query};
use cluster_runtime::now;
use http::Request;

/// Parses `bytes` as the path and query of a Kubo RPC request.
pub(crate) fn call(bytes: &[u8]) {
    let Ok(request) = Request::post(bytes).body(()) else { return };
    let (head, ()) = request.into_parts();
    let arguments = Arguments::of(&head.uri);
    for text in arguments.plain() {
        let _ = pins::path(&text);
    }
    let _ = pins::wish(&head);
    match Call::of(&head) {
        Some(Call::PinList) => _ = Selection::of(&arguments),
        Some(Call::Add) => _ = AddQuery::parse(&Query::parse(head.uri.query()), now()),
        _ => {}
    }
}
