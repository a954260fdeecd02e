//! Makes, finds and revokes tokens. Their hashes are in a table (reference/access.md#tokens).

use super::{
    remote_tokens::RemoteTokens,
    token_uses::{self, Times, TokenUses},
};
use crate::{PeerQuery, SyncStatus, Tables};
use cluster_core::{
    PeerId, UnixMillis,
    access::{self, Caller, Grant, Rights, TOKEN_PREFIX},
    claims::Owner,
    ports::{
        BoxFuture, TokenApi,
        cluster_api::{Answer, ApiError},
        token_api::{KnownToken, TokenName},
    },
    tables::{Rows, Tenants, Tokens, Write},
};
use cluster_runtime::now;
use futures_util::future::join_all;
use rand::distr::{Alphanumeric, SampleString};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use zeroize::Zeroizing;

/// Letters and digits after the prefix: 238 bits.
const LENGTH: usize = 40;

/// All tokens are in the memory of every peer, and a tenant can make its own.
const MAX_OF_TENANT: usize = 100;

/// How long a list of tokens waits for a peer to say when it last took them.
const USES_LIMIT: Duration = Duration::from_secs(2);

pub(crate) struct TokenService {
    tables: Arc<Tables>,
    sync_status: Arc<SyncStatus>,
    pub(super) uses: Arc<TokenUses>,
    remote: Arc<RemoteTokens>,
}

impl TokenService {
    /// `folder` keeps when each token was last used.
    pub(crate) fn new(
        tables: Arc<Tables>,
        sync_status: Arc<SyncStatus>,
        config: &crate::OperatorConfig,
    ) -> Self {
        Self {
            uses: TokenUses::open(&config.audit_folder),
            remote: RemoteTokens::new(tables.roster.clone(), config.is_volunteer),
            tables,
            sync_status,
        }
    }

    pub(super) fn find(&self, hash: &[u8; 32]) -> Option<(String, Grant)> {
        let Self { tables, uses, .. } = self;
        // The time that the search takes tells of the hash, which is of no use.
        let (key, grant, _) = tables
            .roster
            .token(hash)
            .filter(|(_, grant, author)| tables.hears_of_deletions(author) && is_valid(grant))?;
        uses.note(&grant, &tables.roster.rows());
        Some((key, grant))
    }
}

/// Returns the key of a token's row. No name has a slash.
fn row_key(TokenName { tenant, name }: &TokenName) -> String {
    tenant.as_ref().map_or_else(|| name.clone(), |tenant| format!("{}/{name}", tenant.as_str()))
}

fn name_in(key: &str) -> &str {
    key.rsplit('/').next().unwrap_or(key)
}

fn is_valid(grant: &Grant) -> bool {
    grant.expires.is_none_or(|end| now() < end)
}

fn caller_of((key, grant): (String, Grant)) -> Option<Caller> {
    is_valid(&grant).then(|| Caller {
        name: Some(name_in(&key).into()),
        is_token: true,
        scopes: grant.scopes,
        tenant: grant.tenant,
        acts_for: None,
        publishes: grant.publishes,
    })
}

impl TokenApi for TokenService {
    fn caller_of(&self, token: &str) -> Option<Caller> {
        let hash = access::hash(token.as_bytes());
        caller_of(self.find(&hash).or_else(|| self.remote.get(hash))?)
    }

    fn look_up(&self, token: &str) -> Option<BoxFuture<'static, ()>> {
        self.remote.refresh(access::hash(token.as_bytes()))
    }

    fn create(
        &self,
        name: TokenName,
        Rights { scopes, publishes }: Rights,
        lifetime: Option<Duration>,
    ) -> Answer<'_, Zeroizing<String>> {
        Box::pin(async move {
            let mut token = Zeroizing::new(TOKEN_PREFIX.to_owned());
            Alphanumeric.append_string(&mut rand::rng(), &mut token, LENGTH);
            let expires = lifetime.map(|lifetime| now().plus(lifetime));
            let key = row_key(&name);
            let TokenName { tenant, name } = name;
            let grant = Grant {
                hash: access::hash(token.as_bytes()),
                scopes,
                created: now(),
                expires,
                tenant,
                publishes,
            };
            let write = |known: &Rows| {
                let impossible = |cause| Err(ApiError::Impossible { what: "create the token", cause });
                if let Some(tenant) = &grant.tenant {
                    if known.get::<Tenants>(tenant).is_none_or(|tenant| tenant.removed.is_some()) {
                        return Err(ApiError::NotFound(format!("there is no tenant named {tenant}")));
                    }
                    if known.list::<Tokens>().filter(|(_, other)| other.tenant == grant.tenant).count()
                        >= MAX_OF_TENANT
                    {
                        return impossible(format!("a tenant can have {MAX_OF_TENANT} tokens; revoke one"));
                    }
                }
                if known.has::<Tokens>(&key) {
                    impossible(format!("there is one named {name:?}; revoke it, or choose another name"))
                } else {
                    Ok(vec![Write::put::<Tokens>(&key, &grant)])
                }
            };
            self.tables.write(write).await.map(|()| token)
        })
    }

    fn list(&self, tenant: Option<Owner>) -> BoxFuture<'_, Vec<KnownToken>> {
        Box::pin(async move {
            let roster = &self.tables.roster;
            let rows = self.tables.roster.rows();
            let ask = async |peer| {
                timeout(USES_LIMIT, PeerQuery::TokenUses.ask::<Times>(roster.local, &*roster.calls(peer)))
                    .await
            };
            let takers = roster
                .running()
                .into_iter()
                .filter(|peer| roster.is_rust_peer(peer) && roster.is_writer(peer));
            let answers = Vec::from_iter(
                join_all(Vec::from_iter(takers.map(ask))).await.into_iter().flatten().flatten(),
            );

            let honoured =
                rows.versions::<Tokens>().filter(|(.., author)| self.tables.hears_of_deletions(author));
            let known = honoured.filter_map(|(key, grant, _)| {
                let grant = grant.filter(|grant| tenant.is_none() || grant.tenant == tenant)?;
                let last_used = answers.iter().filter_map(|times| times.get(&token_uses::key(&grant))).max();
                Some(KnownToken {
                    name: name_in(&key).to_owned(),
                    grant,
                    last_used: last_used.copied().map(UnixMillis),
                })
            });
            known.collect()
        })
    }

    fn revoke(&self, name: TokenName) -> Answer<'_, Vec<PeerId>> {
        Box::pin(async move {
            let write = |known: &Rows| match known.has::<Tokens>(&row_key(&name)) {
                true => Ok(vec![Write::delete::<Tokens>(&row_key(&name))]),
                false => Err(ApiError::NotFound(format!("there is no token named {:?}", name.name))),
            };
            let confirmed = self.tables.write_confirmed(write).await?;
            let writers = self.sync_status.writers().await.into_keys();
            Ok(writers
                .filter(|peer| !confirmed.contains(peer) && !self.tables.roster.is_foreign(peer))
                .collect())
        })
    }
}
