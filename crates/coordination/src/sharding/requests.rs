//! Pins and unpins that are about a sharded root, or change the form of a pin.

use super::{InRequest, Sharding, impossible, rooms::Rooms};
use crate::ownership::claims::{UploadedRoot, unless_outdated};
use cluster_core::{
    Cid, PeerId, Pin, PinDepth, PinKey, PinKind, PinOptions, ReplicationPolicy,
    access::{Caller, Scopes, weakening},
    byte_size::ByteSize,
    claims::{self, Action, Owner},
    pinset::plan::check_precondition,
    placement::Occasion,
    ports::{
        BoxFuture, ConsistencyApi, PinApi, ShardApi,
        cluster_api::{Answer, ApiError, IpfsPath, Pages, PinRequest},
        consensus::{Etag, Operation, OperationKind, Precondition, Rejection, RequestId, SubmitError},
        shard_api::PartCopies,
    },
    shards::{Form, Part, Record, State, Wish, read},
};
use cluster_runtime::random;
use futures_util::{StreamExt, TryStreamExt};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The most bytes of a root's options. Every peer gets them with each step of the job.
const MAX_OPTIONS: usize = 64 << 10;

/// How often a request begins anew because its root has changed meanwhile.
const RETRIES: usize = 3;

fn rejected(rejection: impl Into<Rejection>) -> ApiError {
    SubmitError::Rejected(rejection.into()).into()
}

/// The ports for pins, which pass on to `whole` what is not about shards.
pub(crate) struct PinsWithRoots {
    pub(crate) sharding: Arc<Sharding>,
    pub(crate) whole: Arc<dyn PinApi>,
}

impl PinApi for PinsWithRoots {
    fn pin(&self, request: PinRequest) -> Answer<'_, (Pin, Etag)> {
        self.pin_in_form(request, None)
    }

    fn pin_uploaded(&self, mut request: PinRequest) -> Answer<'_, ()> {
        // As in `add`: an update would replace the options of an existing pin by those of another.
        request.pin.options.pin_update = None;
        Box::pin(async move {
            self.sharding.sync_status.until_policies_are_known(&request.pin.options).await?;
            self.sharding.pin_whole_upload(UploadedRoot::of_pin(request)).await.map(drop)
        })
    }

    fn unpin(
        &self,
        key: PinKey,
        precondition: Precondition,
        id: Option<RequestId>,
        by: Caller,
    ) -> Answer<'_, Pin> {
        if !self.concerns(&by) {
            return self.whole.unpin(key, precondition, id, by);
        }
        Box::pin(async move {
            match self.sharding.unpin(&key, &precondition, &by, false).await? {
                Some(pin) => Ok(pin),
                None => self.whole.unpin(key, precondition, id, by).await,
            }
        })
    }

    fn unpin_own(&self, key: PinKey, precondition: Precondition, by: Caller) -> Answer<'_, Pin> {
        Box::pin(async move {
            if self.concerns(&by)
                && let Some(pin) = self.sharding.unpin(&key, &precondition, &by, false).await?
            {
                return Ok(pin);
            }
            self.whole.unpin_own(key, precondition, by).await
        })
    }

    fn resolve(&self, path: IpfsPath) -> Answer<'_, Cid> {
        self.whole.resolve(path)
    }

    fn send_batch(&self) -> BoxFuture<'_, ()> {
        self.whole.send_batch()
    }
}

impl ShardApi for PinsWithRoots {
    fn pin_as(&self, request: PinRequest, is_sharded: bool) -> Answer<'_, (Pin, Etag)> {
        self.pin_in_form(request, Some(is_sharded))
    }

    fn parts(&self, root: PinKey) -> Answer<'_, Pages<PartCopies>> {
        Box::pin(async move {
            let unknown = ApiError::NotFound(format!("{root} is no sharded root"));
            let record = self.sharding.current(root).await?.ok_or(unknown)?;
            let pages = self.sharding.survey(self.sharding.parts(&record).await?);
            Ok(pages.map_ok(|page| page.iter().map(super::Surveyed::to_copies).collect()).boxed() as Pages<_>)
        })
    }
}

/// A conversion changes only the form, and what the request gives.
pub(super) fn inherit(asked: &mut PinOptions, old: &PinOptions) {
    asked.replication = asked.replication.or(old.replication);
    asked.expire_at = asked.expire_at.or(old.expire_at);
    if asked.name.is_empty() {
        asked.name.clone_from(&old.name);
    }
    asked.inherit_metadata(old);
}

