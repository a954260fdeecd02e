//! What the manual promises of a pin after a history, whatever its form.
//!
//! The generator uses this to leave out what has no specified outcome. The comparison uses it to know what to wait for,
//! since two twins can also be equal halfway through a change.

use super::history::{Action, Expiry, Factors, Form, PEERS};

#[derive(Debug, Clone, Copy)]
pub(super) struct State {
    /// Whether the operator has a pin of their own.
    pub(super) is_pinned: bool,
    /// The copies that a name asks for.
    pub(super) published: Option<usize>,
    pub(super) has_content: bool,
    /// False while the name, the factors and the expiry may be those of either of two edits.
    pub(super) has_known_options: bool,
    pub(super) expiry: Expiry,
    /// Whether the sharded twin is whole, or may be so after two concurrent changes.
    pub(super) may_be_whole: bool,
    /// Whether the pin was written since the peers last met.
    is_written: bool,
    /// Whether a name kept it too when they last met.
    was_published: bool,
}

impl State {
    pub(super) const NEW: Self = Self {
        is_pinned: false,
        published: None,
        has_content: false,
        has_known_options: true,
        expiry: Expiry::Never,
        may_be_whole: false,
        is_written: false,
        was_published: false,
    };

    pub(super) fn is_listed(self) -> bool {
        self.is_pinned || self.published.is_some()
    }

    /// Applies an action through a peer that reaches so many peers, itself included. `None` if it cannot be part of a history.
    pub(super) fn after(self, action: Action, reachable: usize) -> Option<Self> {
        // Whether fewer peers will do depends on who the holders are, which the allocator chooses freely.
        let fits = |factors: Factors| factors.min <= reachable as i32;
        let written = Self { is_pinned: true, is_written: true, ..self };
        match action {
            // Of a pinned CID, an upload keeps the name if it asks for the other form, and so treats the twins differently.
            Action::Upload { form, factors, .. } => (!self.is_listed() && fits(factors)).then_some(Self {
                has_content: true,
                has_known_options: true,
                expiry: Expiry::Never,
                may_be_whole: form == Form::Whole,
                ..written
            }),
            Action::Edit { label, factors, expiry } => {
                // An edit that changes nothing need not be written, and so need not beat a removal.
                let changes_expiry = expiry.is_some_and(|expiry| expiry != self.expiry);
                let is_change = label.is_some()
                    || expiry == Some(Expiry::Deadline)
                    || (changes_expiry && self.has_known_options);
                let sets_all = label.is_some() && factors.is_some() && expiry.is_some();
                (self.is_pinned && is_change && factors.is_none_or(fits)).then_some(Self {
                    has_known_options: self.has_known_options || sets_all,
                    expiry: expiry.unwrap_or(self.expiry),
                    ..written
                })
            }
            Action::Convert { form: Form::Shards, factors, .. } => (self.is_pinned
                && factors.is_none_or(fits))
            .then_some(Self { may_be_whole: false, ..written }),
            Action::Convert { form: Form::Whole, factors, .. } => {
                (self.is_pinned && !self.may_be_whole && factors.is_some_and(fits))
                    .then_some(Self { may_be_whole: true, ..written })
            }
            Action::Remove => self.is_pinned.then_some(Self { is_pinned: false, ..self }),
            Action::RemoveInVain => (self.is_listed() && !self.is_pinned).then_some(self),
            Action::Restore => (!self.is_listed()).then_some(written),
            // Publishing waits for copies. Whether they can be made in an outage depends on the holders again.
            Action::Publish { copies } => {
                let can_publish = self.is_pinned && self.has_content && reachable == PEERS;
                (can_publish && self.published.is_none()).then_some(Self { published: Some(copies), ..self })
            }
            Action::RemoveName => self.published.map(|_| Self { published: None, ..self }),
        }
    }

    /// Merges what two sides have done without hearing of each other. `None` if it is open whether the content stays.
    pub(super) fn merged(self, other: Self) -> Option<Self> {
        let has_new_pin = |side: Self| side.is_pinned && side.is_written;
        let merged = match (has_new_pin(self), has_new_pin(other)) {
            // Which of two edits wins is unspecified: for whole pins, it depends on the height of each side's history.
            (true, true) if self.expiry == Expiry::Deadline || other.expiry == Expiry::Deadline => {
                return None;
            }
            (true, true) => Self {
                has_known_options: false,
                has_content: self.has_content || other.has_content,
                may_be_whole: self.may_be_whole || other.may_be_whole,
                ..self
            },
            // Of two edits of a claim, the later one replaces the other. So it is open whether the removal has seen both.
            (true, false) | (false, true) if self.was_published && self.is_written && other.is_written => {
                return None;
            }
            // An edit beats a removal or an expiry that has not seen it.
            (true, false) => self,
            (false, true) => other,
            (false, false) => Self {
                is_pinned: self.is_pinned && other.is_pinned,
                is_written: self.is_written || other.is_written,
                may_be_whole: self.may_be_whole || other.may_be_whole,
                ..self
            },
        };
        // Content that only the loser has uploaded is garbage, and the winner's fetch races with the collection.
        let has_stray_content = !merged.has_content && (self.has_content || other.has_content);
        let published = self.published.and(other.published);
        (!(merged.is_pinned && has_stray_content)).then_some(Self { published, ..merged })
    }

    /// Returns the state once all peers have heard of all changes.
    pub(super) fn spread(self) -> Self {
        // A peer that hears of an edit and of a removal at once may remember either version for `pin restore`.
        let is_vague = self.is_written && !self.is_pinned;
        Self {
            has_known_options: self.has_known_options && !is_vague,
            is_written: false,
            was_published: self.published.is_some(),
            ..self
        }
    }

    /// Returns the state at the end of a round: its deadline has passed, and garbage was collected.
    pub(super) fn at_rest(mut self) -> Self {
        if self.expiry == Expiry::Deadline {
            self.is_pinned = false;
            self.expiry = Expiry::Never;
        }
        self.has_content &= self.is_listed();
        self.spread()
    }
}
