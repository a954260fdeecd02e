//! `block/put` and `dag/put` with `pin=true`, and `add` with parameters that only the IPFS daemon can carry out. The
//! daemon stores the content, and the cluster pins it.

use crate::{
    answer::streamed,
    arguments::Arguments,
    call::Put,
    cid_base::CidBase,
    error::ProxyError,
    lines::Lines,
    pins::{self},
    service::Service,
};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::Reply;
use cluster_api_types::{
    json,
    kubo::{AddEvent, PutBlock, PutObject},
};
use cluster_core::{ErrorChain, ports::cluster_api::PinRequest};
use futures_util::{StreamExt, stream};
use http::{Request, StatusCode, Uri, request::Parts, uri::PathAndQuery};
use std::sync::Arc;

/// Options that make the daemon pin the content itself.
const PIN_OPTIONS: [&str; 2] = ["pin", "pin-name"];

pub(crate) async fn put(
    service: Arc<Service>,
    put: Put,
    mut head: Parts,
    body: Body,
) -> Result<Reply, ProxyError> {
    let template = service.local_template(&head)?;
    let arguments = Arguments::of(&head.uri);
    let is_on = |names| put == Put::Files && arguments.switch(names) == Some(true);
    let is_silent = is_on(&["silent"]);
    let base = CidBase::of(&arguments)?;
    let pins = arguments.switch(&["pin"]) != Some(false) && !is_on(&["only-hash", "n"]);
    if put == Put::Files {
        // The cluster must learn the roots, and in the version in which the daemon pins them.
        head.uri = rewritten(&head.uri, &[&CidBase::OPTIONS[..], &["silent"]].concat(), None);
    }
    // Let the local daemon pin the content only if this peer is a preferred allocation. That pin prevents garbage
    // collection until the cluster's pin takes effect.
    if pins && !template.pin.options.user_allocations.contains(&service.peer) {
        head.uri = rewritten(&head.uri, &PIN_OPTIONS, Some("pin=false"));
    }
    let reply = service.daemon.forward(Request::from_parts(head, body)).await?;
    if reply.status() != StatusCode::OK {
        return Ok(reply);
    }
    let lines = Lines::new(reply.into_body());
    let running = RunningPut {
        service,
        put,
        template: pins.then_some(template),
        base,
        lines,
        last: None,
        roots: Vec::new(),
    };
    let lines = stream::unfold(Some(running), async |running| {
        let mut running = running?;
        match running.next().await {
            Ok(line) => Some((Ok(line?), Some(running))),
            Err(text) => Some((Err(text), None)),
        }
    });
    Ok(streamed(lines.filter(move |line| std::future::ready(!is_silent || line.is_err())).boxed()).await)
}

impl Service {
    /// Parses the pin options for content stored only on the local daemon. `user_allocations` defaults to this peer, so
    /// that the content is not garbage-collected before another daemon fetches it.
    pub(crate) fn local_template(&self, head: &Parts) -> Result<PinRequest, ProxyError> {
        let mut template = pins::template(head)?;
        self.cluster.uploads.check_may_store_here(&template.pin.options)?;
        if template.pin.options.user_allocations.is_empty() && template.by.tenant.is_none() {
            template.pin.options.user_allocations.push(self.peer);
        }
        Ok(template)
    }
}

/// An in-progress put: relays the daemon's response line by line, and pins the root CIDs it reports.
struct RunningPut {
    service: Arc<Service>,
    put: Put,
    /// `None` if the client wants no pin.
    template: Option<PinRequest>,
    base: CidBase,
    lines: Lines,
    /// The latest response line, held back until pinning succeeds. For a single-line response, this allows a pinning
    /// failure to be reported in the HTTP status rather than the trailer.
    last: Option<Bytes>,
    roots: Vec<String>,
}

impl RunningPut {
    async fn next(&mut self) -> Result<Option<Bytes>, String> {
        while let Some(line) = self.lines.next().await? {
            let line = self.note(line)?;
            if let Some(before) = self.last.replace(line) {
                return Ok(Some(before));
            }
        }
        let last = self.last.take();
        let Some(template) = &self.template else { return Ok(last) };
        for root in std::mem::take(&mut self.roots) {
            let pinned = async {
                let cid = self.service.cluster.pins.resolve(crate::pins::path(&root)?).await?;
                self.service.cluster.pins.pin_uploaded(pins::of(template, cid)).await?;
                self.service.cluster.pins.send_batch().await;
                Ok::<_, ProxyError>(())
            };
            pinned.await.map_err(|error| ErrorChain(&error).to_string())?;
        }
        Ok(last)
    }

    /// Parses a line of the daemon's response. If the line names a root CID, remembers that root for pinning later.
    /// Returns the line for the client.
    fn note(&mut self, mut line: Bytes) -> Result<Bytes, String> {
        let root = match self.put {
            Put::Block => json::from_slice(&line).map(|PutBlock { key }| Some(key.to_string())),
            Put::Object => json::from_slice(&line).map(|PutObject { cid }| Some(cid.cid.to_string())),
            Put::Files => json::from_slice(&line).map(|AddEvent { name, hash, .. }| {
                // Only the CID is replaced, because the line may have keys that `AddEvent` lacks.
                let [old, new] =
                    [hash.clone(), self.base.rewrite(hash.clone())].map(|cid| format!("\"Hash\":\"{cid}\""));
                line = String::from_utf8_lossy(&line).replacen(&old, &new, 1).into();
                // The unnamed entry is the wrapping folder. It contains all other entries, so it is the only root to
                // pin.
                if name.is_empty() {
                    self.roots.clear();
                }
                (!hash.is_empty() && !name.contains('/')).then_some(hash)
            }),
        };
        self.roots.extend(root.map_err(|error| format!("cannot read the IPFS daemon's answer: {error}"))?);
        Ok(line)
    }
}

/// Removes options from the query, and adds one. Everything else stays as the client wrote it.
fn rewritten(uri: &Uri, removed: &[&str], added: Option<&str>) -> Uri {
    let options = uri.query().unwrap_or_default().split('&').filter(|option| !option.is_empty());
    let kept = options.filter(|option| !removed.contains(&option.split('=').next().unwrap_or_default()));
    let query = kept.chain(added).collect::<Vec<_>>().join("&");
    let path: Result<PathAndQuery, _> = format!("{}?{query}", uri.path()).parse();
    // The fallback is unreachable: a valid URI stays valid when query parameters are removed.
    path.map_or_else(|_| uri.clone(), Uri::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_pin_options_are_removed() {
        let rewritten =
            |uri: &str| rewritten(&uri.parse().unwrap(), &PIN_OPTIONS, Some("pin=false")).to_string();
        assert_eq!(
            rewritten("/api/v0/dag/put?pin=true&hash=sha2-256&x=%27+'&pin-name=a"),
            "/api/v0/dag/put?hash=sha2-256&x=%27+'&pin=false"
        );
    }
}
