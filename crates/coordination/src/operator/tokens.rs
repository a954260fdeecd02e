//! Makes, finds and revokes tokens. Their hashes are facts of the cluster (reference/access.md#tokens).

use crate::ClusterFacts;
use cluster_core::{
    access::{self, Caller, Grant, Scopes, TOKEN_PREFIX},
    facts::{Facts, Write},
    ports::cluster_api::ApiError,
};
use cluster_runtime::now;
use rand::distr::{Alphanumeric, SampleString};
use std::time::Duration;
use zeroize::Zeroizing;

/// Letters and digits after the prefix: 238 bits.
const LENGTH: usize = 40;

/// All facts travel in one message, so their number is limited.
const MAX_TOKENS: usize = 1000;

pub(super) fn caller_of(facts: &Facts, token: &str) -> Option<Caller> {
    // The time that the comparison takes tells of the hash, which is of no use.
    let hash = access::hash(token.as_bytes());
    let (name, grant) = facts.tokens().find(|(_, grant)| grant.hash == hash)?;
    let caller = Caller { name: Some(name.into()), is_token: true, scopes: grant.scopes };
    grant.expires.is_none_or(|end| now() < end).then_some(caller)
}

pub(super) async fn create(
    facts: &ClusterFacts,
    name: String,
    scopes: Scopes,
    lifetime: Option<Duration>,
) -> Result<Zeroizing<String>, ApiError> {
    let mut token = Zeroizing::new(TOKEN_PREFIX.to_owned());
    Alphanumeric.append_string(&mut rand::rng(), &mut token, LENGTH);
    let expires = lifetime.map(|lifetime| now().plus(lifetime));
    let grant = Grant { hash: access::hash(token.as_bytes()), scopes, created: now(), expires };
    let write = |known: &Facts| {
        let impossible = |cause| Err(ApiError::Impossible { what: "create the token", cause });
        if known.tokens().any(|(taken, _)| taken == name) {
            impossible(format!("there is one named {name:?}; revoke it, or choose another name"))
        } else if known.tokens().count() >= MAX_TOKENS {
            impossible(format!("the cluster has {MAX_TOKENS} already; revoke some"))
        } else {
            Ok(vec![Write::token(&name, Some(&grant))])
        }
    };
    facts.write(write).await.map(|()| token)
}

pub(super) async fn revoke(facts: &ClusterFacts, name: String) -> Result<(), ApiError> {
    let write = |known: &Facts| match known.tokens().any(|(taken, _)| taken == name) {
        true => Ok(vec![Write::token(&name, None)]),
        false => Err(ApiError::NotFound(format!("there is no token named {name:?}"))),
    };
    facts.write(write).await
}
