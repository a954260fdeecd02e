//! Chooses what clients request, and for which pins.

use cluster_sim::raft::{If, Name, Outcome, Request};
use cluster_testkit::dice::Dice;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The number of pins that all clients contend for at any one time.
const SHARED: u64 = 6;
/// Maximum number of requests per pin. The linearizability check takes time exponential in this number.
const MOST_CALLS: usize = 16;
/// Maximum number of changes with an unknown outcome per pin, to keep the linearizability check fast.
const MOST_UNKNOWN: usize = 3;

/// The pins that clients currently work on, one per slot. Some slots are shared, and each client also has a private
/// slot. After [`MOST_CALLS`] requests, a slot's pin is replaced by a new one and must never change again.
#[derive(Debug, Default)]
pub(super) struct Slots(Mutex<Pins>);

#[derive(Debug, Default)]
struct Pins {
    next: usize,
    /// Maps each slot to the pin that its requests currently target. A pin is replaced after a limited number of
    /// requests.
    current: BTreeMap<u64, usize>,
    /// For each pin: how many requests it got, how many had an unknown outcome, and its last known name and ETag.
    used: BTreeMap<usize, Used>,
}

#[derive(Debug, Default)]
struct Used {
    calls: usize,
    unknown: usize,
    /// The pin's name and entity tag, from the latest response that included them.
    known: Option<(Name, String)>,
}

impl Slots {
    /// Picks the pin for a client's next request. Returns the pin's index and its last known name and ETag.
    pub(super) fn choose(&self, client: usize, dice: &mut Dice) -> (usize, Option<(Name, String)>) {
        let slot = if dice.chance(25) { dice.below(SHARED) } else { SHARED + client as u64 };
        let mut pins = self.0.lock();
        let current = pins.current.get(&slot).copied();
        let is_used_up = |key: &usize| {
            let used = pins.used.get(key);
            used.is_some_and(|used| used.calls >= MOST_CALLS || used.unknown >= MOST_UNKNOWN)
        };
        let key = match current.filter(|key| !is_used_up(key)) {
            Some(key) => key,
            None => {
                let key = pins.next;
                pins.next += 1;
                pins.current.insert(slot, key);
                key
            }
        };
        let used = pins.used.entry(key).or_default();
        used.calls += 1;
        (key, used.known.clone())
    }

    /// Records the outcome of a request for pin `key`: the pin's latest name and ETag, or that the outcome is unknown.
    pub(super) fn note(&self, key: usize, request: Request, outcome: Outcome, tag: Option<&str>) {
        let mut pins = self.0.lock();
        let used = pins.used.entry(key).or_default();
        match (request, outcome, tag) {
            (Request::Read, Outcome::Is(Some(name)), Some(tag))
            | (Request::Pin(..), Outcome::Done { name, .. }, Some(tag)) => {
                used.known = Some((name, tag.to_owned()))
            }
            (Request::Pin(..) | Request::Unpin(..), Outcome::Nothing, _) => used.unknown += 1,
            _ => {}
        }
    }

    /// Returns how many pins were used.
    pub(super) fn count(&self) -> usize {
        self.0.lock().next
    }
}

/// A randomly chosen kind of request. [`PlannedRequest::request`] turns it into a concrete request.
#[derive(Debug, Clone, Copy)]
pub(super) struct PlannedRequest {
    kind: Kind,
    condition: If,
    pub(super) has_id: bool,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Read,
    Pin,
    Unpin,
}

impl PlannedRequest {
    pub(super) fn draw(dice: &mut Dice, known: Option<Name>) -> Self {
        let kind = match dice.below(100) {
            0..15 => Kind::Read,
            15..75 => Kind::Pin,
            _ => Kind::Unpin,
        };
        let condition = match (dice.below(100), known, kind) {
            (0..15, Some(name), _) => If::Is(name),
            (15..25, _, Kind::Pin) => If::Absent,
            _ => If::Always,
        };
        Self { kind, condition, has_id: dice.chance(60) && !matches!(kind, Kind::Read) }
    }

    /// Builds the request. `number` is used as the pin's name and, if `has_id` is set, as the idempotency key.
    pub(super) fn request(self, number: u64) -> Request {
        let id = self.has_id.then_some(number);
        match self.kind {
            Kind::Read => Request::Read,
            Kind::Pin => Request::Pin(number, self.condition, id),
            Kind::Unpin => Request::Unpin(self.condition, id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_gives_the_same_wishes_of_all_kinds() {
        let requests = |seed| {
            let mut dice = Dice::new(seed);
            (0..300)
                .map(|number| PlannedRequest::draw(&mut dice, Some(7)).request(number))
                .collect::<Vec<_>>()
        };
        assert_eq!(requests(5), requests(5));
        assert_ne!(requests(5), requests(6));
        for wanted in [
            |request: &Request| *request == Request::Read,
            |request: &Request| matches!(request, Request::Pin(_, If::Absent, Some(_))),
            |request: &Request| matches!(request, Request::Pin(_, If::Is(7), None)),
            |request: &Request| matches!(request, Request::Unpin(If::Always, None)),
        ] {
            assert!(requests(5).iter().any(wanted));
        }
    }

    #[test]
    fn a_pin_is_replaced_after_many_requests_or_unknown_outcomes() {
        let slots = Slots::default();
        let mut dice = Dice::new(1);
        for _ in 0..200 {
            slots.choose(0, &mut dice);
        }
        assert!((12..30).contains(&slots.count()), "{}", slots.count());
        let key = slots.count() - 1;
        for _ in 0..MOST_UNKNOWN {
            slots.note(key, Request::Pin(1, If::Always, None), Outcome::Nothing, None);
        }
        assert!((0..200).all(|_| slots.choose(0, &mut dice).0 != key));
    }
}
