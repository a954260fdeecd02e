//! Kubo's options of all commands, in the calls that the cluster answers.
//!
//! Programs count on these calls taking any option. So one that cannot be carried out is named in a warning, not refused.

use super::{Node, error::CallError, output::within};
use crate::{answer::ending, arguments::Arguments, call::Call, error::ProxyError};
use axum::body::Body;
use cluster_api_server::{reply::Reply, upload::reports::CHUNKED_OUTPUT};

use futures_util::{FutureExt, StreamExt, TryFutureExt, stream};
use http::{HeaderValue, header::WARNING, request::Parts};
use http_body_util::{BodyExt, StreamBody};
use tokio::time::Instant;

/// By default, nothing is asked for.
#[derive(Default)]
pub(crate) struct CommonOptions {
    deadline: Option<Instant>,
    unmet: Vec<&'static str>,
}

impl CommonOptions {
    pub(crate) fn of(node: Option<&Node>, call: Call, head: &Parts) -> Self {
        let Some(node) = node.filter(|_| !matches!(call, Call::Node(_))) else { return Self::default() };
        let arguments = Arguments::of(&head.uri);
        let timeout = arguments.text(&["timeout"]);
        let limit = arguments.time_limit();
        // Holders announce whatever is added. The `local` of `add` is an option of the cluster.
        let goes_online = call == Call::Add && arguments.switch(&["offline", "L"]) == Some(true);
        let options = [
            ("encoding", arguments.text(&["encoding", "enc"]).is_some_and(|name| name != "json")),
            ("offline", goes_online),
            (
                "pin-name",
                arguments.text(&["pin-name"]).is_some() && arguments.switch(&["pin"]) == Some(false),
            ),
            ("progress", matches!(call, Call::PinAdd) && arguments.switch(&["progress"]) == Some(true)),
            ("timeout", timeout.is_some() && limit.is_none()),
        ];
        let unmet =
            Vec::from_iter(options.into_iter().filter_map(|(name, is_unmet)| is_unmet.then_some(name)));
        for option in unmet.iter().filter(|option| node.warned_of.lock().insert(option)) {
            tracing::warn!(target: "ipfsproxy", option, call = head.uri.path(), "a client's option is not carried out");
        }
        Self { deadline: limit.and_then(|limit| Instant::now().checked_add(limit)), unmet }
    }

    pub(crate) async fn apply_to(
        self,
        call: impl Future<Output = Result<Reply, ProxyError>>,
    ) -> Result<Reply, ProxyError> {
        let mut reply = within(self.deadline, call.err_into::<CallError>()).await?;
        let warning = |option| HeaderValue::try_from(format!("299 - \"--{option} is not carried out\"")).ok();
        for warning in self.unmet.into_iter().filter_map(warning) {
            reply.headers_mut().append(WARNING, warning);
        }
        Ok(match self.deadline.filter(|_| reply.headers().contains_key(CHUNKED_OUTPUT)) {
            Some(deadline) => reply.map(|body| cut_off_at(deadline, body)),
            None => reply,
        })
    }
}

/// Dropping the rest of a stream also ends the work behind it.
fn cut_off_at(deadline: Instant, body: Body) -> Body {
    let frames = stream::unfold(Some((body, true)), move |state| async move {
        let (mut body, is_line_whole) = state?;
        let frame = match within(Some(deadline), body.frame().map(Ok)).await {
            Ok(frame) => frame?,
            Err(late) => {
                let last = ending(&late.to_string(), is_line_whole);
                return Some((last.map(|frame| frame.map(Ok)), None));
            }
        };
        let data = frame.as_ref().ok().and_then(|frame| frame.data_ref());
        let next = data.map(|data| (body, data.last().map_or(is_line_whole, |last| *last == b'\n')));
        Some(([Some(frame), None], next))
    });
    Body::new(StreamBody::new(frames.flat_map(|frames| stream::iter(frames.into_iter().flatten()))))
}
