//! `pin/ls`: lists the pinset of the cluster, no matter which peers hold the content.

use crate::{answer::streamed, arguments::Arguments, cid_base::CidBase, error::ProxyError, pins::resolve};
use axum::body::Body;
use bytes::Bytes;
use cluster_api_server::reply::{Reply, push_line};
use cluster_api_types::{
    CidText,
    kubo::{KeyedPin, ListedPin},
};
use cluster_core::{
    ErrorChain, Pin, PinKey, PinKind, PinKindFilter, PinMode,
    ports::{ClusterApi, cluster_api::ApiError},
};
use futures_util::{StreamExt, stream};
use http::{Response, request::Parts};

/// The filters and output options of a `pin/ls` call.
pub(crate) struct Selection {
    /// Only pins of this mode; `None` means all.
    mode: Option<PinMode>,
    /// Only pins whose name contains this text.
    name: Option<String>,
    has_names: bool,
    base: CidBase,
    is_streamed: bool,
    /// Set if only indirect pins were requested. The cluster has none, so the result is empty.
    is_empty: bool,
}

pub(crate) async fn list(api: &dyn ClusterApi, head: &Parts) -> Result<Reply, ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let selection = Selection::of(&arguments)?;
    let paths = arguments.plain();
    if !paths.is_empty() {
        return listed(api, paths, &selection).await;
    }
    // Omit the internal pins that sharding creates.
    let (filter, _) = PinKindFilter::parse("pin,meta-pin");
    let pages = api.allocations(filter);
    if selection.is_streamed {
        return Ok(
            streamed(pages.map(move |page| written(page, |pin, out| selection.push_line(pin, out)))).await
        );
    }
    // Stream a single JSON object. On error the closing brace is omitted, so that clients notice the truncation.
    let mut is_first = true;
    let entries =
        pages.map(move |page| written(page, |pin, out| selection.push_entry(pin, &mut is_first, out)));
    let whole = stream::iter([Ok(Bytes::from_static(b"{\"Keys\":{"))])
        .chain(entries)
        .chain(stream::iter([Ok(Bytes::from_static(b"}}\n"))]));
    Ok(streamed(whole.boxed()).await)
}

/// Handles `pin/ls` with explicit `paths`. Fails if any of them is not pinned.
async fn listed(
    api: &dyn ClusterApi,
    paths: Vec<String>,
    selection: &Selection,
) -> Result<Reply, ProxyError> {
    let (mut lines, mut entries, mut is_first) = (Vec::new(), b"{\"Keys\":{".to_vec(), true);
    for path in paths {
        let cid = resolve(api, &path).await?;
        let pin = match api.allocation(PinKey::from_cid(&cid)).await {
            Ok((pin, _)) if selection.has(&pin) && matches!(pin.kind, PinKind::Data | PinKind::Meta) => pin,
            Ok(_) | Err(ApiError::NotPinned) => return Err(ProxyError::NotListed { path }),
            Err(error) => return Err(error.into()),
        };
        // Echo the CID as the client gave it: the stored pin may use a different CID for the same content.
        let pin = Pin { cid, ..pin };
        selection.push_line(&pin, &mut lines);
        selection.push_entry(&pin, &mut is_first, &mut entries);
    }
    entries.extend_from_slice(b"}}\n");
    Ok(Response::new(Body::from(if selection.is_streamed { lines } else { entries })))
}

impl Selection {
    pub(crate) fn of(arguments: &Arguments) -> Result<Self, ProxyError> {
        let kind = arguments.text(&["type", "t"]).unwrap_or("all");
        let mode = match kind {
            "recursive" => Some(PinMode::Recursive),
            "direct" => Some(PinMode::Direct),
            "all" | "indirect" => None,
            other => return Err(ProxyError::Type(other.to_owned())),
        };
        let name = arguments.text(&["name", "n"]).map(str::to_owned);
        Ok(Self {
            mode,
            has_names: name.is_some() || arguments.switch(&["names"]) == Some(true),
            name,
            base: CidBase::of(arguments)?,
            is_streamed: arguments.switch(&["stream", "s"]) == Some(true),
            is_empty: kind == "indirect",
        })
    }

    fn has(&self, pin: &Pin) -> bool {
        !self.is_empty
            && self.mode.is_none_or(|mode| mode == pin.depth.mode())
            && self.name.as_ref().is_none_or(|name| pin.options.name.contains(name))
    }

    fn name_of(&self, pin: &Pin) -> Option<String> {
        self.has_names.then(|| pin.options.name.clone())
    }

    fn push_line(&self, pin: &Pin, out: &mut Vec<u8>) {
        if self.has(pin) {
            let (cid, name) = (CidText::from(self.base.write(&pin.cid)), self.name_of(pin));
            push_line(&ListedPin { cid, name, r#type: pin.depth.mode().name() }, out);
        }
    }

    /// Appends `"<cid>":{…}`, with a comma before it unless it is the first.
    fn push_entry(&self, pin: &Pin, is_first: &mut bool, out: &mut Vec<u8>) {
        if !self.has(pin) {
            return;
        }
        if !std::mem::take(is_first) {
            out.push(b',');
        }
        let value = KeyedPin { r#type: pin.depth.mode().name(), name: self.name_of(pin) };
        out.extend_from_slice(format!("\"{}\":", self.base.write(&pin.cid)).as_bytes());
        push_line(&value, out);
        // Remove the line ending.
        out.pop();
    }
}

fn written(
    page: Result<Vec<Pin>, ApiError>,
    mut write: impl FnMut(&Pin, &mut Vec<u8>),
) -> Result<Bytes, String> {
    let pins = page.map_err(|error| ErrorChain(&error).to_string())?;
    let mut out = Vec::new();
    pins.iter().for_each(|pin| write(pin, &mut out));
    Ok(out.into())
}
