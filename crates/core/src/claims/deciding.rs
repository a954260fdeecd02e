//! Works out what an operation does to the claims on its CID, and to the pin that is derived from them. The pinset's writer runs
//! this, so that with Raft all members decide alike, and no two requests to one peer can pass a quota together.

mod operators_row;
mod rows;

use super::{
    Action, Admission, Claim, End, Owner, Rules, Source,
    claim::FORCED,
    deriving::{derive, holds, raise},
    index::{Counts, staged_claims},
    plain_pin::PlainPin,
};
use crate::{
    PeerId, Pin, PinDepth, PinKey, PinKind, ReplicationFactors, UnixMillis,
    pin::Lineage,
    pinset::{
        Staged,
        mutation::Before,
        placement,
        plan::{Planned, check_precondition, plan},
        stored_pin,
    },
    ports::{
        consensus::{Operation, OperationKind, Precondition, Rejection},
        datastore::{StoreError, Tree},
    },
    tables::{Claims, Rows, Tenants, staged_row, stored},
    tenant::Quota,
};
use std::{cmp::Reverse, collections::BTreeSet};

/// The most claims of one owner on one CID, and the most ended ones, because each change reads them all.
const MAX_REQUESTS: usize = 100;

/// The most bytes of a tenant's name, metadata and origins. The quota does not count them.
const MAX_CLAIM: usize = 64 << 10;

/// How many owners a refusal names.
const NAMED_OWNERS: usize = 10;

/// What the writer knows besides the operation.
pub(crate) struct Setting<'a> {
    pub(crate) staged: &'a Staged,
    pub(crate) key: &'a PinKey,
    pub(crate) before: Option<&'a Before>,
    /// The encoded versions of the pin that have lost to `before`, but were never unpinned. Without `before`, those whose removal is not
    /// sent yet.
    pub(crate) hidden: Vec<Vec<u8>>,
    pub(crate) defaults: ReplicationFactors,
    /// This peer; `None` with Raft, where all members must write the same rows, and each has all earlier ones.
    pub(crate) author: Option<PeerId>,
    pub(crate) now: UnixMillis,
    /// The time by which claims expire. It lags while the other writers do not confirm `now`.
    pub(crate) expiry_time: UnixMillis,
    /// The earliest time that a new row may have.
    pub(crate) not_before: u64,
}

/// What an accepted operation changes.
pub(crate) struct Decided {
    /// `None` if there is no pin, before or after.
    pub(crate) planned: Option<Planned>,
    pub(crate) rows: Rows,
    /// The pin as the owner who has asked sees it.
    pub(crate) own: Option<Pin>,
}

/// Returns whether an operation meets claims. For a new pin, this reads nothing.
pub(crate) fn meets_claims(
    staged: &Staged,
    operation: &Operation,
    before: Option<&Before>,
) -> Result<bool, StoreError> {
    Ok(match (before, &operation.kind) {
        (_, OperationKind::Claim(_)) => true,
        (Some(before), _) if before.pin.is_claimed => !operation.is_repair,
        (Some(_), OperationKind::Unpin(key)) if stored::was_written::<Claims>(staged)? => {
            !staged_claims(staged, key, None)?.is_empty()
        }
        _ => false,
    })
}

