//! A fake REST API that returns canned responses and records the requests.
#![allow(clippy::unwrap_used)]

pub mod samples;

use axum::{
    Router,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Response, StatusCode},
};
use http_body_util::StreamBody;
use hyper::body::Frame;
use std::{
    collections::HashMap,
    convert::Infallible,
    sync::{Arc, Mutex},
};

/// A canned response. Several responses for the same request are returned in order, and the last one repeats.
#[derive(Clone)]
pub struct Answer {
    status: u16,
    body: String,
    stream_error: Option<&'static str>,
}

/// Builds a response with status 200.
pub fn ok(body: impl Into<String>) -> Answer {
    Answer { status: 200, body: body.into(), stream_error: None }
}

/// Builds a response with an error object.
pub fn error(status: u16, message: &str) -> Answer {
    Answer { status, body: format!("{{\"code\":{status},\"message\":\"{message}\"}}\n"), stream_error: None }
}

/// Builds a response with status 204.
pub fn empty() -> Answer {
    Answer { status: 204, body: String::new(), stream_error: None }
}

/// Creates a streamed response whose trailer reports `error`.
pub fn stream(lines: impl Into<String>, error: &'static str) -> Answer {
    Answer { status: 200, body: lines.into(), stream_error: Some(error) }
}

type Table = HashMap<&'static str, Vec<Answer>>;

/// The server. It runs until the runtime ends.
pub struct FakeServer {
    /// Its multiaddress.
    pub host: String,
    requests: Arc<Mutex<Vec<String>>>,
}

#[derive(Clone)]
struct Shared {
    table: Arc<Mutex<Table>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl FakeServer {
    /// Starts a server. The keys of `table` are method and path, such as `GET /id`.
    pub async fn start(table: impl IntoIterator<Item = (&'static str, Vec<Answer>)>) -> Self {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let shared = Shared {
            table: Arc::new(Mutex::new(table.into_iter().collect())),
            requests: Arc::clone(&requests),
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = format!("/ip4/127.0.0.1/tcp/{}", listener.local_addr().unwrap().port());
        let router = Router::new().fallback(answer).with_state(shared);
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { host, requests }
    }

    /// Returns all requests so far: method, path with query, and the body if there is one.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

async fn answer(State(shared): State<Shared>, request: Request) -> Response<Body> {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, 1 << 16).await.unwrap();
    let request = format!("{} {} {}", head.method, head.uri, String::from_utf8_lossy(&body));
    shared.requests.lock().unwrap().push(request.trim_end().to_owned());
    let key = format!("{} {}", head.method, head.uri.path());
    let answer = match shared.table.lock().unwrap().get_mut(key.as_str()) {
        Some(answers) if answers.len() > 1 => answers.remove(0),
        Some(answers) => answers[0].clone(),
        None => error(501, "not supported by this version"),
    };
    let body = match answer.stream_error {
        None => Body::from(answer.body),
        Some(text) => {
            let mut trailers = HeaderMap::new();
            trailers.append("x-stream-error", HeaderValue::from_static(""));
            trailers.append("x-stream-error", HeaderValue::from_static(text));
            let frames: Vec<Result<_, Infallible>> =
                vec![Ok(Frame::data(Bytes::from(answer.body))), Ok(Frame::trailers(trailers))];
            Body::new(StreamBody::new(futures_util::stream::iter(frames)))
        }
    };
    Response::builder()
        .status(StatusCode::from_u16(answer.status).unwrap())
        .header("trailer", "X-Stream-Error")
        .body(body)
        .unwrap()
}
