//! Reads and writes the row of a name. Every change goes this way: store, sign, announce, and then let old versions go.

use cluster_core::{
    PeerId, PinOptions, ReplicationFactors,
    access::{self, Caller},
    claims::Owner,
    naming::{Name, Secret, index::List, read},
    policy::POLICY_KEY,
    ports::{
        BoxFuture,
        cluster_api::ApiError,
        name_api::{NameEdit, NameRef},
    },
    tables::{Names, Tenants, Write, stored},
};
use cluster_ipns::{IpnsName, IpnsRecord, key_file};
use cluster_runtime::now;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::{sync::MutexGuard, time::timeout};

use super::{NameService, impossible};
use crate::PeerQuery;

/// A name without versions uses no quota, but it takes lookups.
const MAX_OF_TENANT: u64 = 1000;

/// For so long, a publication waits for a change of its name on another peer.
const STORE_LIMIT: Duration = Duration::from_secs(2);

type Edit<'a> = &'a (dyn Fn(&mut Name) -> Result<(), ApiError> + Sync);
/// The name afterwards, and what the user should know.
type Changed<'a> = BoxFuture<'a, Result<(Name, Option<String>), ApiError>>;

fn turn_of(name: &Name) -> u8 {
    access::hash(name.label.as_str().as_bytes())[0]
}

pub(super) fn address(name: &Name) -> String {
    name.key.map_or_else(|| name.label.to_string(), |key| format!("/ipns/{}", IpnsName::Key(key)))
}

/// Refers to whichever name has the label of `name`, with any key.
pub(super) fn by_label(name: &Name) -> NameRef {
    NameRef { owner: name.owner.clone(), label: name.label.clone(), suffix: String::new() }
}

pub(super) fn no_such_name(label: impl std::fmt::Display) -> ApiError {
    ApiError::NotFound(format!("there is no name {label}: `cluster-ctl name ls` lists the names"))
}

impl NameService {
    /// Checks that this peer may change names, and fetches what the running peers have changed.
    pub(super) async fn catch_up(&self) -> Result<(), ApiError> {
        self.tables.prepare_for_claims().await?;
        if self.roster.is_departing() {
            return impossible("change the name", "this peer is leaving the cluster; ask another peer");
        }
        self.tables.prefetch_rows().await;
        Ok(())
    }

    pub(super) async fn find(&self, name: &NameRef) -> Result<Option<Name>, ApiError> {
        if self.is_removed(&name.owner) { Ok(None) } else { self.find_stored(name).await }
    }

    /// Like [`NameService::find`], also for a removed tenant whose keys are still kept.
    pub(super) async fn find_stored(&self, name: &NameRef) -> Result<Option<Name>, ApiError> {
        let NameRef { owner, label, suffix } = name.clone();
        let all = self.pinset.view(move |view| read::labelled(view, &owner, &label)).await?;
        Ok(all.into_iter().find(|name| address(name).ends_with(&suffix)))
    }

    pub(super) async fn existing(&self, name: &NameRef) -> Result<Name, ApiError> {
        self.find(name).await?.ok_or_else(|| no_such_name(&name.label))
    }

    /// Reads the row of a name again. It may have been removed.
    pub(super) async fn reread(&self, name: &Name) -> Result<Option<Name>, ApiError> {
        let key = name.row_key();
        self.pinset.view(move |view| stored::row::<Names>(view, &key)).await
    }

    /// Makes a name that is not stored yet. Without a `secret`, it is followed.
    pub(super) async fn draft(
        &self,
        NameRef { owner, label, suffix }: NameRef,
        secret: Option<Secret>,
    ) -> Result<Name, ApiError> {
        const WHAT: &str = "make the name";
        if !suffix.is_empty() {
            return Err(no_such_name(format!("{label}~{suffix}")));
        }
        if secret.is_some() && !self.topic_rpc.is_closed() {
            return impossible(
                WHAT,
                "whoever connects would get its key. Give the cluster a secret, or list its trusted_peers",
            );
        }
        if !owner.is_operator() {
            let most = self.roster.tenant(&owner)?.quota.max_pins.unwrap_or(u64::MAX).min(MAX_OF_TENANT);
            let of = owner.clone();
            let names =
                self.pinset.read(move |store| Ok(read::labels(&*store.snapshot()?, &of)?.len())).await?;
            if names as u64 >= most {
                return Err(ApiError::NotForTenant(format!(
                    "over the quota: the limit is {most} names, and there are {names}"
                )));
            }
        }
        let key =
            secret.map(|secret| key_file::signer(&secret).map(|key| (key.public().to_peer_id(), secret)));
        let mut name =
            Name::new(owner, label, key.transpose().or_else(|error| impossible(WHAT, error))?, now());
        if let Some(mut removed) = self.reread(&name).await? {
            // The row that a renaming has left still lists versions.
            if !removed.exists() {
                removed.remove(now());
            }
            let time = removed.next_time(now());
            name.life.since = time;
            name.settings.changed = time;
            name.problem.0 = time;
            name.merge(removed);
        }
        Ok(name)
    }

