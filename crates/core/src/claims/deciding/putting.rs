//! Makes or overwrites an owner's claim, within that owner's quota.

use super::{Draft, Refusal};
use crate::{
    Pin, PinDepth, PinKind,
    claims::{Admission, Claim, Owner, Rules, Source, index::Counts},
    pinset::plan::check_precondition,
    ports::{
        consensus::{Precondition, Rejection},
        datastore::Tree,
    },
    tenant::Quota,
};

/// The most claims of one owner on one CID, and the most ended ones, because each change reads them all.
pub(super) const MAX_REQUESTS: usize = 100;

/// The most bytes of a tenant's name, metadata and origins. The quota does not count them.
const MAX_CLAIM: usize = 64 << 10;

impl Draft<'_> {
    pub(super) fn put_requested(
        &mut self,
        mut claim: Claim,
        request: Option<u64>,
        admission: Admission,
        precondition: &Precondition,
    ) -> Result<(), Refusal> {
        let request = request.map(|asked| self.number_for(&claim, asked));
        let target = self.target_of_change(&claim.owner, request).cloned();
        if target.is_none() && matches!(precondition, Precondition::IfMatch(_)) {
            self.refuse_if_kept_otherwise(&claim.owner, request)?;
        }
        claim.request = request.or(target.as_ref().map(|target| target.request)).unwrap_or(0);

        // A failed claim gives the new one its number, and nothing else.
        let replaced = target.filter(Claim::is_live);
        check_precondition(precondition, replaced.as_ref().map(Claim::etag))?;
        self.check_pin(&claim.pin)?;
        self.fill_in(&mut claim, replaced.as_ref());
        if let Admission::Check(quota) = admission {
            self.admit(&claim, replaced.is_none(), quota)?;
        }
        if let Some(replaced) = replaced.filter(|_| self.rules >= Rules::V2) {
            self.take_over(&mut claim, replaced);
        }

        self.requested = Some(claim.pin.clone());
        self.put(claim);
        self.owners_view = self.claims.last().map(|claim| claim.pin.clone());
        Ok(())
    }

    /// The operator has one pin of a CID, so its row keeps its number.
    fn number_for(&self, claim: &Claim, asked: u64) -> u64 {
        self.operators_row().filter(|_| claim.is_operators_pin()).map_or(asked, |row| row.request)
    }

    fn check_pin(&self, pin: &Pin) -> Result<(), Rejection> {
        pin.options.replication.policy()?;
        if pin.is_expired_at(self.writer.now) {
            return Err(Rejection::AlreadyExpired);
        }
        let size = pin.encode().len();
        if size > MAX_CLAIM {
            return Err(Rejection::TooLarge { size, limit: MAX_CLAIM });
        }
        match self.writer.current_pin().filter(|current| current.kind != PinKind::Data) {
            Some(current) => Err(Rejection::DifferentKind { new: pin.kind.name(), was: current.kind.name() }),
            None => Ok(()),
        }
    }

    /// Sets the fields that are the writer's to set, whatever the request says.
    fn fill_in(&self, claim: &mut Claim, replaced: Option<&Claim>) {
        claim.pin.timestamp = Some(self.writer.now.seconds());
        claim.pin.created = replaced.map_or(claim.pin.created, |old| old.pin.created);
        claim.size = self.known_size(claim);
        claim.seen_edit = None;
        let had_shards = replaced.is_some_and(|old| old.was_sharded || old.depends_on_shards());
        claim.was_sharded = had_shards && !self.writer.is_raft();
    }

    /// The size of an upload counts a repeated block each time, so it holds only for that owner. An MFS root is measured by
    /// its links, so its size holds only for MFS. [`Rules::V1`] made neither difference.
    fn known_size(&self, claim: &Claim) -> Option<u64> {
        let is_v1 = self.rules == Rules::V1;
        let is_mfs = |claim: &Claim| matches!(claim.source, Source::Mfs(_));
        let same_depth =
            || self.claims.iter().filter(|other| other.is_live() && other.pin.depth == claim.pin.depth);
        let is_measured_alike =
            |other: &&Claim| other.owner == claim.owner && (is_v1 || is_mfs(other) == is_mfs(claim));

        let of_same_owner = same_depth().filter(is_measured_alike).find_map(|other| other.size);
        let of_any_owner = same_depth().find_map(|other| other.size).filter(|_| is_v1);
        of_same_owner.or(claim.size).or(of_any_owner)
    }

    fn admit(&self, claim: &Claim, is_new: bool, quota: Quota) -> Result<(), Refusal> {
        let depth = claim.pin.depth;
        let is_recursive = |other: &Claim| other.is_live() && other.pin.depth != PinDepth::DIRECT;
        if depth == PinDepth::DIRECT && self.claims_of(&claim.owner, None).any(is_recursive) {
            return Err(Rejection::AlreadyRecursive { new: depth.mode().name() }.into());
        }
        let used = Counts::decode(self.writer.staged.get(Tree::TableIndex, &Counts::key(&claim.owner))?);
        if is_new {
            self.check_number_of_requests(&claim.owner)?;
            let used_pins = if self.rules == Rules::V1 { used.pins } else { used.usage(0).pins };
            quota.check_pins(used_pins).map_err(Rejection::from)?;
        }
        Ok(quota.check_bytes(used.bytes, self.additional_bytes(claim)).map_err(Rejection::from)?)
    }

    fn check_number_of_requests(&self, owner: &Owner) -> Result<(), Rejection> {
        let listed = self.claims_of(owner, None).filter(|claim| claim.is_listed()).count();
        if listed >= MAX_REQUESTS && !owner.is_operator() {
            return Err(Rejection::Inconsistent(
                "there are 100 requests for this CID already: delete some of them",
            ));
        }
        Ok(())
    }

    /// An owner pays once for a CID. New content of unknown size counts as one byte, so that a used-up quota refuses it.
    fn additional_bytes(&self, claim: &Claim) -> u64 {
        let charged_already = Counts::of(self.claims_of(&claim.owner, None));
        let is_new_and_unmeasured = claim.size.is_none() && charged_already.pins == 0;
        claim.charged().saturating_sub(charged_already.bytes).max(u64::from(is_new_and_unmeasured))
    }

    /// Keeps what an edit must not lose of the claim that it replaces.
    fn take_over(&mut self, claim: &mut Claim, replaced: Claim) {
        claim.uploaded = claim.uploaded.max(replaced.uploaded);
        if replaced.pin.options.replication == claim.pin.options.replication {
            claim.has_own_factors = replaced.has_own_factors;
        }
        // The recursive pin can still fail for its size, and the direct one must then stay.
        let becomes_recursive = replaced.pin.depth == PinDepth::DIRECT && claim.pin.depth != PinDepth::DIRECT;
        if becomes_recursive && claim.needs_size() {
            self.put(replaced.replaced_by(replaced.pin.cid));
        }
    }
}
