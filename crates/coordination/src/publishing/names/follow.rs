//! Versions that come from elsewhere: those of a followed name, and those that another holder of a key has signed.

use cluster_core::{
    Cid, PeerId,
    access::Caller,
    naming::{Ahead, Found, Name, Version, read},
    ports::{
        cluster_api::ApiError,
        datastore::{Snapshot, StoreError},
        ipfs_connector::IpfsError,
        name_api::{NameEdit, NameRef, NameReport},
    },
};
use cluster_ipns::{ClusterNames, IpnsName, IpnsRecord, NameError, Resolved};
use cluster_runtime::{now, random};
use cluster_unixfs::cid_format;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{LOOKUP_LIMIT, NameService, PATIENCE, impossible, reports::stored_record};
use crate::ownership::claims::Copies;

fn records_of(name: &Name) -> Vec<IpnsRecord> {
    let records = name.found.iter().flat_map(|found| &found.records);
    records.filter_map(|(key, bytes)| IpnsRecord::stored(*key, bytes)).collect()
}

/// Returns whether the cluster was sent a newer record. Visitors get that version only once it is fetched, so its lookup cannot wait.
pub(super) fn is_superseded(view: &dyn Snapshot, name: &Name) -> Result<bool, StoreError> {
    let both = records_of(name).into_iter().next().zip(stored_record(view, name)?);
    Ok(both.is_some_and(|(known, sent)| sent.is_newer_than(&known) && sent.value() != known.value()))
}

fn sequences(records: &[IpnsRecord]) -> Vec<(PeerId, u64)> {
    records.iter().map(|record| (record.name(), record.sequence())).collect()
}

/// Where a followed name leads.
struct Target {
    cid: Cid,
    /// That of its own record; 0 for a domain.
    sequence: u64,
    records: Vec<IpnsRecord>,
}

impl NameService {
    pub(super) async fn begin_to_follow(
        &self,
        meant: NameRef,
        edit: NameEdit,
        by: Caller,
    ) -> Result<NameReport, ApiError> {
        self.catch_up().await?;
        let mut name = match self.find(&meant).await? {
            Some(name) => name,
            None => self.draft(meant, None).await?,
        };
        let options = self.pin_options(&name).ok();
        self.apply(&edit, &mut name)?;
        let target = self.look_up(&name).await?;
        // Asking again retries a version that has failed, and gives the pin the new options.
        let is_fine = self.pin_options(&name).ok() == options
            && name.fetching().is_none()
            && name.current().is_some_and(|it| !name.versions[it]);
        if edit.keep.is_some() && !name.versions.is_empty() {
            let keep = NameEdit { keep: edit.keep, ..NameEdit::default() };
            self.change_by(Some(&by), &name, &|name| self.apply(&keep, name)).await?;
        }
        let name = match is_fine {
            true => {
                self.take_target(self.change(&name, &|name| self.apply(&edit, name)).await?.0, target).await?
            }
            false => self.begin_to_fetch(&name, target, &edit).await?,
        };
        self.report(name, None).await
    }

    /// Looks a followed name up if that is due, and makes a version current that has got its copies.
    pub(super) async fn advance_followed(&self, mut is_due: bool, mut name: Name) -> Result<(), ApiError> {
        if name.fetching().is_some() {
            name = self.take_if_complete(name).await?;
            // A record may have come before this peer knew of the name.
            let taken = name.clone();
            is_due |= name.fetching().is_none()
                && self.pinset.view(move |view| is_superseded(view, &taken)).await?;
        }
        if is_due
            && let Err(error) =
                async { self.take_target(name.clone(), self.look_up(&name).await?).await }.await
        {
            self.note_problem(name, error.to_string()).await?;
        }
        Ok(())
    }

    async fn look_up(&self, name: &Name) -> Result<Target, ApiError> {
        let unresolved = |cause: String| IpfsError::Unresolved { cause };
        let path = name.label.as_str().trim_start_matches("/ipns/");
        let (first, below) = path.split_once('/').unwrap_or((path, ""));
        let first = first.parse::<IpnsName>().map_err(|error| unresolved(error.to_string()))?;
        let passed = &Mutex::new(Vec::new());
        let find = |key| async move {
            let record = self.records.find(key, LOOKUP_LIMIT).await.ok_or(NameError::NoRecord(key))?;
            passed.lock().push(record.clone());
            Ok(record)
        };
        let resolved =
            self.records.resolver.resolve_with(&first, below.as_bytes(), &|key| Box::pin(find(key))).await;
        let Resolved { root, path, .. } = resolved.map_err(|error| unresolved(error.to_string()))?;
        let records = std::mem::take(&mut *passed.lock());
        let is_outdated =
            |old: &IpnsRecord| records.iter().any(|new| new.name() == old.name() && old.is_newer_than(new));
        if records_of(name).iter().any(is_outdated) {
            return impossible(
                "follow the name",
                "only an older record was found than the cluster has had before",
            );
        }
        let cid = match cid_format::shorten(&root).filter(|_| path.is_empty()) {
            Some(cid) => cid,
            None => self.ipfs.resolve(format!("/ipfs/{root}/{}", String::from_utf8_lossy(&path))).await?,
        };
        let sequence =
            records.first().filter(|_| matches!(first, IpnsName::Key(_))).map_or(0, IpnsRecord::sequence);
        Ok(Target { cid, sequence, records })
    }

