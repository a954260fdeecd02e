//! The claims on one CID while an operation changes them.

use super::WriterState;
use crate::{
    Pin, UnixMillis,
    claims::{Claim, Owner, Rules},
    pin::Lineage,
    ports::consensus::Rejection,
};
use std::collections::BTreeSet;

pub(super) struct Draft<'a> {
    pub(super) writer: &'a WriterState<'a>,
    pub(super) rules: Rules,
    /// The date of the ends that a user asks for.
    pub(super) removed_at: UnixMillis,
    pub(super) claims: Vec<Claim>,
    /// The names of the rows that have changed without a user's request. They keep their time, so that a user's concurrent
    /// edit [wins](crate::claims::merging).
    pub(super) changed_automatically: BTreeSet<String>,
    /// The pin as the owner who has asked sees it.
    pub(super) owners_view: Option<Pin>,
    /// The pin that was asked for, with the peers that are to hold it if they are chosen already.
    pub(super) requested: Option<Pin>,
}

impl<'a> Draft<'a> {
    pub(super) fn new(
        writer: &'a WriterState<'a>,
        rules: Rules,
        removed_at: UnixMillis,
        claims: Vec<Claim>,
    ) -> Self {
        Self {
            writer,
            rules,
            removed_at,
            claims,
            changed_automatically: BTreeSet::new(),
            owners_view: None,
            requested: None,
        }
    }
}

impl Draft<'_> {
    /// Adds `claim` as the last one, in place of the claim that has its owner and number.
    pub(super) fn put(&mut self, mut claim: Claim) {
        // Only the derived pin has holders and a lineage.
        claim.pin.allocations.clear();
        claim.pin.named.clear();
        claim.pin.is_named_complete = false;
        claim.pin.options.user_allocations.clear();
        claim.pin.lineage = Lineage::default();
        self.claims.retain(|other| other.owner != claim.owner || other.request != claim.request);
        self.claims.push(claim);
    }

    /// Lists the claims of `owner`, or only the one with the number `request`.
    pub(super) fn claims_of<'a>(
        &'a self,
        owner: &'a Owner,
        request: Option<u64>,
    ) -> impl Iterator<Item = &'a Claim> {
        let has_number = move |claim: &Claim| request.is_none_or(|number| number == claim.request);
        self.claims.iter().filter(move |claim| claim.owner == *owner && has_number(claim))
    }

    /// Returns the claim that a change is about. A change without a number is about the request that the owner sees as its pin.
    pub(super) fn target_of_change<'a>(
        &'a self,
        owner: &'a Owner,
        request: Option<u64>,
    ) -> Option<&'a Claim> {
        let mut listed = self.claims_of(owner, request).filter(|claim| claim.is_listed());
        if request.is_some() {
            return listed.next();
        }
        let requests = listed.filter(|claim| claim.is_request());
        if self.rules >= Rules::V3 {
            return Claim::shown(requests);
        }
        requests.max_by_key(|claim| (claim.is_live(), claim.pin.created, claim.request))
    }

    /// Fails if the owner sees a pin that it has not requested, such as a version of its name. The error says what keeps it.
    pub(super) fn refuse_if_kept_otherwise(
        &self,
        owner: &Owner,
        request: Option<u64>,
    ) -> Result<(), Rejection> {
        match Claim::shown(self.claims_of(owner, request)) {
            Some(claim) => Err(Rejection::KeptBy(claim.source.clone().into())),
            None => Ok(()),
        }
    }
}
