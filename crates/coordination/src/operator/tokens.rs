//! Makes, finds and revokes tokens. Their hashes are in a table (reference/access.md#tokens).

use crate::Tables;
use cluster_core::{
    access::{self, Caller, Grant, Scopes, TOKEN_PREFIX},
    ports::cluster_api::ApiError,
    tables::{Rows, Tokens, Write},
};
use cluster_runtime::now;
use rand::distr::{Alphanumeric, SampleString};
use std::time::Duration;
use zeroize::Zeroizing;

/// Letters and digits after the prefix: 238 bits.
const LENGTH: usize = 40;

/// A peer of 0.3.0 gets all rows in one message, so their number is limited while there is one.
const MAX_BESIDE_0_3: usize = 1000;

pub(super) fn caller_of(tables: &Tables, token: &str) -> Option<Caller> {
    // The time that the search takes tells of the hash, which is of no use.
    let found = tables.roster.token(&access::hash(token.as_bytes()));
    let (name, grant, _) = found.filter(|(.., author)| tables.hears_of_deletions(author))?;
    let caller = Caller { name: Some(name.into()), is_token: true, scopes: grant.scopes };
    grant.expires.is_none_or(|end| now() < end).then_some(caller)
}

pub(super) fn list(tables: &Tables) -> Vec<(String, Grant)> {
    let rows = tables.roster.rows();
    let honoured = rows.versions::<Tokens>().filter(|(.., author)| tables.hears_of_deletions(author));
    honoured.filter_map(|(name, grant, _)| Some((name, grant?))).collect()
}

pub(super) async fn create(
    tables: &Tables,
    name: String,
    scopes: Scopes,
    lifetime: Option<Duration>,
) -> Result<Zeroizing<String>, ApiError> {
    let mut token = Zeroizing::new(TOKEN_PREFIX.to_owned());
    Alphanumeric.append_string(&mut rand::rng(), &mut token, LENGTH);
    let expires = lifetime.map(|lifetime| now().plus(lifetime));
    let grant = Grant { hash: access::hash(token.as_bytes()), scopes, created: now(), expires };
    let roster = &tables.roster;
    let runs_0_3 = |peer: &cluster_core::PeerId| roster.is_writer(peer) && roster.tables_of(peer) == Some(0);
    let write = |known: &Rows| {
        let impossible = |cause| Err(ApiError::Impossible { what: "create the token", cause });
        if known.has::<Tokens>(&name) {
            impossible(format!("there is one named {name:?}; revoke it, or choose another name"))
        } else if let Some(peer) = roster.members().into_iter().find(runs_0_3)
            && known.keys::<Tokens>().count() >= MAX_BESIDE_0_3
        {
            impossible(format!(
                "{} runs 0.3.0, which takes only {MAX_BESIDE_0_3} tokens; upgrade it",
                roster.name_of(&peer)
            ))
        } else {
            Ok(vec![Write::put::<Tokens>(&name, &grant)])
        }
    };
    tables.write(write).await.map(|()| token)
}

pub(super) async fn revoke(tables: &Tables, name: String) -> Result<(), ApiError> {
    let write = |known: &Rows| match known.has::<Tokens>(&name) {
        true => Ok(vec![Write::delete::<Tokens>(&name)]),
        false => Err(ApiError::NotFound(format!("there is no token named {name:?}"))),
    };
    tables.write(write).await
}