pub(super) fn check_recursive(pin: &Pin) -> Result<(), ApiError> {
    if pin.depth == PinDepth::RECURSIVE {
        return Ok(());
    }
    impossible("pin it", "a direct pin is one block, and has no shards: leave out the mode, or shard")
}

impl PinsWithRoots {
    fn concerns(&self, by: &Caller) -> bool {
        by.tenant.is_none() && self.sharding.is_used()
    }

    fn pin_in_form(&self, request: PinRequest, is_sharded: Option<bool>) -> Answer<'_, (Pin, Etag)> {
        Box::pin(async move {
            self.sharding.sync_status.until_policies_are_known(&request.pin.options).await?;
            let pinning: Answer<'_, _> = match request.by.tenant.clone() {
                Some(owner) => Box::pin(self.pin_for_tenant(owner, request, is_sharded)),
                None if is_sharded.is_some() || self.sharding.is_used() => {
                    Box::pin(self.pin_in(request, is_sharded))
                }
                None => self.whole.pin(request),
            };
            pinning.await
        })
    }

    /// Without `is_sharded`, a pin keeps its form, and a new version gets that of the earlier one.
    async fn pin_in(&self, request: PinRequest, is_sharded: Option<bool>) -> Result<(Pin, Etag), ApiError> {
        // The job may end a conversion between the read and the write. Only a client with a precondition is to hear of that.
        let retries = if request.precondition == Precondition::None { RETRIES } else { 0 };
        for _ in 0..retries {
            match self.try_to_pin_in(request.clone(), is_sharded).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed))) => {}
                outcome => return outcome,
            }
        }
        self.try_to_pin_in(request, is_sharded).await
    }

    async fn try_to_pin_in(
        &self,
        mut request: PinRequest,
        is_sharded: Option<bool>,
    ) -> Result<(Pin, Etag), ApiError> {
        let sharding = &self.sharding;
        let key = request.pin.key();
        sharding.catch_up().await?;
        let current = sharding.current(key.clone()).await?.filter(|record| !record.is_derived);
        let mut before = sharding.own_pin(key.clone()).await?;
        // A conversion that has broken off before it made the whole pin has changed no form.
        let shown = current.clone().filter(|record| record.state != State::Joining || before.is_none());
        before = before.or_else(|| shown.as_ref().and_then(|record| Some((record.to_pin()?, record.etag()))));
        let base = match request.pin.options.pin_update.filter(|from| *from != request.pin.cid) {
            Some(from) => sharding.operators_root(PinKey::from_cid(&from)).await?,
            None => None,
        };
        if let Some(base) = &base {
            inherit(&mut request.pin.options, &base.options);
        }
        let of_name = sharding.kept_for_name(key.clone()).await?;
        if !is_sharded.unwrap_or(shown.is_some() || base.is_some() || of_name.is_some()) {
            if base.is_some() {
                request.pin.options.pin_update = None;
            }
            // So the outcome does not depend on whether an earlier conversion has ended.
            if let Some((old, _)) = before.as_ref().filter(|_| is_sharded.is_some()) {
                inherit(&mut request.pin.options, &old.options);
            }
            return match (shown, of_name) {
                (Some(record), _) => Box::pin(self.join(request, record)).await,
                (None, Some(record)) => Box::pin(self.join_for_name(request, record)).await,
                (None, None) => self.whole.pin(request).await,
            };
        }
        let mut etag = before.as_ref().map(|(_, etag)| *etag);
        if let Some(record) = of_name {
            // Shards are for content that fits on no peer, so a mere default must not put all of it on each.
            request.pin.options.replication = request.pin.options.replication.or(record.options.replication);
            if matches!(request.precondition, Precondition::IfMatch(_)) {
                etag = sharding.pinset.pin_of(key).await?.map(|(_, etag)| etag);
            }
        }
        check_precondition(&request.precondition, etag).map_err(rejected)?;
        let PinRequest { mut pin, expires_in, precondition, by, .. } = request;
        check_recursive(&pin)?;
        if !matches!(precondition, Precondition::IfMatch(_)) {
            sharding.roster.takedowns.check(&pin.cid)?;
        }
        if let Some((old, _)) =
            before.as_ref().filter(|(pin, _)| is_sharded.is_some() || pin.kind != PinKind::Meta)
        {
            inherit(&mut pin.options, &old.options);
        }
        pin.created = before.as_ref().and_then(|(old, _)| old.inherited_creation());
        sharding.roster.apply_policy(
            &Owner::Operator,
            &mut pin.options,
            before.as_ref().map(|(old, _)| old),
        )?;
        if current.as_ref().is_none_or(|record| record.options.policy() != pin.options.policy()) {
            sharding.claims.check_shards_beside_claims(pin.key(), &pin.options).await?;
        }
        pin.options = sharding.check_options(pin.options, expires_in)?;
        sharding.check_change(&by, before.as_ref().map(|(pin, _)| pin), &pin)?;
        let current = current.filter(|record| record.state == State::Splitting || record.layout.is_some());
        let id = current.as_ref().map_or_else(|| random().max(1), |current| current.id);
        // The job would take the whole pin for one that this request has not seen.
        let _in_request = InRequest::new(sharding, id);
        let record = match current {
            Some(current) => {
                let form = if is_sharded.is_some() { Form::Shards } else { current.unchanged_form() };
                sharding.edit(&current, form, pin.options).await?
            }
            None => sharding.begin_split(id, pin).await?,
        };
        Box::pin(sharding.take_over_whole_pin(&record)).await?;
        let pin = record.to_pin().ok_or(ApiError::NotPinned)?;
        sharding.claims.pin_service.audit.record_pin(&by, "pin", &pin);
        Ok((pin, record.etag()))
    }

    /// Pins a sharded root whole. The job removes the shards once that pin has its copies.
    async fn join(&self, mut request: PinRequest, record: Record) -> Result<(Pin, Etag), ApiError> {
        let sharding = &self.sharding;
        check_precondition(&std::mem::take(&mut request.precondition), Some(record.etag()))
            .map_err(rejected)?;
        inherit(&mut request.pin.options, &record.options);
        request.pin.created = record.to_pin().and_then(|root| root.created);
        sharding.roster.apply_policy(&Owner::Operator, &mut request.pin.options, record.to_pin().as_ref())?;
        request.pin.options = sharding.check_options(request.pin.options, request.expires_in)?;
        sharding.check_change(&request.by, record.to_pin().as_ref(), &request.pin)?;
        if request.pin.depth != PinDepth::RECURSIVE {
            return Err(rejected(Rejection::AlreadyRecursive { new: request.pin.depth.mode().name() }));
        } else if record.layout.is_some() {
            request.pin.allocations = sharding.holders_for_whole(&record, &request.pin.options).await?;
        }
        let _in_request = InRequest::new(sharding, record.id);
        // First, or the job might take the whole pin for the one that the shards replace.
        let joining = sharding.edit(&record, Form::Whole, request.pin.options.clone()).await?;
        let pinned = self.whole.pin(request).await;
        // The job would keep the shards too, but with the refused options.
        if matches!(pinned, Err(ApiError::Submit(SubmitError::Rejected(_)) | ApiError::Impossible { .. })) {
            unless_outdated(sharding.edit(&joining, Form::Shards, record.options).await)?;
        }
        pinned
    }

    /// Pins a root whole that only names keep, and makes their versions whole too. The job then retires the derived `record`.
    async fn join_for_name(&self, mut request: PinRequest, record: Record) -> Result<(Pin, Etag), ApiError> {
        let sharding = &self.sharding;
        let root = request.pin.key();
        check_recursive(&request.pin)?;
        sharding.roster.apply_policy(&Owner::Operator, &mut request.pin.options, None)?;
        request.pin.options.replication = request.pin.options.replication.or(record.options.replication);
        request.pin.allocations = sharding.holders_for_whole(&record, &request.pin.options).await?;
        let pinned = self.whole.pin(request).await?;
        sharding.make_versions_whole(&root).await?;
        Ok(pinned)
    }
}

