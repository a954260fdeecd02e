//! Serves port 80: answers the challenges of an ACME authority, and sends all others to HTTPS (reference/https.md).

use crate::{api_name::ApiName, bind_error::BindError, config::ServerConfig, http_server::HttpServer};
use axum::{Router, extract::Path, response::Redirect, routing::get};
use http::{StatusCode, header, request::Parts, uri::Authority};

impl HttpServer {
    /// Binds the ports. `answer_to` knows the answers to the tokens of challenges.
    ///
    /// # Errors
    /// When an address is not valid or in use.
    pub async fn bind_redirect(
        config: ServerConfig,
        https_port: u16,
        answer_to: impl Fn(&str) -> Option<String> + Clone + Send + Sync + 'static,
    ) -> Result<Self, BindError> {
        let challenge =
            move |Path(token): Path<String>| async move { answer_to(&token).ok_or(StatusCode::NOT_FOUND) };
        let redirect =
            move |head: Parts| async move { location(&head, https_port).ok_or(StatusCode::BAD_REQUEST) };
        let router: Router =
            Router::new().route("/.well-known/acme-challenge/{token}", get(challenge)).fallback(redirect);
        Self::bind(ApiName::Redirect, router, config).await
    }
}

fn location(head: &Parts, https_port: u16) -> Option<Redirect> {
    let named = || Authority::try_from(head.headers.get(header::HOST)?.as_bytes()).ok();
    let authority = head.uri.authority().cloned().or_else(named)?;
    let port = if https_port == 443 { String::new() } else { format!(":{https_port}") };
    let rest = head.uri.path_and_query().map(|rest| rest.as_str()).filter(|rest| rest.starts_with('/'))?;
    Some(Redirect::permanent(&format!("https://{}{port}{rest}", authority.host())))
}
