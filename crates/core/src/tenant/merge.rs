//! Merges concurrent edits of a tenant, setting by setting.

use super::Tenant;
use crate::{
    UnixMillis,
    pinset::{RowReader, RowWriter},
    tables::{Row, Version},
};

/// What `tenant set`, `suspend` and `resume` change. The order is stored.
#[derive(Clone, Copy)]
enum Setting {
    Replication,
    MaxBytes,
    MaxPins,
    MaxRequests,
    Suspension,
}

impl Setting {
    const ALL: [Self; 5] =
        [Self::Replication, Self::MaxBytes, Self::MaxPins, Self::MaxRequests, Self::Suspension];

    fn value(self, tenant: &Tenant) -> Option<u64> {
        match self {
            Self::Replication => tenant.replication,
            Self::MaxBytes => tenant.quota.max_bytes,
            Self::MaxPins => tenant.quota.max_pins,
            Self::MaxRequests => tenant.max_requests,
            Self::Suspension => Some(tenant.is_suspended.into()),
        }
    }

    /// Orders two changes alike on all peers, also if their ranks are equal.
    fn precedence(self, tenant: &Tenant) -> Option<(u64, Option<u64>, Option<UnixMillis>)> {
        let rank = tenant.ranks.0[self as usize]?;
        let changed = tenant.replication_changed.filter(|_| matches!(self, Self::Replication));
        Some((rank, self.value(tenant), changed))
    }

    fn copy(self, from: &Tenant, to: &mut Tenant) {
        to.ranks.0[self as usize] = from.ranks.0[self as usize];
        match self {
            Self::Replication => {
                to.replication = from.replication;
                to.replication_changed = from.replication_changed;
            }
            Self::MaxBytes => to.quota.max_bytes = from.quota.max_bytes,
            Self::MaxPins => to.quota.max_pins = from.quota.max_pins,
            Self::MaxRequests => to.max_requests = from.max_requests,
            Self::Suspension => to.is_suspended = from.is_suspended,
        }
    }
}

/// The rank of the last change of each setting. None is begun beside a writer of 0.6.0, which would merge the row differently.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ranks([Option<u64>; Setting::ALL.len()]);

impl Ranks {
    pub(super) fn write(self, to: RowWriter) -> RowWriter {
        if self == Self::default() { to } else { self.0.into_iter().fold(to, RowWriter::optional) }
    }

    pub(super) fn read(from: &mut RowReader<'_>) -> Self {
        Self(Setting::ALL.map(|_| from.optional().flatten()))
    }
}

impl Tenant {
    /// Notes which settings differ from `before`, as changed at `now`. `may_rank` says that all writers merge by [`Ranks`].
    pub fn note_changes(&mut self, before: &Self, now: UnixMillis, may_rank: bool) {
        if self.replication != before.replication {
            self.replication_changed = Some(now);
        }
        for setting in Setting::ALL {
            if setting.value(self) == setting.value(before) {
                continue;
            }
            // The change must win over the one that it replaces, whatever the clocks and the releases are.
            let rank = &mut self.ranks.0[setting as usize];
            let next = rank.map(|rank| rank.saturating_add(1).max(now.0));
            *rank = next.or(may_rank.then_some(now.0));
        }
    }
}

/// The later version wins, but an edit on a peer that has not heard of a removal does not bring the tenant back.
/// Nor does it undo the change of a setting that it has left alone.
pub(crate) fn merge(ours: &mut Version, mut theirs: Version) {
    let rank = |version: &Version| {
        (Tenant::decode(&version.val).is_some_and(|tenant| tenant.is_removal_final), version.marker)
    };
    if rank(&theirs) > rank(ours) {
        std::mem::swap(ours, &mut theirs);
    }
    let Some(mut winner) = Tenant::decode(&ours.val) else { return };
    let Some(loser) = Tenant::decode(&theirs.val) else { return };
    for setting in Setting::ALL {
        if setting.precedence(&loser) > setting.precedence(&winner) {
            setting.copy(&loser, &mut winner);
            ours.val = winner.encode();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PeerId, tenant::Quota};

    fn version(tenant: &Tenant, time: u64) -> Version {
        Version { val: tenant.encode(), marker: (time, PeerId::random()) }
    }

    fn merged(ours: &Version, theirs: &Version) -> Version {
        let mut merged = ours.clone();
        merge(&mut merged, theirs.clone());
        merged
    }

    fn with_replication(before: &Tenant, replication: Option<u64>, time: u64, may_rank: bool) -> Tenant {
        let mut tenant = Tenant { replication, ..before.clone() };
        tenant.note_changes(before, UnixMillis(time), may_rank);
        tenant
    }

    fn suspended() -> Tenant {
        Tenant { is_suspended: true, ..Tenant::default() }
    }

    #[test]
    fn a_new_replication_outlasts_a_concurrent_edit() {
        let changed = with_replication(&Tenant::default(), Some(3), 10, true);
        let both = merged(&version(&changed, 10), &version(&suspended(), 20));
        assert_eq!(Tenant::decode(&both.val), Some(Tenant { is_suspended: true, ..changed }));
    }

    fn edited(time: u64, edit: impl FnOnce(&mut Tenant)) -> Version {
        let mut tenant = Tenant::default();
        edit(&mut tenant);
        tenant.note_changes(&Tenant::default(), UnixMillis(time), true);
        version(&tenant, time)
    }

    #[test]
    fn a_suspension_and_a_quota_outlast_a_later_edit_of_another_setting() {
        let suspension = edited(10, |tenant| tenant.is_suspended = true);
        let bytes = edited(20, |tenant| tenant.quota.max_bytes = Some(9));
        let pins = edited(30, |tenant| tenant.quota.max_pins = Some(5));
        let all = Tenant::decode(&merged(&merged(&pins, &suspension), &bytes).val).unwrap();
        assert!(all.is_suspended);
        assert_eq!(all.quota, Quota { max_bytes: Some(9), max_pins: Some(5) });
    }

    #[test]
    fn a_later_replication_wins_though_its_clock_is_behind() {
        let first = with_replication(&Tenant::default(), Some(3), 10, true);
        for may_rank in [true, false] {
            let second = version(&with_replication(&first, None, 5, may_rank), 11);
            assert_eq!(merged(&version(&first, 10), &second), second);
        }
    }

    #[test]
    fn beside_older_writers_the_later_row_wins_whole() {
        let changed = version(&with_replication(&Tenant::default(), Some(3), 10, false), 10);
        let later = version(&suspended(), 20);
        assert_eq!(merged(&changed, &later), later);
    }

    #[test]
    fn tenants_merge_alike_in_any_order() {
        let plain = Tenant::default();
        let three = with_replication(&plain, Some(3), 10, true);
        let versions = [
            version(&three, 10),
            version(&with_replication(&plain, Some(2), 10, true), 10),
            version(&with_replication(&three, None, 30, true), 30),
            version(&with_replication(&plain, Some(4), 40, false), 40),
            version(&suspended(), 20),
            edited(10, |tenant| tenant.is_suspended = true),
            edited(15, |tenant| tenant.max_requests = Some(7)),
            version(&Tenant { removed: Some(UnixMillis(5)), is_removal_final: true, ..plain }, 5),
        ];
        for a in &versions {
            for b in &versions {
                let both = merged(a, b);
                assert_eq!(both, merged(b, a));
                assert_eq!(both, merged(&both, a));
                for c in &versions {
                    assert_eq!(merged(&both, c), merged(a, &merged(b, c)));
                }
            }
        }
    }
}
