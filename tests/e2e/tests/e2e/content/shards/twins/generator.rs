//! Makes histories from a seed. It draws actions at random, and keeps those to which the model gives an outcome.
//!
//! Besides what the model leaves out, there is no history in which:
//!
//! * garbage is collected during a partition, or between a removal and a restore of one round. What is left then depends on
//!   the holders and on timing (reference/shards.md#concurrent-changes);
//! * two connected peers change a pin before each has heard of the other's change. The twins could see different orders;
//! * a name is on every peer, because that raises the factors of a whole pin only (reference/shards.md#names).

use super::{
    history::{Action, Expiry, Factors, Faults, Form, Outage, PEERS, Session, Turn},
    model::State,
};
use cluster_testkit::dice::Dice;

const FACTORS: [Factors; 6] = [
    Factors { min: 1, max: 1 },
    Factors { min: 1, max: 3 },
    Factors { min: 2, max: 2 },
    Factors { min: 2, max: 3 },
    Factors { min: 3, max: 3 },
    Factors { min: -1, max: -1 },
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Consensus {
    Crdt,
    Raft,
}

/// A larger plan begins with the rounds and the pairs of a smaller one of the same seed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    pub(super) rounds: usize,
    pub(super) pairs: u64,
}

/// All that one cluster goes through.
pub(super) struct Plan {
    pub(super) seed: u64,
    pub(super) consensus: Consensus,
    pub(super) rounds: Vec<Faults>,
    pub(super) histories: Vec<History>,
}

/// All that one pair goes through.
pub(super) struct History {
    pub(super) number: u64,
    pub(super) upload: Session,
    /// One for each round.
    pub(super) turns: Vec<Turn>,
    /// What holds after each round.
    pub(super) outcomes: Vec<State>,
}

impl Plan {
    pub(super) fn generate(seed: u64, consensus: Consensus, size: Size) -> Self {
        let rounds = draw_rounds(Dice::part(seed, 0), size.rounds);
        let history = |number| {
            let mut dice = Dice::part(seed, number + 1);
            let likes_conversions = dice.chance(40);
            Author { dice, consensus, likes_conversions, labels: 0 }.history(number, &rounds)
        };
        let histories = (0..size.pairs).map(history).collect();
        Self { seed, consensus, rounds, histories }
    }
}

/// Deals the outages from a deck, so that even a few rounds have different ones.
fn draw_rounds(mut dice: Dice, count: usize) -> Vec<Faults> {
    let mut deck = Vec::new();
    let draw = |_| {
        if deck.is_empty() {
            deck.extend([Outage::None, Outage::Killed(dice.index(PEERS))]);
            deck.extend([Outage::CutOff(dice.index(PEERS)), Outage::CutOff(dice.index(PEERS))]);
        }
        let outage = deck.swap_remove(dice.index(deck.len()));
        let victim = dice.index(PEERS);
        let crashes = dice.chance(50) && outage != Outage::Killed(victim);
        Faults { outage, crash: crashes.then_some(victim) }
    };
    (0..count).map(draw).collect()
}

/// Writes the history of one pair.
struct Author {
    dice: Dice,
    consensus: Consensus,
    /// With an even mix of all actions, conversions would seldom meet each other or an expiry.
    likes_conversions: bool,
    /// How many names of pins it has used.
    labels: u64,
}

impl Author {
    fn history(mut self, number: u64, rounds: &[Faults]) -> History {
        let first = self.upload();
        let upload = Session { peer: self.dice.index(PEERS), actions: vec![first] };
        let mut state = State::NEW.after(first, PEERS).unwrap().spread();
        let mut history = History { number, upload, turns: Vec::new(), outcomes: Vec::new() };
        while let Some(faults) = rounds.get(history.turns.len()) {
            if let Some((turn, outcome)) = self.turn(state, faults.outage) {
                state = outcome;
                history.turns.push(turn);
                history.outcomes.push(outcome);
            }
        }
        history
    }