impl Sharding {
    /// With Raft, this peer may not have applied the latest record.
    pub(super) async fn catch_up(&self) -> Result<(), ApiError> {
        self.roster.may_write().await?;
        if self.roster.is_raft { self.pinset.read_barrier().await } else { Ok(()) }
    }

    /// Reads the operator's pin of a CID, in either form.
    pub(crate) async fn own_pin(&self, key: PinKey) -> Result<Option<(Pin, Etag)>, ApiError> {
        match self.operators_root(key.clone()).await? {
            Some(record) => Ok(record.to_pin().map(|pin| (pin, record.etag()))),
            None => self.pinset.requested_by(Owner::Operator, key).await,
        }
    }

    /// Fills in the factors, and makes the checks that the pinset makes for a whole pin.
    pub(super) fn check_options(
        &self,
        mut options: PinOptions,
        lifetime: Option<Duration>,
    ) -> Result<PinOptions, ApiError> {
        options.replication = self.claims.pin_service.factors(&options);
        options.replication.policy().map_err(rejected)?;
        let mut pin = Pin { options, ..Pin::new(Cid::default()) };
        self.roster.correct_expiry(&mut pin, lifetime)?;
        match pin.encode().len() {
            _ if pin.is_expired_at(self.roster.dating_time()) => Err(rejected(Rejection::AlreadyExpired)),
            size if size > MAX_OPTIONS => Err(rejected(Rejection::TooLarge { size, limit: MAX_OPTIONS })),
            _ => Ok(pin.options),
        }
    }

