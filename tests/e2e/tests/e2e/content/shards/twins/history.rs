//! What a history consists of, and the commands that each twin gets for it.

use std::fmt;

pub(super) const PEERS: usize = 3;

/// Two blocks do not fit into one shard, so the shards of a root spread over the peers.
pub(super) const BLOCK_SIZE: usize = 33_000;
const IN_SHARDS: &str = "--shard --shard-size 64KiB";

/// Distant expiries are multiples of this, so that a listing tells them apart however long a run takes.
pub(super) const EXPIRY_STEP_HOURS: i64 = 1000;

/// One of the two pins of a pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Twin {
    /// Never has shards.
    Whole,
    /// Gets the conversions, and so is whole at times.
    Sharded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Whole,
    Shards,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Factors {
    pub(super) min: i32,
    pub(super) max: i32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expiry {
    Never,
    /// After so many times [`EXPIRY_STEP_HOURS`].
    Distant(i64),
    /// After the last command of this round, and before its outage ends.
    Deadline,
}

/// What a user does. A `label` becomes the name of the pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Upload {
        label: u64,
        form: Form,
        factors: Factors,
    },
    Edit {
        label: Option<u64>,
        factors: Option<Factors>,
        expiry: Option<Expiry>,
    },
    /// For the whole twin, this is an edit.
    Convert {
        label: u64,
        form: Form,
        factors: Option<Factors>,
    },
    Remove,
    /// Must be refused, because only a name keeps the CID.
    RemoveInVain,
    Restore,
    Publish {
        copies: usize,
    },
    RemoveName,
}

/// Actions that go through one peer, one after the other.
#[derive(Debug, Clone)]
pub(super) struct Session {
    pub(super) peer: usize,
    pub(super) actions: Vec<Action>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outage {
    None,
    Killed(usize),
    CutOff(usize),
}

/// What happens to the cluster in one round.
#[derive(Debug, Clone, Copy)]
pub(super) struct Faults {
    pub(super) outage: Outage,
    /// This peer is killed right after the last command, amid its jobs, and started again at once.
    pub(super) crash: Option<usize>,
}

/// What happens to one pair in one round.
#[derive(Debug, Clone)]
pub(super) struct Turn {
    /// All peers hear of this before the outage.
    pub(super) before: Session,
    /// Whether the pins then get [`Expiry::Deadline`], of which all peers hear too.
    pub(super) has_deadline: bool,
    /// All peers hear of this conversion too, but the outage begins before its job is done, unless the test is too slow.
    pub(super) at_the_brink: Session,
    /// One for each side of the outage that takes commands.
    pub(super) during: Vec<Session>,
}

/// What the placeholders in a command stand for.
pub(super) struct Subject<'a> {
    pub(super) cid: &'a str,
    pub(super) file: &'a str,
    /// The name under which the twin is published.
    pub(super) site: &'a str,
    /// The time that is left until the deadline.
    pub(super) time_left: &'a str,
}

impl Action {
    pub(super) const SET_DEADLINE: Self =
        Self::Edit { label: None, factors: None, expiry: Some(Expiry::Deadline) };

    /// Returns the arguments of `cluster-ctl`.
    pub(super) fn arguments(self, twin: Twin, subject: &Subject<'_>) -> Vec<String> {
        let (words, last) = match self {
            Self::Upload { label, form, factors } => {
                let form = if twin == Twin::Sharded && form == Form::Shards { IN_SHARDS } else { "" };
                (format!("add -Q --chunker size-{BLOCK_SIZE} {form} --name n{label} {factors}"), subject.file)
            }
            Self::Edit { label, factors, expiry } => {
                let name = label.map(|label| format!("--name n{label}")).unwrap_or_default();
                let expiry = match expiry {
                    None => String::new(),
                    Some(Expiry::Never) => "--expire-in never".to_owned(),
                    Some(Expiry::Distant(steps)) => format!("--expire-in {}h", steps * EXPIRY_STEP_HOURS),
                    Some(Expiry::Deadline) => format!("--expire-in {}", subject.time_left),
                };
                (format!("pin edit --no-status {name} {} {expiry}", flags_of(factors)), subject.cid)
            }
            Self::Convert { label, form, factors } => {
                let command = match (twin, form) {
                    (Twin::Whole, _) => "edit".to_owned(),
                    (Twin::Sharded, Form::Whole) => "add --shard=false".to_owned(),
                    (Twin::Sharded, Form::Shards) => format!("add {IN_SHARDS}"),
                };
                (format!("pin {command} --no-status --name n{label} {}", flags_of(factors)), subject.cid)
            }
            Self::Remove | Self::RemoveInVain => ("pin rm --no-status".to_owned(), subject.cid),
            Self::Restore => ("pin restore".to_owned(), subject.cid),
            Self::Publish { copies } => (
                format!("publish --replication {copies} {}", subject.site),
                &*format!("/ipfs/{}", subject.cid),
            ),
            Self::RemoveName => ("name rm --force".to_owned(), subject.site),
        };
        words.split_whitespace().chain([last]).map(str::to_owned).collect()
    }
}

fn flags_of(factors: Option<Factors>) -> String {
    factors.map(|factors| factors.to_string()).unwrap_or_default()
}

impl fmt::Display for Factors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "--rmin={} --rmax={}", self.min, self.max)
    }
}

/// Shows the command of the sharded twin.
impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = Subject { cid: "$CID", file: "$FILE", site: "$SITE", time_left: "$DEADLINE" };
        let remark = if *self == Self::RemoveInVain { "  # must be refused" } else { "" };
        write!(f, "{}{remark}", self.arguments(Twin::Sharded, &subject).join(" "))
    }
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.actions.iter().try_for_each(|action| writeln!(f, "    peer {}: {action}", self.peer))
    }
}

impl Turn {
    /// Tells the round in the order in which it is run.
    pub(super) fn tell(&self, faults: Faults) -> String {
        let mut text = self.before.to_string();
        if self.has_deadline {
            text += &self.deadline().to_string();
        }
        text += &self.at_the_brink.to_string();
        match faults.outage {
            Outage::None => {}
            Outage::Killed(peer) => text += &format!("    peer {peer} is killed\n"),
            Outage::CutOff(peer) => text += &format!("    peer {peer} is cut off\n"),
        }
        text.extend(self.during.iter().map(Session::to_string));
        text.extend(faults.crash.map(|peer| format!("    peer {peer} crashes and restarts\n")));
        if self.has_deadline {
            text += "    the deadline passes\n";
        }
        text + "    all peers meet, and collect garbage\n"
    }

    /// Returns the session that sets the deadline.
    pub(super) fn deadline(&self) -> Session {
        Session { peer: self.before.peer, actions: vec![Action::SET_DEADLINE] }
    }
}
