//! The fuzz target of the Pinning Service API.

use crate::{list_query::ListQuery, requested::Requested};
use cluster_api_server::fuzzing::Target;
use cluster_core::{Cid, Pin};

/// All targets.
pub const TARGETS: [Target; 1] = [("pinning", request)];

/// Parses the first line as a query, and the rest as the body of a request.
fn request(bytes: &[u8]) {
    let end = bytes.iter().position(|byte| *byte == b'\n').unwrap_or(bytes.len());
    let (query, body) = bytes.split_at(end);
    let pin = match (Requested::read(body), Requested::read(body)) {
        (Ok(first), Ok(second)) => second.in_place_of(&first.pin()),
        _ => Pin::new(Cid::default()),
    };
    if let Ok(question) = ListQuery::parse(&String::from_utf8_lossy(query)) {
        let _ = question.search();
        let _ = question.matches(&pin);
    }
}
