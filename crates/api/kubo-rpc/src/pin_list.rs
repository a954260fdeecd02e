//! `pin/ls`: lists the pins that the caller has made, no matter which peers hold the content.

use crate::{
    answer::streamed,
    arguments::Arguments,
    cid_base::CidBase,
    error::ProxyError,
    node::{indirect::IndirectPins, request::Request},
    pins::resolve,
    service::Service,
};
use axum::body::Body;
use bytes::Bytes;
use cid::Cid;
use cluster_api_server::reply::{Reply, push_line};
use cluster_api_types::{
    CidText,
    kubo::{KeyedPin, ListedPin},
};
use cluster_core::{ErrorChain, Pin, PinKey, PinKind, ports::PinsetApi};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Response, request::Parts};
use std::sync::Arc;

/// Which pins a call asks for, and in which form.
pub(crate) struct Selection {
    kind: &'static str,
    /// A part of their names.
    name: Option<String>,
    has_names: bool,
    base: CidBase,
    /// One line for each pin, instead of one object for all.
    is_streamed: bool,
    has_entries: bool,
}

pub(crate) async fn list(
    service: &Arc<Service>,
    pinset: &dyn PinsetApi,
    head: &Parts,
) -> Result<Reply, ProxyError> {
    let arguments = Arguments::of(&head.uri);
    let mut selection = Selection::of(&arguments)?;
    let paths = arguments.plain();
    // After an error the end is omitted, so that clients notice the truncation.
    let [start, end] = if selection.is_streamed { [None; 2] } else { [Some("{\"Keys\":{"), Some("}}\n")] };
    if !paths.is_empty() {
        let mut body = Vec::from(start.unwrap_or_default());
        for path in paths {
            Box::pin(selection.push_path(service, pinset, head, path, &mut body)).await?;
        }
        body.extend(end.unwrap_or_default().bytes());
        return Ok(Response::new(Body::from(body)));
    }
    let entries = match Request::beside(service, head)?
        .filter(|_| selection.kind == "indirect" && selection.name.is_none())
    {
        Some(request) => {
            let write = move |cid| {
                let mut out = Vec::new();
                selection.push(&cid, "indirect", "", &mut out);
                out.into()
            };
            IndirectPins::new(request).list(write).map_err(|error| error.to_string()).boxed()
        }
        None => {
            let write = move |page: Vec<Pin>| {
                let mut out = Vec::new();
                page.iter().for_each(|pin| _ = selection.push_pin(pin, &mut out));
                out.into()
            };
            pinset.requested_pins().map_ok(write).map_err(|error| ErrorChain(&error).to_string()).boxed()
        }
    };
    let [start, end] = [start, end].map(|text| stream::iter(text.map(|text| Ok(Bytes::from(text)))));
    Ok(streamed(start.chain(entries).chain(end)).await)
}

impl Selection {
    pub(crate) fn of(arguments: &Arguments) -> Result<Self, ProxyError> {
        let given = arguments.text(&["type", "t"]).unwrap_or("all");
        let kind = ["all", "direct", "indirect", "recursive"].into_iter().find(|kind| *kind == given);
        let name = arguments.text(&["name", "n"]).map(str::to_owned);
        Ok(Self {
            kind: kind.ok_or_else(|| ProxyError::Type(given.to_owned()))?,
            has_names: name.is_some() || arguments.switch(&["names"]) == Some(true),
            name,
            base: CidBase::of(arguments)?,
            is_streamed: arguments.switch(&["stream", "s"]) == Some(true),
            has_entries: false,
        })
    }

    fn has(&self, kind: &str, name: &str) -> bool {
        ["all", kind].contains(&self.kind) && self.name.as_ref().is_none_or(|part| name.contains(part))
    }

    async fn push_path(
        &mut self,
        service: &Arc<Service>,
        pinset: &dyn PinsetApi,
        head: &Parts,
        path: String,
        out: &mut Vec<u8>,
    ) -> Result<(), ProxyError> {
        let cid = resolve(service, head, &path).await?;
        // Echo the CID as the client gave it: the stored pin may use a different CID for the same content.
        if pinset
            .requested_pin(PinKey::from_cid(&cid))
            .await?
            .is_some_and(|pin| self.push_pin(&Pin { cid, ..pin }, out))
        {
            return Ok(());
        }
        if let Some(request) = Request::beside(service, head)?.filter(|_| self.has("indirect", ""))
            && let Some(root) = IndirectPins::new(request).root_of(&cid, &path).await?
        {
            self.push(&cid, &format!("indirect through {}", self.base.write(&root)), "", out);
            return Ok(());
        }
        Err(ProxyError::NotListed { path })
    }

    /// Returns whether the pin is selected. The internal pins of sharding never are.
    fn push_pin(&mut self, pin: &Pin, out: &mut Vec<u8>) -> bool {
        let kind = pin.depth.mode().name();
        let name = &pin.options.name;
        let is_selected = matches!(pin.kind, PinKind::Data | PinKind::Meta) && self.has(kind, name);
        if is_selected {
            self.push(&pin.cid, kind, name, out);
        }
        is_selected
    }

    fn push(&mut self, cid: &Cid, r#type: &str, name: &str, out: &mut Vec<u8>) {
        let cid = self.base.write(cid);
        let name = self.has_names.then(|| name.to_owned());
        if self.is_streamed {
            return push_line(&ListedPin { cid: CidText::from(cid), name, r#type }, out);
        }
        let comma = if std::mem::replace(&mut self.has_entries, true) { "," } else { "" };
        out.extend_from_slice(format!("{comma}\"{cid}\":").as_bytes());
        push_line(&KeyedPin { r#type, name }, out);
        // Remove the line ending.
        out.pop();
    }
}
