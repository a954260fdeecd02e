//! `pin/add`, `pin/rm` and `pin/update`, which change the pinset of the cluster.

use crate::{
    answer::line,
    arguments::{Arguments, with_namespace},
    cid_base::CidBase,
    error::ProxyError,
    node::{
        pin_wait::{self, PinPorts},
        provide_wait::ProvideWait,
        request::Request,
    },
    piped_arguments,
    service::Service,
};
use axum::body::Body;
use cluster_api_server::{admission::auth::caller, pin_options, query::Query, reply::Reply};
use cluster_api_types::{CidText, kubo::Pins};
use cluster_core::{
    Cid, Pin, PinDepth, PinKey, PinKind,
    ports::{
        ClaimApi, PinApi, PinsetApi,
        cluster_api::{ApiError, IpfsPath, PinRequest},
        consensus::{Precondition, Rejection, SubmitError},
    },
};
use cluster_runtime::now;
use cluster_unixfs::cid_format::lengthen;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Response, request::Parts};
use std::sync::Arc;

/// Maximum number of concurrent pins or unpins per call. Running them concurrently lets the store batch the writes.
pub(crate) const MAX_CONCURRENT: usize = 64;

pub(crate) async fn add(
    service: &Arc<Service>,
    api: PinPorts<'_>,
    head: &Parts,
    body: Body,
) -> Result<Reply, ProxyError> {
    let mut template = template(head)?;
    let arguments = Arguments::of(&head.uri);
    // Kubo requests a direct pin with `recursive=false`, Go IPFS Cluster with `type=direct`. Accept both.
    if arguments.switch(&["recursive", "r"]) == Some(false) || arguments.text(&["type"]) == Some("direct") {
        template.pin.depth = PinDepth::DIRECT;
    }
    if let Some(name) = arguments.text(&["n"]) {
        name.clone_into(&mut template.pin.options.name);
    }
    let template = &template;
    let base = CidBase::of(&arguments)?;
    let paths = paths(head, body).await?.into_iter();
    let cids = all(paths.map(|path| async move {
        let cid = resolve(service, head, &path).await?;
        pin_wait::pin(service, api, head, of(template, cid)).await?;
        Ok(cid)
    }))
    .await?;
    if let Some(wait) = ProvideWait::of(service, &arguments) {
        wait.until_found_or_warn(cids.iter().map(lengthen).collect()).await;
    }
    Ok(pins(&cids, base))
}

pub(crate) async fn remove(
    service: &Arc<Service>,
    pin_api: &dyn PinApi,
    pinset: &dyn PinsetApi,
    head: &Parts,
    body: Body,
) -> Result<Reply, ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let only_direct = arguments.switch(&["recursive", "r"]) == Some(false);
    let base = CidBase::of(&arguments)?;
    let paths = paths(head, body).await?.into_iter();
    let cids = all(paths.map(|path| async move {
        let cid = resolve(service, head, &path).await?;
        let precondition = if only_direct { while_direct(pinset, cid).await? } else { Precondition::None };
        unpin(pin_api, cid, precondition, head).await?;
        Ok(cid)
    }))
    .await?;
    Ok(pins(&cids, base))
}

pub(crate) async fn update(
    service: &Arc<Service>,
    api: PinPorts<'_>,
    own_claims: Option<&dyn ClaimApi>,
    head: &Parts,
) -> Result<Reply, ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let plain = arguments.plain();
    let base = CidBase::of(&arguments)?;
    let from =
        resolve(service, head, plain.first().ok_or(ProxyError::Missing { name: "from-path" })?).await?;
    let to = resolve(service, head, plain.get(1).ok_or(ProxyError::Missing { name: "to-path" })?).await?;
    if PinKey::from_cid(&from) == PinKey::from_cid(&to) {
        // `from` and `to` are the same pin, so only check that it exists. Unpinning `from` would also remove `to`.
        api.pinset.allocation(PinKey::from_cid(&from)).await?;
        return Ok(pins(&[from, to], base));
    }
    let mut template = template(head)?;
    template.pin.options.pin_update = Some(from);
    let unpins = arguments.switch(&["unpin"]) != Some(false);
    if let Some(claims) = own_claims.filter(|_| unpins) {
        let update = async { Ok(claims.update(of(&template, to)).await?) };
        pin_wait::around(service, api, head, &of(&template, to).pin, update).await?;
    } else {
        pin_wait::pin(service, api, head, of(&template, to)).await?;
        if unpins {
            unpin(api.pins, from, Precondition::None, head).await?;
        }
    }
    if let Some(wait) = ProvideWait::of(service, &arguments) {
        wait.until_found_or_warn(vec![lengthen(&to)]).await;
    }
    Ok(pins(&[from, to], base))
}