    async fn take_target(&self, name: Name, target: Target) -> Result<Name, ApiError> {
        // The kept version is served only while its key has a valid record, however long a quota refuses the next.
        for record in &target.records {
            if self.records.served(record.name()).await.is_some() {
                self.records.keep_alive(record).await?;
            }
        }
        let is_known = name.fetching().or(name.current()).is_some_and(|newest| newest.cid == target.cid);
        if !is_known || sequences(&records_of(&name)) != sequences(&target.records) {
            return self.begin_to_fetch(&name, target, &NameEdit::default()).await;
        }
        if let Some(version) = name.fetching() {
            // The quota that has refused it may have been raised.
            let claim = self.claims.get(&name.owner, (version.cid, version.claim)).await?;
            return match claim.is_some_and(|claim| claim.may_be_retried()) {
                true => self.begin_to_fetch(&name, target, &NameEdit::default()).await,
                false => Ok(name),
            };
        }
        self.keep_records(&name, &target.records).await?;
        self.note_problem(name, String::new()).await
    }

    /// Notes a record of a published name that the cluster does not know, and fetches its content. It may come from another
    /// holder of the key, from a peer that is cut off, or from before a backup was restored.
    pub(super) async fn take_over(&self, name: Name, record: &IpnsRecord) -> Result<Name, ApiError> {
        let sequence = record.sequence();
        if name.current().is_some_and(|current| current.sequence >= sequence) || name.sequence() > sequence {
            return Ok(name);
        }
        let note = |name: &mut Name| {
            name.ahead = name.ahead.max(Ahead { sequence, until: record.valid_until() });
            Ok(())
        };
        let (name, _) = self.change(&name, &note).await?;
        let Some(cid) = record.cid().filter(|_| name.fetching().is_none_or(|it| it.sequence < sequence))
        else {
            return Ok(name);
        };
        match self
            .begin_to_fetch(&name, Target { cid, sequence, records: Vec::new() }, &NameEdit::default())
            .await
        {
            Err(error) => self.note_problem(name, error.to_string()).await,
            fetching => fetching,
        }
    }

    async fn begin_to_fetch(
        &self,
        name: &Name,
        Target { cid, sequence, records }: Target,
        edit: &NameEdit,
    ) -> Result<Name, ApiError> {
        let claim = random().max(1);
        self.claim(name, (cid, claim), Vec::new()).await?;
        let note = |name: &mut Name| {
            self.apply(edit, name)?;
            let time = name.next_time(now());
            let version = Version { sequence, time, cid, claim, restores: None, by: String::new() };
            let records = records.iter().map(|record| (record.name(), record.bytes().to_vec())).collect();
            name.found = name.found.take().max(Some(Found { version, records }));
            name.problem = (time, String::new());
            Ok(())
        };
        Ok(self.change(name, &note).await?.0)
    }

    /// Makes the found version current if it has its copies.
    pub(super) async fn take_if_complete(&self, name: Name) -> Result<Name, ApiError> {
        let Some(version) = name.fetching().cloned() else { return Ok(name) };
        let is_stuck_for_long = || {
            self.state.first_stuck.lock().entry(version.claim).or_insert_with(Instant::now).elapsed()
                >= PATIENCE
        };
        match self.claims.copies(&name.owner, (version.cid, version.claim)).await? {
            Copies::Enough { .. } => {}
            // A holder may be restarting, or slow to confirm its copy, and a noted problem fails `pin add --follow --wait`.
            Copies::Stuck(cause) if !is_stuck_for_long() => {
                tracing::debug!(target: "cluster", cause, "waiting for the holders of a followed version");
                return Ok(name);
            }
            // The first cause stays, or each attempt would write the row.
            Copies::Stuck(cause) | Copies::Refused(cause) if name.problem.1.is_empty() => {
                return self.note_problem(name, format!("cannot pin {}: {cause}", version.cid)).await;
            }
            _ => return Ok(name),
        }
        // The gateways must lead to the new version before the old one goes.
        self.keep_records(&name, &records_of(&name)).await?;
        let take = |name: &mut Name| {
            if name.fetching() == Some(&version) {
                name.versions.insert(version.clone(), false);
                name.problem = (name.next_time(now()), String::new());
            }
            Ok(())
        };
        Ok(self.change(&name, &take).await?.0)
    }

    async fn keep_records(&self, name: &Name, records: &[IpnsRecord]) -> Result<(), ApiError> {
        for record in records {
            // `name rm` may have deleted a later record while this one's content was fetched.
            let key = record.name();
            let sequence = record.sequence();
            if self.records.stored(key).await?.is_none()
                && self.pinset.view(move |view| read::had_later_record(view, &key, sequence)).await?
            {
                continue;
            }
            match name.is_followed_whole() {
                true => self.records.serve(record).await?,
                false => self.records.keep_alive(record).await?,
            }
        }
        Ok(())
    }

    async fn note_problem(&self, name: Name, cause: String) -> Result<Name, ApiError> {
        if name.problem.1 == cause {
            return Ok(name);
        }
        let note = |name: &mut Name| {
            name.problem = (name.next_time(now()), cause.clone());
            Ok(())
        };
        Ok(self.change(&name, &note).await?.0)
    }
}
