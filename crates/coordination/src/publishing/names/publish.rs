//! Publishes a version, and imports a key.

use crate::pins::block_reader::not_read;
use cluster_core::ports::{AddApi, content::DagScope};
use cluster_fetch::ReadAhead;
use std::time::Duration;

use cluster_core::{
    Cid, PeerId, PinDepth, PinKey, PinOptions,
    access::Caller,
    claims::ClaimId,
    claims::Owner,
    naming::{Ahead, Name, Secret, Version},
    policy::POLICY_KEY,
    ports::{
        BoxStream,
        add_api::{AddReport, AddRequest},
        cluster_api::ApiError,
        content::LongCid,
        name_api::{NameEdit, NameRef, NameReport, NewContent},
    },
    shards,
};
use cluster_ipns::key_file;
use cluster_runtime::{Spawned, now, random, spawn};
use cluster_unixfs::{Walk, cid_format};
use futures_util::{
    StreamExt, TryStreamExt,
    future::{OptionFuture, try_join, try_join3},
    stream,
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{LOOKUP_LIMIT, NameService, PATIENCE, impossible};
use crate::{
    ownership::claims::Copies,
    publishing::names::update::{address, by_label, no_such_name},
};

/// How long the network is asked about a key that this process has published before.
const SHORT_LOOKUP: Duration = Duration::from_secs(2);

/// Publications that get their copies sooner count as simultaneous.
const OVERTAKEN_AFTER: Duration = Duration::from_secs(5);

/// For this long, a publication relies on the rows that it has fetched. Running peers also send theirs unasked.
const ROWS_TTL: Duration = Duration::from_secs(1);

/// A version that is not signed yet.
struct Candidate {
    name: Name,
    is_new: bool,
    claim: ClaimId,
    /// The peers that have got its blocks.
    holders: Vec<PeerId>,
    restores: Option<u64>,
    /// When the rows were fetched after its upload.
    prefetched: Option<Spawned<Option<Instant>>>,
}

/// The receiver wakes when the last piece of an upload has arrived.
fn watch_end(content: NewContent) -> (NewContent, oneshot::Receiver<()>) {
    let (end, arrived) = oneshot::channel();
    let NewContent::Upload(request, pieces) = content else { return (content, arrived) };
    let last = stream::once(async move { end.send(()) }).filter_map(|_| std::future::ready(None));
    (NewContent::Upload(request, pieces.chain(last).boxed()), arrived)
}

pub(super) fn next_sequence(name: &Name) -> Result<u64, ApiError> {
    // Kubo cannot read a higher one.
    match name.sequence().max(name.reserved).checked_add(1).filter(|next| i64::try_from(*next).is_ok()) {
        Some(next) => Ok(next),
        None => impossible("publish", "the key has signed the highest sequence number that there is"),
    }
}

impl NameService {
    pub(super) async fn publish_version(
        &self,
        meant: NameRef,
        content: NewContent,
        mut edit: NameEdit,
        by: Caller,
    ) -> Result<NameReport, ApiError> {
        if !self.sync_status.knows_policies() {
            let metadata = self.find(&meant).await?.map(|name| name.settings.metadata).unwrap_or_default();
            let mut options = edit.pin.clone();
            options.inherit_metadata(&PinOptions { metadata, ..PinOptions::default() });
            self.sync_status.until_policies_are_known(&options).await?;
        }
        if let NewContent::Cid(cid) = &content {
            Box::pin(self.adopt_policy(&meant, cid, &mut edit)).await?;
        }
        let must_exist = matches!(content, NewContent::Earlier(_));
        let edited = || async {
            let (is_new, mut name) = match self.find(&meant).await? {
                Some(name) => (false, name),
                None if must_exist => return Err(no_such_name(&meant.label)),
                None => (true, self.draft(meant.clone(), Some(key_file::generate())).await?),
            };
            self.apply(&edit, &mut name).map(|()| (is_new, name))
        };
        // An upload need not wait for distant peers: outdated rows only send it to other holders.
        let is_upload = matches!(content, NewContent::Upload(..));
        let (content, arrived) = watch_end(content);
        if !is_upload {
            self.catch_up().await?;
        }
        let caught_up = async {
            let mut prefetched = None;
            if is_upload {
                self.catch_up().await?;
                let tables = self.tables.clone();
                // While distant holders get the last blocks.
                prefetched = Some(spawn(async move {
                    arrived.await.ok()?;
                    tables.refresh_rows().await;
                    Some(Instant::now())
                }));
            }
            edited().await.map(|edited| (edited, prefetched))
        };
        let located = async { self.locate(&edited().await?.1, content, &by).await };
        let (((is_new, name), prefetched), (cid, holders, restores)) =
            Box::pin(try_join(caught_up, located)).await?;
        self.roster.takedowns.check(&cid)?;
        let candidate =
            Candidate { name, is_new, claim: (cid, random().max(1)), holders, restores, prefetched };
        // In a task of its own, so that a client that goes away leaves no step half done.
        let this = self.clone();
        let published = spawn(async move { Box::pin(this.make_current(candidate, edit, by)).await });
        published.await.map_err(|_| ApiError::Stopping)?
    }

    /// Gives a name without a policy that of the operator's pin of `cid`, which is often removed once the name keeps the content.
    async fn adopt_policy(&self, meant: &NameRef, cid: &Cid, edit: &mut NameEdit) -> Result<(), ApiError> {
        if !meant.owner.is_operator()
            || edit.pin.policy_entry().is_some()
            || !self.roster.policies().any_restricts_beside("")
        {
            return Ok(());
        }
        if self.find(meant).await?.is_some_and(|name| name.settings.metadata.contains_key(POLICY_KEY)) {
            return Ok(());
        }
        let key = PinKey::from_cid(cid);
        let whole = self.claims.options_with_policy(&Owner::Operator, key.clone()).await?;
        let sharded = self.pinset.view(move |view| shards::read::of_operator(view, &key)).await?;
        if let Some(own) = whole
            .or(sharded.map(|record| record.options))
            .filter(|own| self.roster.policies().restrict(own.policy()))
        {
            edit.pin.set_policy(own.policy());
            edit.pin.replication = edit.pin.replication.or(own.replication);
        }
        Ok(())
    }

    /// Returns the CID of `content`, the peers that it was sent to, and the version that it restores.
    async fn locate(
        &self,
        name: &Name,
        content: NewContent,
        by: &Caller,
    ) -> Result<(Cid, Vec<PeerId>, Option<u64>), ApiError> {
        match content {
            NewContent::Cid(cid) => Ok((cid, Vec::new(), None)),
            NewContent::Earlier(number) => match name.earlier(number) {
                Some(version) => Ok((version.cid, Vec::new(), version.restores.or(Some(version.sequence)))),
                None => {
                    let which =
                        number.map_or("earlier version".to_owned(), |number| format!("version {number}"));
                    Err(ApiError::NotFound(format!(
                        "{} has no {which}: `cluster-ctl name history` lists those that are kept",
                        name.label
                    )))
                }
            },
            NewContent::Upload(request, pieces) => {
                let by = Caller {
                    tenant: Some(name.owner.clone()).filter(|owner| !owner.is_operator()),
                    ..by.clone()
                };
                let pin = self.pin_options(name)?;
                let beside = name.current().map(|current| current.cid);
                let request = AddRequest { pin, no_pin: true, is_version: true, beside, by, ..*request };
                match self
                    .adding
                    .add(request, pieces)?
                    .try_fold(None, |_, report| async { Ok(Some(report)) })
                    .await?
                {
                    Some(AddReport::Added(root)) if let Ok(cid) = root.cid.parse() => {
                        Ok((cid, root.allocations, None))
                    }
                    _ => Err(ApiError::BadImport("the upload has nothing that can be pinned".to_owned())),
                }
            }
        }
    }

    async fn make_current(
        &self,
        candidate: Candidate,
        edit: NameEdit,
        by: Caller,
    ) -> Result<NameReport, ApiError> {
        let Candidate { name, is_new, claim: claim @ (cid, request), holders, restores, prefetched } =
            candidate;
        let pin = self.claim(&name, claim, holders.clone()).await?;
        // If this fails, waiting for the copies tells why.
        _ = self.claims.ensure_holders(cid, pin.options.replication.needed(), &holders).await;
        let on_the_network = async {
            let Some(key) = name.key.filter(|_| !is_new) else { return Ok(None) };
            let limit = if self.state.published.lock().contains(&key) { SHORT_LOOKUP } else { LOOKUP_LIMIT };
            Ok(self.records.find(key, limit).await)
        };
        // Another peer may have published meanwhile.
        let prefetched = async {
            if let Some(Ok(Some(at))) = OptionFuture::from(prefetched).await
                && at.elapsed() < ROWS_TTL / 2
            {
                return Ok(at);
            }
            self.tables.refresh_rows().await;
            Ok(Instant::now())
        };
        let copied = async {
            if pin.depth == PinDepth::DIRECT {
                Box::pin(self.adding.sharding.await_root(&cid, pin.options.replication)).await?;
            }
            if self.claims.is_held_by(&holders, &name.owner, claim).await? {
                return Ok(());
            }
            self.wait_for_copies(&name, claim).await
        };
        let ready = Box::pin(try_join3(copied, on_the_network, prefetched)).await;
        if ready.is_err() {
            self.release(&name.owner, claim).await;
        }
        let ((), mut newest, prefetched) = ready?;
        if prefetched.elapsed() >= ROWS_TTL {
            self.tables.refresh_rows().await;
        }
        // A name that seemed new may have arrived since, in outdated rows. The version then goes to that name's key.
        if is_new && let Some(key) = self.find(&by_label(&name)).await?.and_then(|arrived| arrived.key) {
            newest = self.records.find(key, LOOKUP_LIMIT).await;
        }
        let kept_as = async { self.claims.get(&name.owner, (cid, name.current()?.claim)).await.ok()? }.await;
        let is_kept_alike = kept_as.is_some_and(|claim| claim.is_live() && claim.pin.options == pin.options);
        let add = |name: &mut Name| {
            let settings = name.settings.clone();
            self.apply(&edit, name)?;
            if let Some(newest) = newest.as_ref().filter(|newest| newest.sequence() > name.sequence()) {
                name.ahead = Ahead { sequence: newest.sequence(), until: newest.valid_until() };
            }
            if let Some(wanted) = edit.sequence {
                if wanted <= name.sequence() {
                    return impossible("publish", format!("the key has signed number {}", name.sequence()));
                }
                name.ahead.sequence = wanted - 1;
            }
            let is_current = edit.sequence.is_none()
                && name.current().is_some_and(|current| current.cid == cid && !name.versions[current]);
            let is_served = newest.as_ref().is_some_and(|newest| newest.cid() == Some(cid));
            if !is_current || !is_kept_alike || !is_served || name.is_overtaken() || name.settings != settings
            {
                let by = by.name.as_deref().unwrap_or_default().to_owned();
                let sequence = edit.sequence.unwrap_or(next_sequence(name)?);
                let time = name.next_time(now());
                name.versions.insert(Version { sequence, time, cid, claim: request, restores, by }, false);
                name.problem = (time, String::new());
            }
            Ok(())
        };
        let (mut name, mut note) = self.change_by(Some(&by), &name, &add).await?;
        self.state.published.lock().extend(name.key);
        if name.claims().contains(&claim) {
            self.pin_service.audit.record_pin(
                &by,
                if restores.is_some() { "rollback" } else { "publish" },
                &pin,
            );
            // One of them may have taken the same number.
            Box::pin(self.fetch_concurrent_changes(&name)).await;
        } else {
            self.release(&name.owner, claim).await;
            note = Some("nothing has changed, so there is no new version".to_owned());
        }
        let stored = self.reread(&name).await?;
        // If this fails, the renewal does it.
        let renumbered = match stored.as_ref().filter(|stored| stored.repeats_a_number()) {
            Some(contested) => self.renumber_if_contested(contested, None).await.ok(),
            None => None,
        };
        // The other peer may have renumbered this version too, and a third version may be current by now.
        if let Some(latest) = renumbered.as_ref().or(stored.as_ref()) {
            name.take_number_of(claim, latest);
        }
        let newest = stored.and_then(|now| Some(now.current()?.cid)).filter(|newest| *newest != cid);
        let replaced =
            newest.map(|newest| format!("another publication has replaced it already, with {newest}"));
        let silent =
            Vec::from_iter(self.roster.not_responding().iter().map(|peer| self.roster.name_of(peer)));
        let silent = (!silent.is_empty()).then(|| format!("no response from {}", silent.join(", ")));
        self.report(
            name,
            replaced.or(note).into_iter().chain(silent).reduce(|note, more| format!("{note}; {more}")),
        )
        .await
    }

    async fn is_replaced(&self, name: &Name) -> Result<bool, ApiError> {
        let suffix = name.current().map(|_| address(name)).unwrap_or_default();
        let now =
            self.find(&NameRef { owner: name.owner.clone(), label: name.label.clone(), suffix }).await?;
        let [before, after] =
            [name.current(), now.as_ref().and_then(Name::current)].map(|it| it.map(|it| it.claim));
        // A version from elsewhere that has just got its copies is older than this one.
        Ok(after != before
            && (after.is_none() || after != now.and_then(|now| Some(now.found?.version.claim))))
    }

    async fn wait_for_copies(&self, name: &Name, claim: ClaimId) -> Result<(), ApiError> {
        let began = Instant::now();
        let mut claimed = Instant::now();
        let mut stuck = Duration::ZERO;
        let mut enough = None;
        loop {
            let asked = Instant::now();
            sleep((began.elapsed() / 4).clamp(Duration::from_millis(10), Duration::from_secs(1))).await;
            // Whoever has begun it may have given up, and must not find a later version undone.
            if began.elapsed() >= OVERTAKEN_AFTER && self.is_replaced(name).await? {
                return impossible(
                    "publish the version",
                    "the name was changed while this version waited for its copies",
                );
            }
            match self.claims.copies(&name.owner, claim).await? {
                Copies::Enough { more_are_coming, .. } => {
                    if !more_are_coming || enough.get_or_insert(asked).elapsed() >= PATIENCE {
                        return Ok(());
                    }
                }
                Copies::Coming => {}
                Copies::Stuck(cause) if stuck >= PATIENCE => return impossible("publish the version", cause),
                Copies::Stuck(_) => stuck += asked.elapsed(),
                Copies::Refused(cause) => {
                    return Err(ApiError::NotForTenant(format!(
                        "{cause}. Kept versions count in full; `name edit --keep` drops some"
                    )));
                }
            }
            if claimed.elapsed() >= self.stray_age() / 2
                && self.claims.get(&name.owner, claim).await?.is_some()
            {
                claimed = Instant::now();
                self.claim(name, claim, Vec::new()).await?;
            }
        }
    }

    /// Lists the blocks of the current version, if that is safe to build on.
    pub(super) async fn blocks_of(
        &self,
        meant: NameRef,
    ) -> Result<BoxStream<'static, Result<LongCid, ApiError>>, ApiError> {
        let name = self.existing(&meant).await?;
        let root = match name.current() {
            Some(it)
                if matches!(
                    self.claims.copies(&name.owner, (it.cid, it.claim)).await?,
                    Copies::Enough { .. }
                ) =>
            {
                it.cid
            }
            _ => return Ok(stream::empty().boxed()),
        };
        let next = |(mut blocks, mut walk): (ReadAhead, Walk)| async move {
            let Some(cid) = walk.next() else { return Ok(None) };
            // If links cannot be read, their blocks are only sent again.
            if walk.needs_bytes_of(&cid) && !walk.follow_inlined(&cid).unwrap_or(true) {
                _ = walk.follow(&cid, &blocks.get(cid).await.map_err(not_read(cid))?);
            }
            Ok(Some((cid, (blocks, walk))))
        };
        let root = cid_format::lengthen(&root);
        let blocks = self.content.session(Some(root)).uncached().read_ahead(&root, DagScope::Parents);
        let blocks = stream::try_unfold((blocks, Walk::new(root, true)), next).boxed();
        Ok(self.adding.offers.only_intact(&self.roster, blocks))
    }

    pub(super) async fn import_key(
        &self,
        meant: NameRef,
        secret: Secret,
        sequence: u64,
    ) -> Result<NameReport, ApiError> {
        const WHAT: &str = "import the key";
        self.catch_up().await?;
        let draft = self.draft(meant, Some(secret)).await?;
        let Some(key) = draft.key else { return Err(no_such_name(draft.label)) };
        let is_duplicate =
            |it: &Name| it.owner == draft.owner && it.key == draft.key && it.label != draft.label;
        if let Some(other) = self.names_with(key).await?.into_iter().find(is_duplicate) {
            return impossible(WHAT, format!("the name {} has it already", other.label));
        }
        self.record_domain_owner(key).await?;
        let go_on = |name: &mut Name| {
            if name.key != draft.key {
                return impossible(
                    WHAT,
                    format!("{} exists, with the address {}. Choose another name", name.label, address(name)),
                );
            }
            name.ahead = name.ahead.max(Ahead { sequence, ..Ahead::default() });
            next_sequence(name).map(drop)
        };
        let (mut name, _) = self.change(&draft, &go_on).await?;
        let newest = self.records.find(key, LOOKUP_LIMIT).await;
        if let Some(newest) = &newest {
            name = self.take_over(name, newest).await?;
        }
        let next = next_sequence(&name)?;
        let note = match newest {
            Some(record) => format!("its record leads to {}. The next version will be {next}", record.value()),
            None if next > 1 => format!("the next version will be {next}"),
            None => "no record of this key was found. If it has ever published, import it again with its last sequence number".to_owned(),
        };
        self.report(name, Some(note)).await
    }
}
