//! Tokens, invitations, the audit log and removed pins. A Go peer answers all of these with code 404 or 405.

use super::{Call, Client};
use crate::{Cid, ClientError, Lines};

use cluster_api_types::{
    AuditTrail, ContentPresence, Invitation, Pin, RemovedPin, Session, Token, TokenInfo,
};
use http::Method;

/// Which entries of the audit log to return. An empty text selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct AuditFilter {
    /// Only those about this CID.
    pub cid: String,
    /// Only those whose user, token or pin has this name.
    pub name: String,
    /// Only those from this time on: RFC 3339, or an age such as `10m`.
    pub since: String,
    /// Only those up to this time.
    pub until: String,
    /// Only the newest so many, up to 1,000; `None` means 100.
    pub limit: Option<usize>,
}

impl Client {
    /// Returns who the peer takes this client for (`GET /session`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn session(&self) -> Result<Session, ClientError> {
        self.object(Call::new(Method::GET, "/session")).await
    }

    /// Makes a token (`POST /tokens/{name}`). `scopes` is a list such as `read,pin`, and `expires` a duration such as `90d`.
    ///
    /// # Errors
    /// [`ClientError`]; code 412 if the name is taken.
    pub async fn create_token(
        &self,
        name: &str,
        scopes: &str,
        expires: Option<&str>,
    ) -> Result<Token, ClientError> {
        let query = [("scope", scopes), ("expires", expires.unwrap_or_default())];
        self.object(Call::new(Method::POST, "/tokens").segment(name).query(query)).await
    }

    /// Lists the tokens (`GET /tokens`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn tokens(&self) -> Result<Lines<TokenInfo>, ClientError> {
        self.stream(Call::new(Method::GET, "/tokens")).await
    }

    /// Revokes a token (`DELETE /tokens/{name}`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown name.
    pub async fn revoke_token(&self, name: &str) -> Result<(), ClientError> {
        self.revoke_token_of(None, name).await.map(drop)
    }

    /// Revokes a token of `tenant`, or of the caller. Returns the IDs of the peers that have not confirmed it.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 for an unknown name.
    pub async fn revoke_token_of(
        &self,
        tenant: Option<&str>,
        name: &str,
    ) -> Result<Vec<String>, ClientError> {
        let tokens = match tenant {
            Some(tenant) => Call::new(Method::DELETE, "/tenants").segment(tenant).segment("tokens"),
            None => Call::new(Method::DELETE, "/tokens"),
        };
        let answer = self.send(tokens.segment(name)).await?;
        let peers = answer.header(Token::UNCONFIRMED_HEADER).unwrap_or_default();
        Ok(peers.split_terminator(',').map(str::to_owned).collect())
    }

    /// Makes an invitation for a trusted member, or for a follower (`POST /peers/invite`).
    ///
    /// # Errors
    /// [`ClientError`]; code 412 for a follower of a Raft cluster.
    pub async fn invite(&self, follower: bool) -> Result<Invitation, ClientError> {
        self.object(Call::new(Method::POST, "/peers/invite").query(follower.then_some(("follower", "true"))))
            .await
    }

    /// Reads the audit logs of all peers (`GET /audit`).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn audit(&self, filter: &AuditFilter) -> Result<AuditTrail, ClientError> {
        let AuditFilter { cid, name, since, until, limit } = filter;
        let limit = limit.map(|limit| limit.to_string()).unwrap_or_default();
        let query = [("cid", cid), ("name", name), ("since", since), ("until", until), ("limit", &limit)];
        self.object(Call::new(Method::GET, "/audit").query(query.map(|(name, value)| (name, value.as_str()))))
            .await
    }

    /// Lists the pins that can be restored (`GET /removed`). `since` is a time, or an age such as `10m`.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn removed(&self, since: Option<&str>) -> Result<Lines<RemovedPin>, ClientError> {
        self.removed_of(None, since).await
    }

    /// Like [`Client::removed`], for a tenant.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn removed_of(
        &self,
        tenant: Option<&str>,
        since: Option<&str>,
    ) -> Result<Lines<RemovedPin>, ClientError> {
        self.stream(Call::new(Method::GET, "/removed").optional("since", since).optional("tenant", tenant))
            .await
    }

    /// Pins a removed pin again, as it was (`POST /removed/{hash}/restore`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 if there is no such removed pin, 412 if it is pinned.
    pub async fn restore(&self, cid: &Cid) -> Result<Pin, ClientError> {
        self.restore_for(None, cid).await
    }

    /// Like [`Client::restore`], for a tenant.
    ///
    /// # Errors
    /// As [`Client::restore`].
    pub async fn restore_for(&self, tenant: Option<&str>, cid: &Cid) -> Result<Pin, ClientError> {
        self.object(Call::new(Method::POST, &format!("/removed/{cid}/restore")).optional("tenant", tenant))
            .await
    }

    /// Says whether the running peers still have the content of these pins, which may be removed ones (`GET /presence`).
    ///
    /// # Errors
    /// [`ClientError`]; code 431 for more than about 100 CIDs.
    pub async fn presence(&self, cids: &[Cid]) -> Result<Lines<ContentPresence>, ClientError> {
        let list = Vec::from_iter(cids.iter().map(Cid::to_string)).join(",");
        self.stream(Call::new(Method::GET, "/presence").query([("cids", list.as_str())])).await
    }
}
