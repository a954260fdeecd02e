//! The fuzz target of the gateway.

use crate::{
    address::Route,
    content_type, range, redirects,
    request::{Format, GatewayRequest},
    url_path,
};
use cluster_api_server::fuzzing::Target;

/// All targets.
pub const TARGETS: [Target; 1] = [("gateway", request)];

/// Reads a line as a request's target, and the rest as the value of its headers and as `_redirects`. Also reads all as a file.
fn request(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (target, value) = text.split_once('\n').unwrap_or((&text, ""));
    let _ = content_type::by_content(bytes);
    for size in [0, 10, u64::MAX] {
        assert!(
            range::requested(value, size)
                .ok()
                .flatten()
                .is_none_or(|part| part.start < part.end && part.end <= size)
        );
    }
    if let Ok(Some((_, to))) = redirects::apply(value, &url_path::names_of(target)) {
        redirects::with_query(&to, Some(target));
    }
    let request =
        http::Request::get(target).header(http::header::ACCEPT, value).header(http::header::HOST, value);
    let Ok((head, ())) = request.body(()).map(http::Request::into_parts) else { return };
    if let Ok(Route::Content(address)) = Route::of(&head, &["localhost".to_owned()])
        && let Ok(GatewayRequest { format: Format::Car(options), .. }) = GatewayRequest::read(&head, *address)
    {
        let _ = options.bytes_of(10);
    }
}
