//! Merges two versions of a claim. The later one wins, but what a user has not asked for by its CID overrules no edit that it has
//! not seen.
//!
//! What a peer notes by itself, a size or an end, keeps the time of the version that it was made from. So it wins over that
//! version, and loses to whatever the owner does meanwhile.

use super::Claim;
use crate::tables::{Row, Version};

/// An unpin is dated so many milliseconds after the version that it ends. So it loses to an edit that it has not seen, as that of a
/// plain pin does. It wins over [amendments](super::read::amendments), each of which adds at most one.
pub(super) const UNPIN_STEP: u64 = 32;

/// An edit is dated at least so many milliseconds after the version that it replaces. So it wins over a concurrent unpin even if a
/// clock that was ahead has dated that version.
pub(super) const EDIT_STEP: u64 = 2 * UNPIN_STEP;

/// Returns the time of the last edit that a live `version` has. An upload is none.
pub(super) fn last_edit(version: &Version) -> Option<u64> {
    let claim = Claim::decode(&version.val).filter(Claim::is_live)?;
    Some(claim.seen_edit.unwrap_or(version.marker.0))
}

pub(crate) fn merge(ours: &mut Version, mut theirs: Version) {
    let rank = |version: &Version| {
        let noted = Claim::decode(&version.val).map(|claim| (claim.end.is_some(), claim.size));
        (version.val.is_empty(), noted, version.val.clone())
    };
    if theirs.marker.cmp(&ours.marker).then_with(|| rank(&theirs).cmp(&rank(ours))).is_gt() {
        std::mem::swap(ours, &mut theirs);
    }
    if let Some(claim) = with_unseen_change(ours, &theirs) {
        // It is later than both, so that it also wins on a peer that merges by time alone.
        let (time, author) = ours.marker;
        *ours = Version { val: claim.encode(), marker: (time.saturating_add(1), author) };
    }
}

/// Returns what replaces the `later` version if an upload has made that, and has lost something of the `earlier` one.
fn with_unseen_change(later: &Version, earlier: &Version) -> Option<Claim> {
    let uploaded = Claim::decode(&later.val)?;
    let seen_edit = uploaded.seen_edit?;
    let earlier_edit = last_edit(earlier).filter(|edit| *edit >= seen_edit)?;
    let mut kept = Claim { seen_edit: Some(earlier_edit), ..Claim::decode(&earlier.val)? };
    if !uploaded.is_live() {
        // An amendment is dated just after the version that it changes: the edit that the upload has seen, or the upload.
        let amends_edit = earlier_edit - seen_edit < UNPIN_STEP;
        let amends_upload = later.marker.0 - earlier.marker.0 <= UNPIN_STEP;
        return (!amends_edit && !amends_upload && !uploaded.was_forced()).then_some(kept);
    }
    if !kept.pin.is_weakened_by(&uploaded.pin) {
        return None;
    }
    let stronger = kept.pin.strengthened_by(&uploaded.pin);
    if stronger.depth != kept.pin.depth {
        kept.size = uploaded.size;
    }
    Some(Claim { pin: stronger, ..kept })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Pin, ReplicationFactors, UnixMillis, UnixSeconds,
        claims::{End, Owner, deciding::nobody},
    };

    fn version(time: u64, copies: i32, expiry: Option<u64>, seen_edit: Option<u64>) -> Version {
        let mut pin = Pin::new("bafkqaaa".parse().unwrap());
        pin.options.replication = ReplicationFactors { min: copies, max: copies };
        pin.options.expire_at = expiry.map(UnixSeconds);
        let claim = Claim { seen_edit, ..Claim::new(Owner::Operator, pin) };
        Version { val: claim.encode(), marker: (time, nobody()) }
    }

    fn unpinned(version: &Version) -> Version {
        let end = Some(End { at: UnixMillis(1), failure: None });
        let claim = Claim { end, ..Claim::decode(&version.val).unwrap() };
        Version { val: claim.encode(), marker: (version.marker.0 + UNPIN_STEP, nobody()) }
    }

    /// Gives each version to a peer of its own, and lets the peers exchange them until they agree. Returns the copies and the expiry.
    fn outcome(versions: &[Version]) -> Option<(i32, Option<u64>)> {
        let mut peers = versions.to_vec();
        for _ in 0..3 {
            for (to, from) in (0..peers.len()).flat_map(|to| (0..versions.len()).map(move |from| (to, from)))
            {
                let sent = peers[from].clone();
                merge(&mut peers[to], sent);
            }
        }
        assert!(peers.iter().all(|peer| *peer == peers[0]), "{peers:?}");
        for late in versions {
            let mut merged = peers[0].clone();
            merge(&mut merged, late.clone());
            assert_eq!(merged, peers[0], "an old version has changed the outcome");
        }
        let options = Claim::decode(&peers[0].val).filter(Claim::is_live)?.pin.options;
        Some((options.replication.max, options.expire_at.map(|at| at.0)))
    }

    #[test]
    fn an_upload_keeps_what_concurrent_edits_and_uploads_have_strengthened() {
        let first = version(100, 1, Some(10), None);
        let raised = version(200, 3, Some(10), None);
        let lifted = version(250, 1, None, Some(200));
        let extended = version(300, 2, Some(20), Some(100));
        assert_eq!(outcome(&[first.clone(), raised.clone(), extended.clone()]), Some((3, Some(20))));
        assert_eq!(outcome(&[extended, lifted, raised, first]), Some((3, None)));
    }

    #[test]
    fn an_edit_weakens_a_claim_for_good_although_an_upload_follows() {
        let versions = [
            version(100, 3, None, None),
            version(200, 1, Some(10), None),
            version(300, 1, Some(10), Some(200)),
        ];
        assert_eq!(outcome(&versions), Some((1, Some(10))));
    }

    #[test]
    fn an_unpin_after_an_upload_ends_only_the_edits_that_it_has_seen() {
        let first = version(100, 1, None, None);
        let uploaded = version(300, 1, None, Some(100));
        assert_eq!(outcome(&[first, uploaded.clone(), unpinned(&uploaded)]), None);
        for amended_at in [101, 301] {
            assert_eq!(outcome(&[version(amended_at, 2, None, None), unpinned(&uploaded)]), None);
        }
        assert_eq!(outcome(&[version(200, 2, None, None), unpinned(&uploaded)]), Some((2, None)));
    }
}