    /// Checks that `by` may replace the pin `before` by `new`, and that there are peers enough for more copies.
    pub(super) fn check_change(&self, by: &Caller, before: Option<&Pin>, new: &Pin) -> Result<(), ApiError> {
        by.check(Scopes::PIN, "pin")?;
        let weakens = before.and_then(|before| weakening(before, new, new.options.replication));
        weakens.map_or(Ok(()), |what| by.check(Scopes::UNPIN, what))?;
        let available = self.roster.running().into_iter().filter(self.roster.may_hold()).count();
        match new.options.replication.policy() {
            _ if before.is_some_and(|before| before.options.replication == new.options.replication) => Ok(()),
            Ok(ReplicationPolicy::Between { min, max }) if available < min => {
                Err(rejected(Rejection::NotEnoughPeers { needed: min, wanted: max, available }))
            }
            _ => Ok(()),
        }
    }

    pub(super) async fn shard_size(&self, options: &PinOptions, rooms: &Rooms) -> Result<u64, ApiError> {
        let base = match options.pin_update {
            Some(base) => self.current(PinKey::from_cid(&base)).await?,
            None => None,
        };
        rooms.shard_size(options.shard_size, base.map(|base| base.options.shard_size))
    }

    /// Lists the shards that `record` may reuse: those of its earlier versions, and of other records of its `root`.
    pub(super) async fn parts_of_versions(&self, record: &Record, root: Cid) -> Result<Vec<Part>, ApiError> {
        let record = record.clone();
        self.pinset
            .view(move |view| {
                let mut parts = Vec::new();
                for root in [root].into_iter().chain(read::earlier_versions(view, &record)?) {
                    // An earlier version that was removed keeps its claims until this one is complete.
                    for other in read::of_root(view, &PinKey::from_cid(&root))? {
                        parts.extend(read::claims_of(view, &other, Part::of)?);
                    }
                }
                Ok(parts)
            })
            .await
    }

    async fn begin_split(
        &self,
        id: u64,
        Pin { cid, mut options, created, .. }: Pin,
    ) -> Result<Record, ApiError> {
        options.shard_size = self.shard_size(&options, &self.measure_rooms().await).await?;
        let record = Record {
            root: Some(cid),
            ..Record::new(id, self.roster.local, options.clone(), self.roster.dating_time())
        };
        let record = record.edited(
            Wish { form: Form::Shards, options, first_pinned: created, is_upload: false },
            self.roster.local,
            self.roster.dating_time(),
        );
        self.create(&record).await.map(|()| record)
    }

    pub(super) async fn edit(
        &self,
        current: &Record,
        form: Form,
        options: PinOptions,
    ) -> Result<Record, ApiError> {
        self.replace_wish(current, current.wish_for(form, options)).await
    }

    /// Fails if the intent of `current` has changed meanwhile.
    pub(super) async fn replace_wish(&self, current: &Record, wish: Wish) -> Result<Record, ApiError> {
        if wish.options.replication != current.options.replication {
            Box::pin(self.note_factors_in_versions(current)).await?;
        }
        let change = |newest: Record| {
            (newest.intent == current.intent)
                .then(|| newest.edited(wish, self.roster.local, self.roster.dating_time()))
        };
        self.update(current.id, change).await?.ok_or_else(|| rejected(Rejection::PreconditionFailed))
    }

