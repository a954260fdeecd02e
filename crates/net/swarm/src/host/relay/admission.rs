//! Decides how many circuits a relay carries, and for whom.

use cluster_core::PeerId;
use std::sync::{Arc, Weak};

/// Maximum number of circuits of one class for an untrusted peer, so that it cannot take all slots.
const MAX_PER_UNTRUSTED_PEER: usize = 8;

/// What a circuit may use, in ascending order. Each class has its own slots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Class {
    /// Neither end is trusted. The circuit lasts just long enough for hole punching.
    Limited,
    /// One end is trusted. These circuits share a bandwidth cap.
    Throttled,
    /// Both ends are trusted.
    Unlimited,
}

impl Class {
    pub(super) fn of(untrusted_ends: usize) -> Self {
        match untrusted_ends {
            0 => Self::Unlimited,
            1 => Self::Throttled,
            _ => Self::Limited,
        }
    }

    fn slots(self) -> usize {
        match self {
            Self::Limited => 32,
            Self::Throttled => 64,
            Self::Unlimited => 1024,
        }
    }
}

/// The permit for one circuit, released on drop.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) class: Class,
    untrusted_ends: Vec<PeerId>,
}

#[derive(Debug, Default)]
pub(super) struct Admission(Vec<Weak<Slot>>);

impl Admission {
    /// Takes a slot. If its class is full, the circuit is limited, which still lets a newcomer redeem an invitation.
    pub(super) fn admit(&mut self, untrusted_ends: Vec<PeerId>) -> Option<Arc<Slot>> {
        self.0.retain(|slot| slot.strong_count() > 0);
        let has_room = |class: &Class| {
            let taken = || self.0.iter().filter_map(Weak::upgrade).filter(|slot| slot.class == *class);
            let taken_by = |peer| taken().filter(|slot| slot.untrusted_ends.contains(peer)).count();
            taken().count() < class.slots()
                && untrusted_ends.iter().all(|peer| taken_by(peer) < MAX_PER_UNTRUSTED_PEER)
        };
        let class = [Class::of(untrusted_ends.len()), Class::Limited].into_iter().find(has_room)?;
        let slot = Arc::new(Slot { class, untrusted_ends });
        self.0.push(Arc::downgrade(&slot));
        Some(slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::iter::from_fn;

    #[test]
    fn volunteers_cannot_take_the_slots_of_others() {
        let mut admission = Admission::default();
        let greedy = PeerId::random();
        let of_one = Vec::from_iter(from_fn(|| admission.admit(vec![greedy])));
        let of_many = Vec::from_iter(from_fn(|| admission.admit(vec![PeerId::random()])));
        assert_eq!((of_one.len(), of_many.len()), (8 + 8, 56 + 24));
        assert_eq!((of_many[55].class, of_many[56].class), (Class::Throttled, Class::Limited));
        assert_eq!(admission.admit(Vec::new()).unwrap().class, Class::Unlimited);
        drop(of_one);
        assert_eq!(admission.admit(vec![greedy]).unwrap().class, Class::Throttled);
    }
}
