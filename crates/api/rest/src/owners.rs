//! Names the tenants that keep the pins of a listing, if the parameter `owners` asks for that.

use crate::{errors::RestError, ports::State};
use axum::extract::FromRequestParts;
use cluster_api_server::{admission::auth::caller, query::Query};
use cluster_api_types::{OwnedPin, Pin, PinOwner, TextCache};
use cluster_core::{
    pin,
    ports::{TenantApi, cluster_api::ApiError},
};
use http::request::Parts;
use std::sync::Arc;

/// A pin with the tenants that keep it.
pub(crate) type WithOwners = (pin::Pin, Vec<PinOwner>);

/// Has the port only if the listing is to name owners. A tenant learns nothing about the others.
#[derive(Clone)]
pub(crate) struct OwnerLookup(Option<Arc<dyn TenantApi>>);

impl FromRequestParts<State> for OwnerLookup {
    type Rejection = RestError;

    async fn from_request_parts(head: &mut Parts, api: &State) -> Result<Self, RestError> {
        let is_wanted =
            caller(head).tenant.is_none() && Query::parse(head.uri.query()).switch("owners") == Some("true");
        Ok(Self(api.optional.tenants.clone().filter(|_| is_wanted)))
    }
}

impl OwnerLookup {
    pub(crate) async fn add_to(self, pins: Vec<pin::Pin>) -> Result<Vec<WithOwners>, ApiError> {
        let keys = Vec::from_iter(pins.iter().filter(|pin| pin.is_claimed).map(pin::Pin::key));
        let mut found = match &self.0 {
            Some(tenants) if !keys.is_empty() => tenants.owners(keys).await?,
            _ => Vec::new(),
        }
        .into_iter();
        let join = |pin: pin::Pin| {
            let owners = pin.is_claimed.then(|| found.next()).flatten().into_iter().flatten();
            (pin, owners.map(PinOwner::from).collect())
        };
        Ok(pins.into_iter().map(join).collect())
    }
}

/// Which keys the pins of a listing have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keys {
    /// Only Go's, so that peers of both kinds list the same bytes.
    OfGo,
    All,
}

impl Keys {
    /// Go's clients send no parameter but `filter`. A strong read is the same listing, only fresher.
    pub(crate) fn asked_by(head: &Parts) -> Self {
        let parameters = head.uri.query().unwrap_or_default().split('&');
        let mut names = parameters.map(|parameter| parameter.split('=').next().unwrap_or_default());
        if names.all(|name| ["", "filter", "consistency"].contains(&name)) { Self::OfGo } else { Self::All }
    }
}

pub(crate) fn pin_writer(keys: Keys) -> impl FnMut(&WithOwners, &mut Vec<u8>) {
    let mut cache = TextCache::default();
    move |(pin, owners), lines| {
        let mut pin = Pin::from_core(pin, &mut cache);
        pin.created.take_if(|_| keys == Keys::OfGo);
        OwnedPin { pin, owners: owners.clone() }.push_line(lines)
    }
}