    /// Chooses peers that have room for all of a root, and prefers those that have most of it.
    pub(super) async fn holders_for_whole(
        self: &Arc<Self>,
        record: &Record,
        options: &PinOptions,
    ) -> Result<Vec<PeerId>, ApiError> {
        let mut peers = self.usable_peers();
        let (min, max) = match options.replication.policy().map_err(rejected)? {
            ReplicationPolicy::Between { min, max } => (min, max),
            _ => {
                peers.retain(|peer| self.roster.holds_all(peer));
                (peers.len(), 0)
            }
        };
        if peers.len() < min {
            return Err(rejected(Rejection::NotEnoughPeers {
                needed: min,
                wanted: max,
                available: peers.len(),
            }));
        }
        let mut held = BTreeMap::<PeerId, u64>::new();
        let size = record.layout.map_or(0, |layout| layout.bytes);
        let mut pages = self.survey(self.parts(record).await?);
        let rooms = self.measure_rooms().await;
        while let Some(page) = pages.try_next().await? {
            for PartCopies { part, pinned, .. } in page.iter().map(super::Surveyed::to_copies) {
                pinned.into_iter().for_each(|peer| *held.entry(peer).or_default() += part.size);
            }
        }
        let held_by = |peer: &PeerId| held.get(peer).copied().unwrap_or(0);
        peers.retain(|peer| rooms.free_on(peer).saturating_add(held_by(peer)) >= size);
        // Those that hold the most shards have the least to fetch.
        peers.sort_by_key(|peer| std::cmp::Reverse(held_by(peer)));
        let mut peers = self.roster.order(
            peers,
            options.policy(),
            Occasion { named: &options.user_allocations, ..Occasion::default() },
        );
        if peers.len() < min {
            let size = ByteSize::readable(size, size);
            let cause = format!(
                "fewer than {min} peers have room for its {size}: add space, lower the replication, or leave it sharded"
            );
            return impossible("pin it whole", cause);
        }
        peers.truncate(max);
        Ok(peers)
    }

    /// Removes a sharded root in both its forms, and refuses a shard. `None` if `key` is neither.
    pub(crate) async fn unpin(
        &self,
        key: &PinKey,
        precondition: &Precondition,
        by: &Caller,
        is_forced: bool,
    ) -> Result<Option<Pin>, ApiError> {
        if !self.is_used() {
            return Ok(None);
        }
        self.catch_up().await?;
        let wanted = key.clone();
        let found = self.pinset.view(move |view| {
            let has_whole = claims::read::own_pin(view, &wanted, &Owner::Operator)?.is_some();
            Ok((read::of_root(view, &wanted)?, read::claiming(view, &wanted)?, has_whole))
        });
        let (mut records, mut claiming, has_whole) = found.await?;
        records.retain(|record| record.is_live() && !record.is_derived);
        claiming.retain(|record| record.root != Some(key.cid()));
        if records.is_empty() && claiming.is_empty() {
            return Ok(None);
        }
        by.check(Scopes::UNPIN, "unpin")?;
        let before = self.own_pin(key.clone()).await?;
        let etag = before.as_ref().map(|(_, etag)| *etag).or(records.first().map(Record::etag));
        check_precondition(precondition, etag).map_err(rejected)?;
        if records.is_empty() && (!has_whole || is_forced) {
            self.give_up_uploads(claiming).await?;
        }
        let states = [State::Removed].into_iter().chain(std::iter::repeat(State::Replaced));
        for (record, state) in records.iter().zip(states) {
            self.update(record.id, |newest| {
                Some(newest.ended(state, self.roster.local, self.roster.removal_time()))
            })
            .await?;
        }
        if has_whole {
            self.end_whole_pin(key.clone()).await?;
        }
        let pin = before.map(|(pin, _)| pin).or(records.first().and_then(Record::to_pin));
        let pin = pin.unwrap_or_else(|| Pin::new(key.cid()));
        self.claims.pin_service.audit.record_pin(by, "unpin", &pin);
        Ok(Some(pin))
    }

    /// Unpinning a shard is the way to free the space of an upload that has broken off.
    async fn give_up_uploads(&self, mut claiming: Vec<Record>) -> Result<(), ApiError> {
        claiming.retain(|record| !record.state.has_ended());
        let is_running = |it: &Record| {
            it.state == State::Uploading
                && !it.is_restored_upload
                && self.roster.running().contains(&it.worker)
        };
        // No time ends a restored upload, so it can be given up also if a root has this shard by now.
        if claiming.iter().any(|record| record.is_restored_upload && record.root.is_none()) {
            claiming.retain(|record| record.root.is_none());
        }
        if let Some(root) = claiming.iter().find_map(|record| record.root) {
            return impossible("unpin it", format!("it is a shard of {root}: unpin that"));
        } else if claiming.iter().any(is_running) {
            return impossible("unpin it", "it is a shard of a running upload: stop that first");
        }
        for record in claiming {
            self.advance(&record, State::Abandoned).await?;
        }
        Ok(())
    }

    /// Ends the operator's own pin of a CID, whoever else has claims on it.
    pub(super) async fn end_whole_pin(&self, key: PinKey) -> Result<(), ApiError> {
        unless_outdated(match self.pinset.pin_of(key.clone()).await? {
            Some((pin, _)) if pin.is_claimed => {
                let end = Action::End { owner: Owner::Operator, request: None };
                self.claims.apply(key, end, Precondition::None).await.map(drop)
            }
            _ => self.claims.pin_service.submit(Operation::new(OperationKind::Unpin(key))).await.map(drop),
        })
    }
}
