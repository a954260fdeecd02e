//! The fuzz target of the IPFS proxy.

use crate::{
    add,
    arguments::Arguments,
    call::Call,
    import_settings::ImportSettings,
    node::{attributes, path::ContentPath},
    pin_list::Selection,
    pins,
};
use cluster_api_server::fuzzing::Target;
use http::Request;

/// All targets.
pub const TARGETS: [Target; 1] = [("proxy", call)];

/// Parses `bytes` as the path and query of a Kubo RPC request.
fn call(bytes: &[u8]) {
    let Ok(request) = Request::post(bytes).body(()) else { return };
    let (head, ()) = request.into_parts();
    let arguments = Arguments::of(&head.uri);
    for text in arguments.plain() {
        let _ = (pins::path(&text), ContentPath::parse(&text));
    }
    let _ = (pins::template(&head), attributes::of_add(&arguments), Call::of_node(&head));
    match Call::of(&head) {
        Some(Call::PinList) => _ = Selection::of(&arguments),
        Some(Call::Add) => _ = add::query(&arguments, &ImportSettings::default()),
        _ => {}
    }
}