    /// Changes the settings in memory.
    pub(super) fn apply(&self, edit: &NameEdit, name: &mut Name) -> Result<(), ApiError> {
        let mut new = name.settings.clone();
        let NameEdit { keep, lifetime, ttl, mut pin, .. } = edit.clone();
        new.keep = keep.unwrap_or(new.keep);
        new.lifetime = lifetime.unwrap_or(new.lifetime);
        new.ttl = ttl.unwrap_or(new.ttl);
        let given_or = |given, kept| if given == 0 { kept } else { given };
        new.replication = (
            given_or(pin.replication.min, new.replication.0),
            given_or(pin.replication.max, new.replication.1),
        );
        self.claims.check_options(&name.owner, &pin)?;
        if !pin.name.is_empty() {
            new.pin_name.clone_from(&pin.name);
        }
        let names_policy = pin.policy_entry().is_some();
        pin.inherit_metadata(&PinOptions { metadata: new.metadata.clone(), ..PinOptions::default() });
        new.metadata.clone_from(&pin.metadata);
        if names_policy || pin.replication != ReplicationFactors::default() {
            if self.roster.policies().replication(pin.policy()).is_none() {
                pin.replication = ReplicationFactors { min: new.replication.0, max: new.replication.1 };
            }
            self.roster.apply_policy(&name.owner, &mut pin, None)?;
        }
        if new != name.settings {
            new.changed = name.next_time(now());
            name.settings = new;
            self.pin_options(name)?;
        }
        Ok(())
    }

