//! `add`: sends the content to the allocated peers and pins it in the cluster.

use crate::{
    answer::{line, streamed},
    arguments::Arguments,
    cid_base::CidBase,
    error::ProxyError,
    import_settings::ImportSettings,
    node::{
        attributes::{self, SentAttributes},
        file_system::to_files::ToFiles,
        provide_wait::ProvideWait,
    },
    service::Service,
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::{
    admission::auth::caller,
    query::Query,
    reply::Reply,
    request_body::BodyTimeout,
    upload::{
        SILENCE_LIMIT, announced_size,
        multipart::Multipart,
        pieces::{KeptAttributes, pieces},
        query::AddQuery,
        reports::{Reports, WHOLE_LIMIT, driven},
    },
};
use cluster_api_types::kubo::AddEvent;
use cluster_core::{ErrorChain, ports::add_api::AddReport};
use cluster_runtime::now;
use futures_util::{Stream, StreamExt, stream};
use http::{HeaderValue, Response, header::CONNECTION, request::Parts};
use std::{future::ready, sync::Arc};
use tokio::sync::OwnedSemaphorePermit;

/// The short names of Kubo's options, and their long names.
const SHORT_NAMES: [(&str, &str); 7] = [
    ("H", "hidden"),
    ("n", "only-hash"),
    ("p", "progress"),
    ("r", "recursive"),
    ("s", "chunker"),
    ("t", "trickle"),
    ("w", "wrap-with-directory"),
];

pub(crate) async fn add(service: &Arc<Service>, head: &Parts, body: Body) -> Result<Reply, ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let given = attributes::of_add(&arguments)?;
    let form = Multipart::of(&head.headers)?;
    // A profile is a whole set of defaults, and takes the place of the daemon's.
    let settings = match arguments.text(&["profile"]) {
        Some(_) => ImportSettings::default(),
        None if let Some(node) = &service.node => node.import_settings(),
        None => service.import_settings.read(&service.daemon, &head.headers).await,
    };
    let AddQuery { mut request, kept, is_streamed } = query(&arguments, &settings)?;
    request.by = caller(head);
    request.size = announced_size(&head.headers);
    request.wrapper = given;
    let base = CidBase::of(&arguments)?;
    if let Some(name) = arguments.text(&["pin-name"]) {
        name.clone_into(&mut request.pin.name);
    }
    let is_silent = arguments.switch(&["silent"]) == Some(true);
    let permit = service.uploads.clone().begin().ok_or(ProxyError::Busy)?;
    let silence = BodyTimeout::of(&head.extensions);
    // Go IPFS Cluster leaves `only-hash` to Kubo, which always streams.
    let is_streamed = is_streamed || request.only_hash;
    let sent = SentAttributes::default();
    let silence = silence.max(SILENCE_LIMIT);
    let pieces = match service.node {
        Some(_) => {
            attributes::applied(given, sent.note(pieces(body, form, silence, KeptAttributes::ALL), kept))
        }
        None => pieces(body, form, silence, kept),
    };
    let to_files = Box::pin(ToFiles::of(service, head, &request)).await?;
    let wait = ProvideWait::of(service, &arguments).filter(|_| !request.only_hash);
    let mut reports = service.cluster.uploads.add(request, pieces)?;
    if let Some(to_files) = to_files {
        reports = to_files.follow(reports);
    }
    if let Some(wait) = wait {
        reports = wait.follow(reports);
    }
    let mut reply = match is_streamed {
        true => streamed(lines(driven(reports, permit, &head.extensions), base, sent, is_silent)).await,
        false => whole(reports, base, sent, permit).await?,
    };
    // Close the connection, so that the rest of a failed upload is not read as the next request.
    reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    Ok(reply)
}

/// Reads the options as Kubo does, by writing them as a query of the REST API.
pub(crate) fn query(arguments: &Arguments, settings: &ImportSettings) -> Result<AddQuery, ProxyError> {
    let mut query = form_urlencoded::Serializer::new(String::new());
    let mut given = Vec::new();
    for (name, value) in arguments.options() {
        let name = SHORT_NAMES.into_iter().find(|(short, _)| *short == name).map_or(name, |(_, long)| long);
        match value {
            "" if ["chunker", "hash"].contains(&name) => continue,
            // This turns a switch on, and leaves other options unset.
            "" => query.append_key_only(name),
            value => query.append_pair(name, value),
        };
        given.push(if name == "layout" { "trickle" } else { name });
    }
    query.extend_pairs(settings.defaults().filter(|(name, _)| !given.contains(name)));
    let mut query = AddQuery::parse(&Query::parse(Some(&query.finish())), now())?;
    query.request.folder_sharding = settings.sharding()?;
    Ok(query)
}

fn lines(
    reports: Reports,
    base: CidBase,
    sent: SentAttributes,
    is_silent: bool,
) -> impl Stream<Item = Result<Bytes, String>> + Unpin + Send + 'static {
    let mut is_empty = true;
    reports.map(Some).chain(stream::iter([None])).filter_map(move |report| {
        let nothing_came = std::mem::take(&mut is_empty);
        ready(match report {
            Some(Ok(_)) if is_silent => None,
            Some(Ok(report)) => Some(Ok(line(&event(report, base, &sent)))),
            Some(Err(error)) => Some(Err(ErrorChain(&error).to_string())),
            None => nothing_came.then(|| Err(ProxyError::NothingToAdd.to_string())),
        })
    })
}

/// Responds with one array when everything is added, as Go IPFS Cluster does for clients that cannot read streams.
async fn whole(
    mut reports: Reports,
    base: CidBase,
    sent: SentAttributes,
    _permit: OwnedSemaphorePermit,
) -> Result<Reply, ProxyError> {
    let mut array = b"[".to_vec();
    while let Some(report) = reports.next().await {
        if array.len() > 1 {
            array.push(b',');
        }
        array.extend_from_slice(line(&event(report?, base, &sent)).trim_ascii_end());
        if array.len() > WHOLE_LIMIT {
            return Err(ProxyError::LongAnswer);
        }
    }
    if array.len() == 1 {
        return Err(ProxyError::NothingToAdd);
    }
    array.extend_from_slice(b"]\n");
    Ok(Response::new(Body::from(array)))
}

/// An entry, with its attributes.
#[derive(serde::Serialize)]
#[serde(rename_all = "PascalCase")]
struct Event {
    #[serde(flatten)]
    entry: AddEvent,
    #[serde(skip_serializing_if = "Option::is_none")]
    mode: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mtime: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mtime_nsecs: Option<u32>,
}

fn event(report: AddReport, base: CidBase, sent: &SentAttributes) -> Event {
    let given = sent.take(&report).unwrap_or_default();
    let (mtime, nanos) = given.mtime.unzip();
    Event {
        entry: entry(report, base),
        mode: given.mode.map(|mode| format!("0{mode:o}")),
        mtime,
        mtime_nsecs: nanos.filter(|nanos| *nanos > 0),
    }
}

fn entry(report: AddReport, base: CidBase) -> AddEvent {
    let name = |path: Vec<u8>| String::from_utf8_lossy(&path).into_owned();
    match report {
        AddReport::Read { path, bytes } => AddEvent { name: name(path), bytes, ..AddEvent::default() },
        AddReport::Added(entry) => AddEvent {
            name: name(entry.path),
            hash: base.rewrite(entry.cid),
            bytes: 0,
            size: entry.size.to_string(),
        },
    }
}
