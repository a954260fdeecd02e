//! The published names of the caller, seen as Kubo's keys (reference/ipfs-proxy.md#names-and-keys).

use super::{
    error::{CallError, NamingError},
    request::Request,
};
use cluster_api_server::admission::auth::caller;
use cluster_core::{
    access::{Caller, Scopes},
    claims::Owner,
    ports::{
        AuditApi, NameApi,
        cluster_api::ApiError,
        name_api::{NameRef, NameReport},
    },
};
use futures_util::TryStreamExt;

/// The key that is meant if none is named.
pub(super) const SELF: &str = "self";

pub(super) struct Keyring<'a> {
    audit: &'a dyn AuditApi,
    pub(super) names: &'a dyn NameApi,
    pub(super) by: Caller,
    owner: Owner,
}

impl<'a> Keyring<'a> {
    pub(super) fn of(request: &'a Request) -> Result<Self, CallError> {
        let cluster = &*request.service.cluster;
        let by = caller(&request.head);
        Ok(Self {
            audit: &**cluster.audit()?,
            names: &**cluster.names()?,
            owner: by.tenant.clone().unwrap_or(Owner::Operator),
            by,
        })
    }

    /// Checks that the caller has all `needed` scopes.
    pub(super) fn check(&self, needed: &[Scopes], what: &'static str) -> Result<(), ApiError> {
        Ok(needed.iter().try_for_each(|scope| self.by.check(*scope, what))?)
    }

    pub(super) fn name(&self, text: &str) -> Result<NameRef, NamingError> {
        let (label, suffix) = text.split_once('~').unwrap_or((text, ""));
        let label = label
            .parse()
            .map_err(|why| NamingError::Label { name: text.to_owned(), why: format!("{why}") })?;
        Ok(NameRef { owner: self.owner.clone(), label, suffix: suffix.to_owned() })
    }

    pub(super) async fn find(&self, text: &str) -> Result<Option<NameReport>, CallError> {
        let Ok(name) = self.name(text) else { return Ok(None) };
        match self.names.get(name).await {
            Err(ApiError::NotFound(_)) => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    pub(super) async fn existing(&self, text: &str) -> Result<NameReport, CallError> {
        Ok(self.find(text).await?.ok_or_else(|| NamingError::Unknown(text.to_owned()))?)
    }

    pub(super) async fn all(&self) -> Result<Vec<NameReport>, CallError> {
        let mut all = self.names.list(Some(self.owner.clone())).try_concat().await?;
        all.retain(|report| report.name.key.is_some());
        Ok(all)
    }

    pub(super) fn audit(&self, action: String) -> Result<(), CallError> {
        self.audit.record(&self.by, action);
        Ok(())
    }
}