    pub(super) async fn turn(&self, name: &Name) -> MutexGuard<'_, ()> {
        self.take_turn(turn_of(name)).await
    }

    async fn take_turn(&self, turn: u8) -> MutexGuard<'_, ()> {
        let turns = &self.state.turns;
        turns[usize::from(turn) % turns.len()].lock().await
    }

    /// Waits for the change that has this `turn`, if there is one.
    pub(crate) async fn until_stored(&self, turn: u8) {
        drop(self.take_turn(turn).await);
    }

    /// Fetches the changes of `name` that other writers have begun before they had this peer's last one.
    pub(super) async fn fetch_concurrent_changes(&self, name: &Name) {
        let roster = &self.roster;
        let query = &PeerQuery::NameStored(turn_of(name));
        let silent = roster.not_responding();
        let mut writers = roster.running();
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer) && roster.is_rust_peer(peer));
        writers.retain(|peer| !silent.contains(peer));
        // Without an answer, the renewal gives a version a new number if it needs one.
        let ask = |peer| async move {
            _ = timeout(STORE_LIMIT, query.ask::<()>(roster.local, &*roster.calls(peer))).await
        };
        join_all(writers.into_iter().map(ask)).await;
        self.tables.refresh_rows().await;
    }

    /// Applies `edit` to the newest copy of `name`, which may be a draft.
    pub(super) fn change<'a>(&'a self, name: &'a Name, edit: Edit<'a>) -> Changed<'a> {
        self.change_by(None, name, edit)
    }

    /// Like [`NameService::change`]. If it is made `by` a client, the audit log names the versions that it drops.
    pub(super) fn change_by<'a>(
        &'a self,
        by: Option<&'a Caller>,
        name: &'a Name,
        edit: Edit<'a>,
    ) -> Changed<'a> {
        Box::pin(async move {
            let turn = self.turn(name).await;
            let before = match self.reread(name).await? {
                Some(stored) if stored.exists() => Some(stored),
                Some(removed) if removed.life > name.life => return Err(no_such_name(&name.label)),
                // Another request may have made it meanwhile, with another key.
                _ => self.find(&by_label(name)).await?,
            };
            let mut name = before.as_ref().unwrap_or(name).clone();
            edit(&mut name)?;
            name.trim();
            if before.as_ref() == Some(&name) {
                return Ok((name, None));
            }
            let policy_of = |name: &Name| name.settings.metadata.get(POLICY_KEY).cloned();
            let has_new_policy = before.as_ref().is_some_and(|before| policy_of(before) != policy_of(&name));
            if has_new_policy {
                Box::pin(
                    self.claims.check_policy(&self.live_claims(&name).await?, &self.pin_options(&name)?),
                )
                .await?;
            }
            let has_moved = name.current() != before.as_ref().and_then(Name::current);
            let mut writes = if has_moved { self.sign(&name).await? } else { Vec::new() };
            writes.push(Write::put::<Names>(&name.row_key(), &name));
            let rows = self.tables.store(writes).await?;
            drop(turn);
            self.tables.spread(&rows).await;
            let note = match name.key.filter(|_| has_moved && name.exists()) {
                Some(key) => self.records.announce(key).await,
                None => None,
            };
            for claim in &before.as_ref().map(Name::claims).unwrap_or_default() - &name.claims() {
                self.release_by(by, &name.owner, claim).await;
            }
            // The name's other settings are only for new versions.
            if has_new_policy {
                Box::pin(self.claims.set_policy(self.live_claims(&name).await?, &self.pin_options(&name)?))
                    .await?;
            }
            // The request may have begun before `tenant rm` looked for names.
            if before.is_none() && !name.owner.is_operator() {
                self.roster.tenant(&name.owner)?;
            }
            Ok((name, note))
        })
    }

    /// Returns the writes that give the gateways a new record of the current version. Without a version they delete
    /// the record, unless another owner publishes or follows the key.
    pub(super) async fn sign(&self, name: &Name) -> Result<Vec<Write>, ApiError> {
        let Some(key) = name.key else { return Ok(Vec::new()) };
        let Some((secret, version)) = name.life.secret.as_ref().zip(name.current()) else {
            let users = self.names_with(key).await?;
            let is_needed = users
                .iter()
                .any(|it| it.owner != name.owner && !self.is_removed(&it.owner) && !it.claims().is_empty());
            return if is_needed { Ok(Vec::new()) } else { self.records.deletion(key).await };
        };
        let until = now().plus(name.settings.lifetime);
        let ttl = name.settings.ttl.min(name.settings.lifetime);
        match key_file::signer(secret)
            .ok()
            .and_then(|key| IpnsRecord::issue(&*key, &version.cid, version.sequence, until, ttl))
        {
            Some(record) => self.records.writes(&record, until, |_| Vec::new()).await,
            None => impossible("sign the record", "the stored key is damaged"),
        }
    }

    /// Reads the names of all owners that publish or follow `key`.
    pub(super) async fn names_with(&self, key: PeerId) -> Result<Vec<Name>, ApiError> {
        self.pinset
            .view(move |view| {
                Ok([
                    read::names_with(view, List::Publishing, &key)?,
                    read::names_with(view, List::Following, &key)?,
                ]
                .concat())
            })
            .await
    }

    pub(super) fn is_removed(&self, owner: &Owner) -> bool {
        self.roster.rows().get::<Tenants>(owner).is_some_and(|tenant| tenant.removed.is_some())
    }

    /// Lets the operator delete a record that a gateway was sent, to make room for others. The label is its key.
    pub(super) async fn remove_unowned_record(&self, meant: NameRef) -> Result<(), ApiError> {
        let writes = match IpnsName::key(meant.label.as_str()).filter(|_| meant.owner.is_operator()) {
            Some(key) if self.names_with(key).await?.is_empty() => self.records.deletion(key).await?,
            _ => Vec::new(),
        };
        if writes.is_empty() { Err(no_such_name(meant.label)) } else { self.records.store(writes).await }
    }

    pub(super) async fn remove_domains_of(&self, name: &Name) -> Result<(), ApiError> {
        if let Some(key) = name.key {
            let mut others = self.names_with(key).await?;
            others.retain(|other| other.row_key() != name.row_key() && !self.is_removed(&other.owner));
            // A domain of 0.4.0 names no owner, so it goes with the last name that it may belong to.
            self.remove_domains(&|_, to| to.is_of(name) && !others.iter().any(|other| to.is_of(other)))
                .await?;
        }
        Ok(())
    }

    pub(super) async fn remove_name(&self, by: Option<&Caller>, name: &Name) -> Result<(), ApiError> {
        self.remove_domains_of(name).await?;
        let remove = |name: &mut Name| {
            name.remove(now());
            Ok(())
        };
        self.change_by(by, name, &remove).await.map(drop)
    }
}
