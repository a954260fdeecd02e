//! API operations on tokens (reference/access.md#tokens).

use super::{BoxFuture, cluster_api::Answer};
use crate::{
    UnixMillis,
    access::{Caller, Grant, Rights},
    claims::Owner,
};
use std::time::Duration;
use zeroize::Zeroizing;

/// Names a token. Each tenant has names of its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenName {
    /// Whose token it is; `None` for one of the operator.
    pub tenant: Option<Owner>,
    /// Its name.
    pub name: String,
}

/// What is known of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownToken {
    /// Its name.
    pub name: String,
    /// What it allows.
    pub grant: Grant,
    /// When one of the running peers last took it.
    pub last_used: Option<UnixMillis>,
}

/// Verifies, makes and revokes tokens.
pub trait TokenApi: Send + Sync + 'static {
    /// Returns whose token this is; `None` if it is unknown, revoked or expired. Does not block.
    fn caller_of(&self, token: &str) -> Option<Caller>;

    /// Comes before [`TokenApi::caller_of`]. A follower has no tokens, and asks a trusted peer here.
    fn look_up(&self, token: &str) -> Option<BoxFuture<'static, ()>>;

    /// Makes a token that holds on all peers, and returns it. Only its hash is stored.
    fn create(
        &self,
        name: TokenName,
        rights: Rights,
        lifetime: Option<Duration>,
    ) -> Answer<'_, Zeroizing<String>>;

    /// Lists all tokens or those of a tenant, by name, expired ones too.
    fn list(&self, tenant: Option<Owner>) -> BoxFuture<'_, Vec<KnownToken>>;

    /// Revokes a token. Returns the writers that have not confirmed that, and so may still accept it.
    fn revoke(&self, name: TokenName) -> Answer<'_, Vec<crate::PeerId>>;
}