/// The outer error is a failure of the store.
pub(crate) fn decide(
    setting: &Setting<'_>,
    operation: &Operation,
) -> Result<Result<Decided, Rejection>, StoreError> {
    let stored = staged_claims(setting.staged, setting.key, None)?;
    let (change, current) = (operation.kind.claim(), setting.before.map(|before| &before.pin));
    let (rules, noted) = (change.map_or(Rules::V1, |change| change.rules), BTreeSet::new());
    let removed_at = setting.now.max(operation.removal_time);
    let mut draft =
        Draft { setting, rules, removed_at, claims: stored.clone(), noted, own: None, requested: None };
    draft.join_operators_rows();
    draft.adopt_operators_pin();
    let (mut is_synced, row) = (setting.author.is_none(), setting.before.map(|before| &before.row[..]));
    let acted = match change.map(|change| &change.action) {
        Some(Action::Put { claim, request, admission }) => {
            let used = Counts::decode(setting.staged.get(Tree::TableIndex, &Counts::key(&claim.owner))?);
            draft.make((**claim).clone(), *request, operation, (*admission, used))
        }
        Some(Action::End { owner, request }) => {
            // `tenant restore` brings back what has ended since the removal, which another peer's clock may have dated.
            let removed = staged_row::<Tenants>(setting.staged, owner)?.and_then(|tenant| tenant.removed);
            draft.end(owner, *request, operation, removed_at.max(removed.unwrap_or_default()))
        }
        Some(Action::Fail { owner, cause }) => {
            draft.note_end(|claim| claim.owner == *owner && claim.size.is_none(), Some(cause));
            Ok(())
        }
        Some(Action::Reconcile { is_synced: has_synced }) => {
            is_synced |= has_synced;
            check_precondition(&operation.precondition, row.map(stored_pin::etag))
        }
        None | Some(Action::Force) => {
            is_synced |= operation.kind.pin().is_none();
            plan(operation, setting.key, current, row, setting.defaults, setting.staged, setting.now)?
                .and_then(|planned| draft.for_operator(planned, change.is_some()))
        }
    };
    if operation.is_upload && acted.is_ok() {
        draft.note_upload()?;
    }
    if is_synced {
        draft.note_end(|claim| claim.pin.is_expired_at(setting.expiry_time), None);
    }
    let place = |pin| placement::of_derived(pin, current, draft.requested.as_ref(), operation);
    let pin = match acted.and_then(|()| draft.pin(is_synced).map(place).transpose()) {
        Ok(pin) => pin,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let former_row = draft.delete_operators_row_unless_shared(pin.as_ref());
    let rows = draft.rows(&stored)?;
    let is_as_before =
        pin.clone().map(|pin| Pin { timestamp: current.and_then(|pin| pin.timestamp), ..pin }).as_ref()
            == current;
    if rows.is_empty() && is_as_before && draft.requested.is_none() {
        return Ok(Err(Rejection::PreconditionFailed));
    }
    let planned = match pin {
        Some(pin) => {
            let mut value = pin.encode();
            former_row.inspect(|row| PlainPin::mark(&mut value, row));
            Some(Planned::Put { value, pin: Box::new(pin) })
        }
        None => current.map(|_| Planned::Remove),
    };
    Ok(Ok(Decided { planned, rows, own: draft.own }))
}

/// The claims on the CID while the operation changes them.
struct Draft<'a> {
    setting: &'a Setting<'a>,
    rules: Rules,
    /// The date of the ends that a user asks for.
    removed_at: UnixMillis,
    claims: Vec<Claim>,
    /// The names of those that no client has changed. They keep their time: see [`merging`](super::merging).
    noted: BTreeSet<String>,
    own: Option<Pin>,
    /// The pin that was asked for, with the peers that are to hold it if they are chosen already.
    requested: Option<Pin>,
}