/// Parses the cluster's pin options from the query. Also accepts `pin-name`, which Kubo uses for the name in calls
/// other than `pin/add`.
pub(crate) fn template(head: &Parts) -> Result<PinRequest, ProxyError> {
    let (mut pin, expires_in) = pin_options::pin(Cid::default(), &Query::parse(head.uri.query()), now())?;
    if let Some(name) = Arguments::of(&head.uri).text(&["pin-name"]) {
        name.clone_into(&mut pin.options.name);
    }
    Ok(PinRequest {
        pin,
        expires_in,
        precondition: Precondition::None,
        request_id: None,
        replaces: None,
        by: caller(head),
    })
}

/// Returns the request to pin `cid` with the options of `template`.
pub(crate) fn of(template: &PinRequest, cid: Cid) -> PinRequest {
    PinRequest { pin: Pin { cid, ..template.pin.clone() }, ..template.clone() }
}

/// Resolves an argument such as `<cid>`, `<cid>/a` or `/ipns/<name>/a` to a CID.
pub(crate) async fn resolve(service: &Arc<Service>, head: &Parts, text: &str) -> Result<Cid, ProxyError> {
    let path = path(text)?;
    match path.as_cid() {
        Some(cid) => Ok(cid),
        None if let Some(mut request) = Request::beside(service, head)? => {
            Ok(Box::pin(request.resolve(text)).await?)
        }
        None => Ok(service.cluster.pins.resolve(path).await?),
    }
}

/// Parses an IPFS path, a link such as `ipfs://<cid>/a`, or a path without its `/ipfs/`.
pub(crate) fn path(text: &str) -> Result<IpfsPath, ProxyError> {
    Ok(IpfsPath::parse(&with_namespace(text))?)
}

/// Returns the paths to pin or unpin, from the URL and from the body, in which the `ipfs` CLI sends its stdin.
async fn paths(head: &Parts, body: Body) -> Result<Vec<String>, ProxyError> {
    let mut paths = Arguments::of(&head.uri).plain();
    paths.extend(piped_arguments::read(head, body).await?);
    if paths.is_empty() { Err(ProxyError::Missing { name: "ipfs-path" }) } else { Ok(paths) }
}

/// Runs `changes` concurrently. Not atomic: if one fails, the earlier changes and some later ones still take effect.
async fn all(
    changes: impl Iterator<Item: Future<Output = Result<Cid, ProxyError>>>,
) -> Result<Vec<Cid>, ProxyError> {
    stream::iter(changes).buffered(MAX_CONCURRENT).try_collect().await
}

/// Fails unless `cid` has a direct pin. Returns the condition that this pin has not changed since.
async fn while_direct(pinset: &dyn PinsetApi, cid: Cid) -> Result<Precondition, ProxyError> {
    match pinset.own_pin(PinKey::from_cid(&cid)).await {
        Ok((pin, etag)) if pin.depth == PinDepth::DIRECT && pin.kind == PinKind::Data => {
            Ok(Precondition::IfMatch(etag))
        }
        Ok(_) => Err(ProxyError::PinnedRecursively(cid.to_string())),
        Err(ApiError::NotPinned) => Err(ProxyError::NotPinned),
        Err(error) => Err(error.into()),
    }
}

async fn unpin(
    pins: &dyn PinApi,
    cid: Cid,
    precondition: Precondition,
    head: &Parts,
) -> Result<(), ProxyError> {
    match pins.unpin_own(PinKey::from_cid(&cid), precondition, caller(head)).await {
        Err(ApiError::NotPinned | ApiError::Submit(SubmitError::Rejected(Rejection::NotPinned))) => {
            Err(ProxyError::NotPinned)
        }
        // Programs look for Kubo's words, and people for the reason.
        Err(ApiError::Submit(SubmitError::Rejected(kept @ Rejection::KeptBy(_)))) => {
            Err(ProxyError::Node(format!("not pinned or pinned indirectly: {kept}")))
        }
        unpinned => Ok(unpinned.map(drop)?),
    }
}

fn pins(cids: &[Cid], base: CidBase) -> Reply {
    Response::new(Body::from(line(&Pins {
        pins: cids.iter().map(|cid| CidText::from(base.write(cid))).collect(),
    })))
}
