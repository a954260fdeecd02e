//! Serves the files of the web page, which are in the folder `ui` (web-page.md). The page uses only the REST API.

use crate::errors;
use cluster_api_server::{admission::redirect, reply::Reply};
use http::{HeaderValue, StatusCode, Uri, header};

/// The page may load nothing from elsewhere, run no inline code, and stand in no frame. `data:` is for previews,
/// whose sandboxed frames inherit this policy.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; media-src data:; \
                      connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

#[derive(rust_embed::Embed)]
#[folder = "ui"]
struct Files;

pub(crate) async fn get_file(uri: Uri) -> Reply {
    let name = match uri.path().strip_prefix("/ui/") {
        Some("") => "index.html",
        Some(name) => name,
        None => return redirect::to_page(),
    };
    let Some(file) = Files::get(name) else { return errors::answer(StatusCode::NOT_FOUND, "not found") };
    let mut reply = Reply::new(file.data.into());
    for (name, value) in [
        (header::CONTENT_TYPE, mime_guess::from_path(name).first_raw().unwrap_or("text/plain")),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-cache"),
    ] {
        reply.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    reply
}