impl Draft<'_> {
    fn current(&self) -> Option<&Pin> {
        self.setting.before.map(|before| &before.pin)
    }

    fn put(&mut self, mut claim: Claim) {
        (claim.pin.allocations, claim.pin.named, claim.pin.options.user_allocations) = Default::default();
        // Only the derived pin has a lineage.
        claim.pin.lineage = Lineage::default();
        self.claims.retain(|other| (&other.owner, other.request) != (&claim.owner, claim.request));
        self.claims.push(claim);
    }

    fn of<'a>(&'a self, owner: &'a Owner, request: Option<u64>) -> impl Iterator<Item = &'a Claim> {
        let is_meant =
            move |claim: &&Claim| claim.owner == *owner && request.is_none_or(|id| id == claim.request);
        self.claims.iter().filter(is_meant)
    }

    /// Returns the claim that a change is about. Without a number, that is a user's request.
    fn meant<'a>(&'a self, owner: &'a Owner, request: Option<u64>) -> Option<&'a Claim> {
        let requests = self.of(owner, None).filter(|claim| claim.is_request() && claim.is_listed());
        match request {
            Some(_) => self.of(owner, request).find(|claim| claim.is_listed()),
            None if self.rules >= Rules::V3 => Claim::shown(requests),
            None => requests.max_by_key(|claim| (claim.is_live(), claim.pin.created, claim.request)),
        }
    }

    /// Refuses a change of what the owner sees as a pin, but has not requested.
    fn check_source(&self, owner: &Owner, request: Option<u64>) -> Result<(), Rejection> {
        Claim::shown(self.of(owner, request))
            .map_or(Ok(()), |claim| Err(Rejection::KeptBy(claim.source.clone().into())))
    }

    fn make(
        &mut self,
        mut claim: Claim,
        request: Option<u64>,
        operation: &Operation,
        (admission, used): (Admission, Counts),
    ) -> Result<(), Rejection> {
        let (owner, now) = (claim.owner.clone(), self.setting.now);
        let own_row = self.operators_row().filter(|_| claim.is_operators_pin());
        let request = request.map(|asked| own_row.map_or(asked, |row| row.request));
        let shown = self.meant(&owner, request);
        let replaced = shown.filter(|claim| claim.is_live());
        if shown.is_none() && matches!(operation.precondition, Precondition::IfMatch(_)) {
            self.check_source(&owner, request)?;
        }
        check_precondition(&operation.precondition, replaced.map(Claim::etag))?;
        claim.request = request.or(shown.map(|claim| claim.request)).unwrap_or(0);
        let (length, pin) = (claim.pin.encode().len(), &mut claim.pin);
        pin.options.replication.policy()?;

        if pin.is_expired_at(now) {
            return Err(Rejection::AlreadyExpired);
        } else if length > MAX_CLAIM {
            return Err(Rejection::TooLarge { size: length, limit: MAX_CLAIM });
        } else if let Some(other) = self.current().filter(|other| other.kind != PinKind::Data) {
            return Err(Rejection::DifferentKind { new: pin.kind.name(), was: other.kind.name() });
        }
        pin.timestamp = Some(now.seconds());
        pin.created = replaced.map_or(pin.created, |old| old.pin.created);
        claim.size = self.known_size(&claim);
        claim.seen_edit = None;
        claim.was_sharded = self.setting.author.is_some()
            && replaced.is_some_and(|old| old.was_sharded || old.depends_on_shards());
        if let Admission::Check(quota) = admission {
            self.admit(&claim, replaced.is_none(), quota, used)?;
        }
        if let Some(old) = replaced.filter(|_| self.rules >= Rules::V2).cloned() {
            claim.uploaded = claim.uploaded.max(old.uploaded);
            if old.pin.options.replication == claim.pin.options.replication {
                claim.has_own_factors = old.has_own_factors;
            }
            // The recursive pin can still fail for its size.
            if old.pin.depth == PinDepth::DIRECT && claim.pin.depth != PinDepth::DIRECT && claim.needs_size()
            {
                self.put(old.replaced_by(old.pin.cid));
            }
        }
        self.requested = Some(claim.pin.clone());
        self.put(claim);
        self.own = self.claims.last().map(|claim| claim.pin.clone());
        Ok(())
    }

    /// The size of an upload counts a repeated block each time, so it holds only for that owner. An MFS root is measured by
    /// its links, so its size holds only for MFS.
    fn known_size(&self, claim: &Claim) -> Option<u64> {
        let is_v1 = self.rules == Rules::V1;
        let is_mfs = |claim: &Claim| matches!(claim.source, Source::Mfs(_));
        let mut alike =
            self.claims.iter().filter(|other| other.is_live() && other.pin.depth == claim.pin.depth);
        let mut own = alike
            .clone()
            .filter(|other| other.owner == claim.owner && (is_v1 || is_mfs(other) == is_mfs(claim)));
        own.find_map(|other| other.size)
            .or(claim.size)
            .or(alike.find_map(|other| other.size).filter(|_| is_v1))
    }

    fn admit(&self, claim: &Claim, is_new: bool, quota: Quota, used: Counts) -> Result<(), Rejection> {
        let (own, depth) = (|| self.of(&claim.owner, None), claim.pin.depth);
        if depth == PinDepth::DIRECT && own().any(|other| other.is_live() && other.pin.depth != depth) {
            return Err(Rejection::AlreadyRecursive { new: depth.mode().name() });
        }
        if is_new {
            if !claim.owner.is_operator() && own().filter(|claim| claim.is_listed()).count() >= MAX_REQUESTS {
                return Err(Rejection::Inconsistent(
                    "there are 100 requests for this CID already: delete some of them",
                ));
            }
            quota.check_pins(if self.rules == Rules::V1 { used.pins } else { used.usage(0).pins })?;
        }
        let charged = Counts::of(own());
        let unknown = u64::from(claim.size.is_none() && charged.pins == 0);
        Ok(quota.check_bytes(used.bytes, claim.charged().saturating_sub(charged.bytes).max(unknown))?)
    }

    /// Ended claims stay, so that they can be restored. Before [`Rules::V3`], only the newest did.
    fn end(
        &mut self,
        owner: &Owner,
        request: Option<u64>,
        operation: &Operation,
        at: UnixMillis,
    ) -> Result<(), Rejection> {
        let shown = self.meant(owner, request).cloned();
        if shown.is_none() {
            self.check_source(owner, request)?;
        }
        check_precondition(&operation.precondition, shown.as_ref().map(Claim::etag))?;
        let shown = shown.ok_or(Rejection::NotPinned)?;
        let is_meant = |claim: &Claim| request.map_or(claim.is_request(), |id| id == claim.request);
        // What the cluster retires must not displace what the user can restore.
        let keeps_requests = self.rules >= Rules::V2 && !shown.is_request();
        let is_untouched = |claim: &Claim| {
            claim.owner != *owner
                || ((claim.is_listed() || claim.is_operators_pin()) && !is_meant(claim))
                || (keeps_requests && claim.is_request())
        };
        let mut others = Vec::from_iter(self.claims.extract_if(.., |claim| !is_untouched(claim)));
        let end = End { at, failure: None };
        if self.rules >= Rules::V3 {
            others.retain(|claim| claim.request != shown.request && claim.failure().is_none());
            others.sort_by_cached_key(|claim| Reverse(claim.end.as_ref().map_or(at, |end| end.at)));
            for claim in others.into_iter().take(MAX_REQUESTS) {
                self.claims.push(Claim { end: claim.end.or_else(|| Some(end.clone())), ..claim });
            }
        }
        self.own = Some(shown.pin.clone());
        self.claims.push(Claim { end: Some(end), ..shown });
        Ok(())
    }

    fn note_end(&mut self, ends: impl Fn(&Claim) -> bool, failure: Option<&String>) {
        for claim in self.claims.iter_mut().filter(|claim| claim.is_live() && ends(claim)) {
            claim.end = Some(End { at: self.setting.now, failure: failure.cloned() });
            self.noted.insert(claim.name());
        }
    }

    fn for_operator(&mut self, planned: Planned, is_forced: bool) -> Result<(), Rejection> {
        if let Planned::Put { pin, .. } = planned {
            self.requested = Some((*pin).clone());
            self.put_operators(*pin);
            return Ok(());
        }
        // The row stays while the pin does. Without it, an older version of the pin would count as the operator's again.
        let own = self.claims.iter_mut().find(|claim| claim.is_operators_pin() && claim.is_live());
        let had_pin = own.map(|own| own.end = Some(End { at: self.removed_at, failure: None })).is_some();
        let holding = self.claims.iter().filter(|claim| holds(claim, self.setting.expiry_time));
        if !had_pin
            && !is_forced
            && let Some(own) = holding.clone().find(|claim| claim.owner.is_operator())
        {
            return Err(Rejection::KeptBy(own.source.clone().into()));
        }
        let owners = BTreeSet::from_iter(
            holding.filter(|claim| !claim.owner.is_operator()).map(|claim| claim.owner.to_string()),
        );
        if !owners.is_empty() && !is_forced {
            let named = Vec::from_iter(owners.iter().take(NAMED_OWNERS).cloned()).join(", ");
            return Err(Rejection::Claimed(match owners.len().saturating_sub(NAMED_OWNERS) {
                0 => named,
                more => format!("{named} and {more} more"),
            }));
        }
        for claim in
            self.claims.iter_mut().filter(|claim| is_forced && holds(claim, self.setting.expiry_time))
        {
            claim.end = Some(End { at: self.removed_at, failure: Some(FORCED.to_owned()) });
        }
        Ok(())
    }

    /// Derives the pin, without holders. Unless this peer `is_synced`, it may lack a claim that the present pin serves, so it takes
    /// nothing from that pin.
    fn pin(&self, is_synced: bool) -> Option<Pin> {
        let (now, current) = (self.setting.now, self.current());
        let derived = derive(&self.claims, self.setting.expiry_time);
        let kept = current.filter(|pin| pin.is_claimed && !is_synced);
        let mut pin = derived.or(kept.cloned())?;
        if let Some(kept) = kept {
            raise(&mut pin, kept);
            pin.is_claimed = true;
        }
        // The tracker makes only a derived pin direct again. Its recursive claims may be yet to arrive here.
        if let Some(current) = current.filter(|current| current.depth != PinDepth::DIRECT)
            && !(is_synced && pin.is_claimed)
        {
            pin.depth = current.depth;
        }
        pin.options.pin_update = self.requested.as_ref().or(current).and_then(|pin| pin.options.pin_update);
        pin.created = current.or(self.requested.as_ref()).and_then(|pin| pin.created);
        // A pin from Go or from an import has only its timestamp. Raft's members must all store the same bytes, also older ones.
        if self.setting.author.is_some() {
            pin.created = current.and_then(Pin::inherited_creation).or(pin.created);
        }
        pin.lineage = self.requested.as_ref().map(|pin| pin.lineage.clone()).unwrap_or_default();
        pin.keep_lineage_of(current);
        pin.timestamp = Some(now.seconds());

        Some(pin)
    }
}

/// The author of what must be the same on every peer, such as the rows that all members of Raft write.
pub(crate) fn nobody() -> PeerId {
    // An empty identity hash is a valid ID, so the fallback is never used.
    PeerId::from_bytes(&[0, 0]).unwrap_or_else(|_| PeerId::random())
}
