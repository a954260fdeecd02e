//! Keeps web pages from using an API through the operator's browser (reference/rest-api.md#web-pages).
//!
//! CORS only keeps a page from reading a response. The browser still sends a form to any address, with the password
//! that it remembers for that address. So the server itself has to refuse such requests.

use super::cors::is_listed;
use crate::config::ServerConfig;
use http::{
    HeaderMap, HeaderName, Method, Uri,
    header::{ACCEPT_LANGUAGE, HOST, ORIGIN, REFERER, USER_AGENT},
    request::Parts,
};
use std::{borrow::Cow, net::IpAddr};

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// The origin of sandboxed frames and local files. It also stands for an origin that the browser does not reveal.
const OPAQUE: &str = "null";

/// What a request can do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It changes nothing.
    Reads,
    /// It may change something.
    Changes,
}

impl Effect {
    /// Returns the effect that the request's method stands for.
    pub fn of_method(head: &Parts) -> Self {
        if head.method.is_safe() { Self::Reads } else { Self::Changes }
    }
}

/// Why a browser's request is refused.
#[derive(Debug, PartialEq, Eq)]
pub enum Unlisted {
    /// A page of this other origin wants to change something.
    Page(String),
    /// The browser takes the API for this origin, whose DNS name may be a stranger's.
    Name(String),
}

impl Unlisted {
    /// Returns the origin that the operator would have to list.
    pub fn origin(&self) -> &str {
        match self {
            Self::Page(origin) | Self::Name(origin) => origin,
        }
    }

    /// Explains the refusal. `setting` names the list of allowed origins.
    pub fn message(&self, setting: &str) -> String {
        match self {
            Self::Page(origin) if origin == OPAQUE => format!(
                "a web page of an unknown origin may not change anything. Serve the page from an origin that \
                 {setting} lists"
            ),
            Self::Page(origin) => format!(
                "a web page of the origin {origin} may not change anything. To allow it, list this origin in \
                 {setting}; \"*\" is not enough"
            ),
            Self::Name(origin) => format!(
                "this API has no password, so a browser may reach it only by an IP address or as localhost. To allow \
                 this name, list {origin} in {setting}, or set basic_auth_credentials"
            ),
        }
    }
}

/// Decides which requests of browsers an API accepts.
#[derive(Debug)]
pub struct WebPages {
    listed: Vec<String>,
    /// A browser does not send the password of one name to another, so a password defeats DNS rebinding.
    has_password: bool,
}

impl WebPages {
    /// Derives the rules from the server's settings.
    pub fn new(config: &ServerConfig) -> Self {
        Self { listed: config.cors.allowed_origins.clone(), has_password: config.credentials.is_some() }
    }

    /// Checks a request. Those of programs always pass.
    pub fn check(&self, head: &Parts, effect: Effect) -> Result<(), Unlisted> {
        let site = header(head, SEC_FETCH_SITE);
        let origin = header(head, ORIGIN);
        let is_program = site.is_none() && origin.is_none() && !has_habits_of_browser(head);
        if is_program || (head.method == Method::POST && is_desktop_app(&head.headers)) {
            return Ok(());
        }
        let origin = origin.map(Cow::into_owned).or_else(|| origin_of(&header(head, REFERER)?));
        if origin.as_ref().is_some_and(|origin| is_listed(&self.listed, origin)) {
            return Ok(());
        }
        // HTTP/2 has the host in the URI.
        let host = head.uri.authority().map(|host| host.as_str().into()).or_else(|| header(head, HOST));
        let page_host = origin.as_deref().map(|origin| origin.split_once("://").map(|(_, host)| host));
        let is_own = match (site.as_deref(), page_host) {
            (_, Some(None)) => false,
            // The browser knows best: a reverse proxy may have changed `Host`.
            (Some("same-origin"), _) | (None | Some("none"), None) => true,
            (None | Some("none"), Some(Some(page))) => {
                host.as_ref().is_some_and(|host| host.eq_ignore_ascii_case(page))
            }
            (Some(_), _) => false,
        };
        match (is_own, effect) {
            // The browser shows the response to the page only if the CORS headers allow it.
            (false, Effect::Reads) => Ok(()),
            (false, Effect::Changes) => Err(Unlisted::Page(origin.unwrap_or_else(|| OPAQUE.to_owned()))),
            (true, _) if self.has_password => Ok(()),
            (true, _) => match page_host.flatten().or(host.as_deref()) {
                Some(host) if !self.is_known(host) => {
                    Err(Unlisted::Name(origin.clone().unwrap_or_else(|| format!("http://{host}"))))
                }
                _ => Ok(()),
            },
        }
    }

    /// Returns whether `host`, with or without a port, is beyond the control of a stranger's DNS server.
    fn is_known(&self, host: &str) -> bool {
        let name = match host.strip_prefix('[') {
            Some(bracketed) => bracketed.split(']').next(),
            None => host.split(':').next(),
        };
        let name = name.unwrap_or_default().trim_end_matches('.');
        name.parse::<IpAddr>().is_ok()
            || name.rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("localhost"))
            || ["http", "https"].iter().any(|scheme| is_listed(&self.listed, &format!("{scheme}://{host}")))
    }
}

fn header(head: &Parts, name: HeaderName) -> Option<Cow<'_, str>> {
    head.headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()))
}

/// Recognises a browser's GET over plain HTTP to another machine, which has neither `Origin` nor `Sec-Fetch-Site`.
/// One sign alone is too little: PowerShell calls itself Mozilla, and Node.js sends `Accept-Language`.
fn has_habits_of_browser(head: &Parts) -> bool {
    head.headers.contains_key(ACCEPT_LANGUAGE)
        && head.headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
}

/// Recognises a POST of an Electron application such as IPFS Desktop, as Kubo does. A page that such an application shows
/// sends `Origin` with every POST.
pub fn is_desktop_app(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).map_or(&b""[..], |agent| agent.as_bytes());
    !headers.contains_key(ORIGIN)
        && !headers.contains_key(REFERER)
        && memchr::memmem::find(agent, b"Electron").is_some()
}

fn origin_of(url: &str) -> Option<String> {
    let url: Uri = url.parse().ok()?;
    Some(format!("{}://{}", url.scheme()?, url.authority()?))
}
