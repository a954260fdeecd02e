//! `GET /events`: a stream of changes (reference/rest-api.md#changes-as-they-happen).

use crate::{
    errors::{Answer, bad_request},
    ndjson,
    parameters::{CONSISTENCY, Kind::Text, in_header, in_query},
    ports::Readable,
    route::{Operation, Own, Permission, Route, get, lines_of},
};
use axum::{Extension, extract::Request};
use cluster_api_server::{admission::auth::CheckedToken, query::Query, reply::push_line};
use cluster_api_types::Event;
use cluster_core::ports::{
    PinsetApi,
    pinset_api::{EventPage, EventStart},
};
use futures_util::StreamExt;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use schemars::SchemaGenerator;
use serde_json::json;
use tokio_util::sync::CancellationToken;

/// The header in which a reconnecting Server-Sent Events client sends its last cursor.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

const SERVER_SENT_EVENTS: &str = "text/event-stream";

pub(crate) fn routes() -> Vec<Route> {
    let events = |types: &mut SchemaGenerator| {
        let mut content = lines_of::<Event>(types);
        content["text/event-stream"] = json!({ "schema": { "type": "string" } });
        content
    };
    vec![
        get("/events", Permission::READ, Own, list_events)
            .operation("listEvents", "Stream changes")
            .details("See [changes as they happen](#changes-as-they-happen).")
            .takes(&[
                in_query(
                    "cursor",
                    Text,
                    "Where to start: the cursor of an event of this peer, oldest, or now.",
                ),
                in_query(
                    "follow",
                    Text,
                    "With the exact value \"false\", the stream ends after the latest change.",
                ),
                in_header(
                    "Last-Event-ID",
                    Text,
                    "The last cursor that the client received. Takes precedence over the parameter \
                 cursor.",
                ),
                in_header(
                    "Accept",
                    Text,
                    "With text/event-stream the answer has the form of Server-Sent Events.",
                ),
                CONSISTENCY,
            ])
            .answers("The changes.", events)
            .fails(&[410, 501]),
    ]
}

async fn list_events(
    Readable(pinset): Readable<dyn PinsetApi>,
    Extension(stopping): Extension<CancellationToken>,
    request: Request,
) -> Answer {
    let query = Query::parse(request.uri().query());
    // `Last-Event-ID` takes precedence: when a browser reconnects, its URL still has the original cursor.
    let cursor = match request.headers().get(LAST_EVENT_ID) {
        Some(id) => Some(id.to_str().unwrap_or("?")),
        None => query.get("cursor"),
    };
    let start = match cursor {
        None | Some("now") => EventStart::Now,
        Some("oldest") => EventStart::Oldest,
        Some(text) => EventStart::After(text.parse().map_err(bad_request)?),
    };
    let follow = query.get("follow") != Some("false");
    let token = request.extensions().get::<CheckedToken>().cloned();
    let is_allowed = move |_: &_| std::future::ready(token.as_ref().is_none_or(CheckedToken::still_works));
    let pages = pinset.events(start, follow).await?.take_while(is_allowed).map(|page| page.map(events_of));
    // On shutdown, cut off only `follow` streams, whose clients reconnect and resume. Other clients would mistake a
    // truncated list of events for a complete one.
    let pages = pages.take_until(Box::pin(async move {
        match follow {
            true => stopping.cancelled().await,
            false => std::future::pending().await,
        }
    }));
    if wants_server_sent_events(request.headers()) {
        let mut reply = ndjson::follow(pages, push_server_sent_event);
        let headers = reply.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(SERVER_SENT_EVENTS));
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        return Ok(reply);
    }
    Ok(ndjson::follow(pages, push_line))
}

fn events_of(page: EventPage) -> Vec<Event> {
    match page {
        EventPage::Changes(changes) => changes.iter().map(Event::from).collect(),
        EventPage::Quiet(position) => vec![Event::quiet(position)],
    }
}

fn wants_server_sent_events(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let mut types =
        accepted.flat_map(|list| list.split(',')).map(|entry| entry.split(';').next().unwrap_or_default());
    types.any(|name| name.trim().eq_ignore_ascii_case(SERVER_SENT_EVENTS))
}

/// Appends `event` in Server-Sent Events format. A keep-alive event (one without a CID) gets only an `id` field, so the
/// browser updates its `Last-Event-ID` without dispatching an event to the page.
fn push_server_sent_event(event: &Event, lines: &mut Vec<u8>) {
    let mut data = Vec::new();
    push_line(event, &mut data);
    lines.extend_from_slice(b"id: ");
    lines.extend_from_slice(event.cursor.as_bytes());
    if event.cid.is_some() {
        lines.extend_from_slice(b"\nevent: ");
        lines.extend_from_slice(event.kind.as_bytes());
        lines.extend_from_slice(b"\ndata: ");
        lines.extend_from_slice(data.trim_ascii_end());
    }
    lines.extend_from_slice(b"\n\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_sent_events_are_requested_by_name() {
        let accepts = |text: &'static str| {
            wants_server_sent_events(&HeaderMap::from_iter([(
                header::ACCEPT,
                HeaderValue::from_static(text),
            )]))
        };
        assert!(accepts("text/event-stream"));
        assert!(accepts("application/json, Text/Event-Stream;q=0.9"));
        assert!(!accepts("application/json"));
        assert!(!accepts("*/*"));
    }
}