    /// Returns a turn and its outcome, unless that is unspecified.
    fn turn(&mut self, mut state: State, outage: Outage) -> Option<(Turn, State)> {
        let all = Vec::from_iter(0..PEERS);
        let before = self.session(&mut state, &all, 2);
        let has_deadline = state.is_pinned && self.dice.chance(35);
        if has_deadline {
            state = state.after(Action::SET_DEADLINE, PEERS)?;
        }
        let at_the_brink = self.late_conversion(&mut state, before.peer);
        state = state.spread();

        let all_but = |absent| Vec::from_iter((0..PEERS).filter(|peer| *peer != absent));
        let sides = match (outage, self.consensus) {
            (Outage::None, _) => vec![all],
            (Outage::CutOff(peer), Consensus::Crdt) => vec![all_but(peer), vec![peer]],
            // Raft refuses all changes without a majority.
            (Outage::CutOff(peer), Consensus::Raft) | (Outage::Killed(peer), _) => vec![all_but(peer)],
        };
        let mut during = Vec::new();
        let mut merged = None;
        for side in sides {
            let mut own = state;
            during.push(self.session(&mut own, &side, 3));
            merged = Some(merged.map_or(Some(own), |other| own.merged(other))?);
        }
        // The order matters where the later change wins.
        if self.dice.chance(50) {
            during.reverse();
        }
        Some((Turn { before, has_deadline, at_the_brink, during }, merged?.at_rest()))
    }

    /// Draws at most one conversion, and applies it to `state`.
    fn late_conversion(&mut self, state: &mut State, peer: usize) -> Session {
        let action = self.conversion(if state.may_be_whole { Form::Shards } else { Form::Whole });
        let is_wanted = self.likes_conversions && self.dice.chance(50);
        let next = state.after(action, PEERS).filter(|_| is_wanted);
        *state = next.unwrap_or(*state);
        Session { peer, actions: Vec::from_iter(next.map(|_| action)) }
    }

    /// Draws up to `most` actions for one peer of `side`, and applies them to `state`.
    fn session(&mut self, state: &mut State, side: &[usize], most: usize) -> Session {
        let peer = side[self.dice.index(side.len())];
        let length = self.dice.index(most + 1);
        let mut actions = Vec::new();
        while actions.len() < length {
            let action = self.action(*state);
            if let Some(next) = state.after(action, side.len()) {
                *state = next;
                actions.push(action);
            }
        }
        Session { peer, actions }
    }

    /// Prefers the actions that leave something to compare: most pins should keep their content and their options.
    fn action(&mut self, state: State) -> Action {
        let is_focused = self.likes_conversions && state.is_pinned;
        if state.is_pinned && state.may_be_whole && self.dice.chance(if is_focused { 80 } else { 30 }) {
            return self.conversion(Form::Shards);
        }
        if state.is_pinned && state.expiry == Expiry::Deadline && self.dice.chance(60) {
            return Action::Edit { label: None, factors: None, expiry: Some(self.expiry()) };
        }
        if state.is_pinned && !state.has_known_options && self.dice.chance(70) {
            let label = Some(self.label());
            return Action::Edit { label, factors: Some(self.factors()), expiry: Some(self.expiry()) };
        }
        if is_focused && self.dice.chance(80) {
            let form = if self.dice.chance(60) { Form::Whole } else { Form::Shards };
            return self.conversion(form);
        }
        match self.dice.below(100) {
            0..20 => Action::Edit {
                label: self.dice.chance(70).then(|| self.label()),
                factors: self.dice.chance(50).then(|| self.factors()),
                expiry: self.dice.chance(40).then(|| self.expiry()),
            },
            20..35 => self.conversion(Form::Shards),
            35..55 => self.conversion(Form::Whole),
            55..68 => Action::Remove,
            68..70 => Action::RemoveInVain,
            70..82 if state.has_content || self.dice.chance(25) => Action::Restore,
            70..86 => self.upload(),
            86..95 => Action::Publish { copies: 1 + self.dice.index(PEERS) },
            _ => Action::RemoveName,
        }
    }

    fn upload(&mut self) -> Action {
        let form = if self.dice.chance(65) { Form::Shards } else { Form::Whole };
        Action::Upload { label: self.label(), form, factors: self.factors() }
    }

    fn conversion(&mut self, form: Form) -> Action {
        let has_factors = form == Form::Whole || self.dice.chance(50);
        Action::Convert { label: self.label(), form, factors: has_factors.then(|| self.factors()) }
    }

    fn factors(&mut self) -> Factors {
        FACTORS[self.dice.index(FACTORS.len())]
    }

    fn expiry(&mut self) -> Expiry {
        [Expiry::Never, Expiry::Never, Expiry::Distant(1), Expiry::Distant(2)][self.dice.index(4)]
    }

    fn label(&mut self) -> u64 {
        self.labels += 1;
        self.labels
    }
}
