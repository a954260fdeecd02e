//! `POST /pins`: many changes in one request. Each line of the body is a change, and the response has one line for
//! each, in the same order (reference/rest-api.md#many-changes-at-once).

mod lines;
use crate::{
    errors, ndjson,
    parameters::{Kind::Text, REPORT_DROPPED, in_query},
    pins,
    ports::Port,
    request::conditions::parse_etag_text,
    route::{Operation, Own, Permission, Route, Streamed, body_of, lines_of, post},
};
use axum::{
    Extension,
    extract::{Request, State},
};
use cluster_api_server::{
    admission::auth::caller,
    error_status,
    pin_options::{self, error::PinOptionsError},
    query::Query,
    reply::Reply,
    request_body::{BodyTimeout, expects_continue},
};
use cluster_api_types::{
    BulkAction, BulkChange, BulkLineError, BulkOutcome, CidText, ConvertError, StoredPin,
};
use cluster_core::{
    ErrorChain, Pin, PinKey, PinOptions,
    access::{Caller, Scopes},
    backup::expiry,
    claims::exports,
    ports::{
        AuditApi, ClusterApi, PinApi, PinsetApi,
        cluster_api::{ApiError, PinRequest},
        consensus::{Precondition, RequestId},
    },
};
use cluster_runtime::now;
use futures_util::{StreamExt, future::join_all, stream};
use http::StatusCode;
use lines::{Line, Lines, ReadError};
use std::{collections::HashSet, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// Maximum time to wait for the first body bytes of an `Expect: 100-continue` request before responding.
const CONTINUE_LIMIT: Duration = Duration::from_secs(1);

pub(crate) fn routes() -> Vec<Route> {
    vec![
        post("/pins", Permission::AnyOf(Scopes::PIN | Scopes::UNPIN), Own, post_changes)
            .body(Streamed)
            .operation("change", "Make many changes")
            .details(
                "See [many changes at once](#many-changes-at-once). With `export=true`, a line that \
                 was [derived from claims](tenants.md#exports) is skipped with the code 204.",
            )
            .takes(&[in_query(
                "export",
                Text,
                "With \"true\", lines that were derived from claims are skipped, with the code 204.",
            )])
            .takes(&[REPORT_DROPPED])
            .request_body(
                "One JSON object per line. Read the answer while you send.",
                body_of::<BulkChange>("application/x-ndjson"),
            )
            .answers(
                "The outcome of each line, in the order of the lines, as soon as it is known. Changes \
                 of the same CID are made in their order.",
                lines_of::<BulkOutcome>,
            ),
    ]
}

#[derive(Clone, Copy)]
struct Mode {
    /// See [`pins::replace`].
    reports_dropped: bool,
    /// Whether the lines come from an export, which also has the pins of other owners.
    is_export: bool,
}

#[derive(Clone)]
struct Ports {
    pins: Arc<dyn PinApi>,
    pinset: Arc<dyn PinsetApi>,
    audit: Option<Arc<dyn AuditApi>>,
}

async fn post_changes(
    Port(pins): Port<dyn PinApi>,
    Port(pinset): Port<dyn PinsetApi>,
    State(cluster): State<Arc<ClusterApi>>,
    Extension(stopping): Extension<CancellationToken>,
    request: Request,
) -> Reply {
    let api = Ports { pins, pinset, audit: cluster.audit().ok().cloned() };
    let (head, body) = request.into_parts();
    let mut lines = Lines::new(body, BodyTimeout::of(&head.extensions), stopping);
    let by = caller(&head);
    let mut first = Vec::new();
    let mode = Mode {
        reports_dropped: head.headers.contains_key(StoredPin::HEADER),
        is_export: Query::parse(head.uri.query()).get("export") == Some("true"),
    };
    if !(by.scopes.allow(Scopes::PIN) && by.scopes.allow(Scopes::UNPIN)) {
        // A request that begins with nothing but refused changes is refused as a whole.
        let group = tokio::time::timeout(CONTINUE_LIMIT, lines.group()).await.unwrap_or_default();
        first = make(&api, &by, mode, group).await;
        if !first.is_empty() && first.iter().all(|outcome| outcome.code == StatusCode::FORBIDDEN) {
            return errors::answer(StatusCode::FORBIDDEN, &first[0].error);
        }
    } else if expects_continue(&head) {
        // Poll the body first so that hyper sends `100 Continue`, which must precede the response headers. Use a short
        // timeout, because some clients send nothing until they get the response headers.
        let _ = tokio::time::timeout(CONTINUE_LIMIT, lines.fill()).await;
    }
    let outcomes = stream::unfold(lines, move |mut lines| {
        let api = api.clone();
        let by = by.clone();
        async move {
            let group = lines.group().await;
            if group.is_empty() { None } else { Some((Ok(make(&api, &by, mode, group).await), lines)) }
        }
    });
    ndjson::follow(
        stream::iter((!first.is_empty()).then_some(Ok(first))).chain(outcomes).boxed(),
        BulkOutcome::push_line,
    )
}

/// Applies a group of changes concurrently. Changes to the same CID are applied in order.
async fn make(api: &Ports, by: &Caller, mode: Mode, lines: Vec<Line>) -> Vec<BulkOutcome> {
    let mut outcomes = Vec::with_capacity(lines.len());
    let mut running = Vec::new();
    let mut keys = HashSet::new();
    let mut has_unpin = false;
    for (number, line) in lines {
        let change = line.map_err(LineError::from).and_then(|line| Change::parse(&line));
        if let Ok(change) = &change
            && !keys.insert(change.key.clone())
        {
            outcomes.extend(join_all(running.drain(..)).await);
            keys = HashSet::from([change.key.clone()]);
        }
        has_unpin |= change.as_ref().is_ok_and(|change| change.pin.is_none());
        running.push(outcome(api, by, mode, number, change));
    }
    outcomes.extend(join_all(running).await);
    // The response has begun, so the layer that does this for other requests is too early.
    if let Some(audit) = api.audit.as_ref().filter(|_| has_unpin) {
        audit.sync().await;
    }
    outcomes
}

async fn outcome(
    api: &Ports,
    by: &Caller,
    mode: Mode,
    line: u64,
    change: Result<Change, LineError>,
) -> BulkOutcome {
    let change = match change {
        Ok(change) => change,
        Err(LineError { cid, code, error }) => {
            return BulkOutcome { line, cid, code: code.as_u16(), error, ..BulkOutcome::default() };
        }
    };
    let cid = change.cid.clone();
    match change.make(api, by.clone(), mode).await {
        Ok(outcome) => BulkOutcome { line, cid, code: outcome.code.max(StatusCode::OK.as_u16()), ..outcome },
        Err(error) => {
            let code = error_status::status(&error).as_u16();
            BulkOutcome { line, cid, code, error: ErrorChain(&error).to_string(), ..BulkOutcome::default() }
        }
    }
}

/// Parses a line, for the fuzzer.
#[cfg(feature = "fuzzing")]
pub(crate) fn read_line(line: &[u8]) {
    let _ = Change::parse(line);
}

struct LineError {
    cid: CidText,
    code: StatusCode,
    error: String,
}

impl From<ReadError> for LineError {
    fn from(unread: ReadError) -> Self {
        Self { cid: CidText::default(), code: unread.status(), error: unread.to_string() }
    }
}

struct Change {
    cid: CidText,
    key: PinKey,
    /// The pin to add; `None` for an unpin.
    pin: Option<Pin>,
    expires_in: Option<Duration>,
    precondition: Precondition,
    request_id: Option<RequestId>,
}

#[derive(Debug, thiserror::Error)]
enum ChangeError {
    #[error(transparent)]
    Line(#[from] BulkLineError),
    #[error("error decoding Cid: {0}")]
    Cid(cluster_core::NotACid),
    #[error(transparent)]
    Options(#[from] ConvertError),
    #[error(transparent)]
    ExpireIn(#[from] PinOptionsError),
    #[error(
        "\"if_match\" must be an ETag without its quotation marks, and cannot be combined with \"if_absent\""
    )]
    Precondition,
    #[error("\"idempotency_key\" must have 1 to 255 bytes")]
    RequestId,
}

impl Change {
    fn parse(line: &[u8]) -> Result<Self, LineError> {
        let code = StatusCode::BAD_REQUEST;
        let wire = BulkChange::parse(line).map_err(|error| LineError {
            cid: CidText::default(),
            code,
            error: error.to_string(),
        })?;
        let cid = wire.cid.clone();
        Self::of_wire(wire).map_err(|error| LineError { cid, code, error: error.to_string() })
    }

    fn of_wire(wire: BulkChange) -> Result<Self, ChangeError> {
        let cid = cluster_core::parse_cid(wire.cid.as_str()).map_err(ChangeError::Cid)?;
        let precondition = match (wire.if_match.as_deref(), wire.if_absent) {
            (None, false) => Precondition::None,
            (None, true) => Precondition::IfAbsent,
            (Some(tag), false) => {
                Precondition::IfMatch(parse_etag_text(tag.as_bytes()).ok_or(ChangeError::Precondition)?)
            }
            (Some(_), true) => return Err(ChangeError::Precondition),
        };
        let request_id = match wire.idempotency_key.as_deref() {
            Some(key) => Some(RequestId::new(key).ok_or(ChangeError::RequestId)?),
            None => None,
        };
        let mut expires_in = None;
        let pin = match wire.op {
            BulkAction::Unpin => None,
            BulkAction::Pin => {
                let mut pin = Pin::new(cid);
                pin.depth = wire.options.mode.depth();
                pin.options = PinOptions::try_from(wire.options)?;
                expires_in = wire.expire_in.as_deref().map(pin_options::lifetime).transpose()?;
                if let Some(lifetime) = expires_in {
                    pin.options.expire_at = Some(now().plus(lifetime).seconds());
                }
                Some(pin)
            }
        };
        Ok(Self { cid: wire.cid, key: PinKey::from_cid(&cid), pin, expires_in, precondition, request_id })
    }

    /// Applies the change. The outcome has only what is known of the new pin.
    async fn make(
        self,
        Ports { pins, pinset, .. }: &Ports,
        by: Caller,
        mode: Mode,
    ) -> Result<BulkOutcome, ApiError> {
        let Self { key, pin, expires_in, precondition, request_id, .. } = self;
        let Some(pin) = pin else {
            return pins.unpin(key, precondition, request_id, by).await.map(|_| BulkOutcome::default());
        };
        let is_export = mode.is_export || pin.options.metadata.contains_key(exports::DERIVED);
        let Some(mut pin) = (if is_export { pinset.own_part_of_export(pin).await? } else { Some(pin) })
        else {
            return Ok(BulkOutcome { code: StatusCode::NO_CONTENT.as_u16(), ..BulkOutcome::default() });
        };
        // A lifetime is what the client asks for now. A date is from the file, and may have been extended since.
        if is_export && expires_in.is_none() && pin.options.expire_at.is_some() {
            match pinset.own_pin(key).await {
                Ok((current, _)) => expiry::keep_later_expiry(&mut pin, &current),
                Err(ApiError::NotPinned) => {}
                Err(error) => return Err(error),
            }
            expiry::postpone(&mut pin, now());
        }
        let pin_request = PinRequest { pin, expires_in, precondition, request_id, replaces: None, by };
        let (_, etag, dropped) =
            pins::replace(|it| pins.pin(it), &**pinset, pin_request, mode.reports_dropped).await?;
        Ok(BulkOutcome { etag: Some(etag.to_string()), dropped, ..BulkOutcome::default() })
    }
}
