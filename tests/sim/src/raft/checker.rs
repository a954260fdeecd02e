//! Checks that the client history of one pin is linearizable: some sequential order of the requests must produce the
//! responses that the clients received.
//!
//! `todc-utils` searches for that order (Wing and Gong's algorithm, with Lowe's cache). The sequential specification
//! below deliberately shares no code with the production logic in `pinset::plan`.

use super::history::{Call, If, Name, Outcome, Request};
use anyhow::{Result, bail, ensure};
use std::{collections::BTreeMap, fmt::Write as _};
use todc_utils::{
    linearizability::{
        WGLChecker,
        history::{Action, History},
    },
    specifications::Specification,
};

/// The state of a pin: its name, or `None` if it does not exist.
type Register = Option<Name>;

/// One operation to linearize: a change or a read. Retries with the same request ID count as a single step.
#[derive(Debug, Clone, Copy)]
struct Step {
    request: Request,
    outcome: Outcome,
    began: u64,
    /// The latest time at which the step can have taken effect; `None` if there is no upper bound.
    ended: Option<u64>,
}

struct Rules;

fn holds(register: Register, condition: If) -> bool {
    match condition {
        If::Always => true,
        If::Absent => register.is_none(),
        If::Is(name) => register == Some(name),
    }
}

fn carry_out(request: Request, register: Register) -> (Outcome, Register) {
    let done = |name| Outcome::Done { name, repeated: false };
    match (request, register) {
        (Request::Read, _) => (Outcome::Is(register), register),
        (Request::Pin(_, condition, _) | Request::Unpin(condition, _), _) if !holds(register, condition) => {
            (Outcome::Differs, register)
        }
        (Request::Pin(name, ..), _) => (done(name), Some(name)),
        (Request::Unpin(..), Some(name)) => (done(name), None),
        (Request::Unpin(..), None) => (Outcome::NotPinned, register),
    }
}

impl Specification for Rules {
    type State = Register;
    type Operation = Step;

    fn init() -> Register {
        None
    }

    fn apply(step: &Step, register: &Register) -> (bool, Register) {
        let (outcome, next) = carry_out(step.request, *register);
        if step.outcome == Outcome::Nothing || step.outcome == outcome {
            (true, next)
        } else {
            (false, *register)
        }
    }
}

/// Converts client requests into steps for the linearizability check. Retries with the same request ID are merged into
/// one step, because the change is applied at most once.
fn steps(calls: &[Call]) -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    let mut attempts: BTreeMap<u64, Vec<&Call>> = BTreeMap::new();
    for call in calls.iter().filter(|call| call.outcome != Outcome::NotDone) {
        match (call.request, call.outcome) {
            // A read that never returned a result does not constrain the order.
            (Request::Read, Outcome::Nothing) => {}
            (
                Request::Pin(.., Some(id)) | Request::Unpin(_, Some(id)),
                Outcome::Nothing | Outcome::Done { .. },
            ) => {
                attempts.entry(id).or_default().push(call);
            }
            _ => steps.push(Step {
                request: call.request,
                outcome: call.outcome,
                began: call.began,
                ended: call.ended,
            }),
        }
    }
    for (id, calls) in attempts {
        let firsts =
            calls.iter().filter(|call| matches!(call.outcome, Outcome::Done { repeated: false, .. }));
        ensure!(firsts.count() <= 1, "request {id} was carried out twice");
        let repeated = |call: &&&Call| matches!(call.outcome, Outcome::Done { repeated: true, .. });
        if let Some(call) = calls.iter().find(repeated) {
            let is_second = calls.iter().any(|other| other.began < call.began);
            ensure!(is_second, "request {id} was answered as a repetition, but it is the first");
        }
        let done = calls.iter().find_map(|call| match call.outcome {
            Outcome::Done { name, .. } => Some((Outcome::Done { name, repeated: false }, call.ended)),
            _ => None,
        });
        let (outcome, ended) = done.unwrap_or((Outcome::Nothing, None));
        let began = calls.iter().map(|call| call.began).min().unwrap_or_default();
        steps.push(Step { request: calls[0].request, outcome, began, ended });
    }
    Ok(steps)
}

/// Returns whether some sequential order of `steps` produces the responses that the clients received.
fn is_explained(steps: &[Step]) -> bool {
    if steps.is_empty() {
        return true;
    }
    let mut events = Vec::new();
    for (process, step) in steps.iter().enumerate() {
        events.push((step.began, process, Action::Call(*step)));
        // A step with an unknown outcome may take effect at any time, so it ends at `u64::MAX`. This also covers a step
        // that never takes effect, which is indistinguishable from one that comes last.
        events.push((step.ended.unwrap_or(u64::MAX), process, Action::Response(*step)));
    }
    events.sort_by_key(|(at, process, _)| (*at, *process));
    let history = events.into_iter().map(|(_, process, action)| (process, action)).collect();
    WGLChecker::<Rules>::is_linearizable(History::from_actions(history))
}

/// Drops each read whose time span encloses another read with the same result. The outer read is redundant, because it
/// can be linearized at the same point as the inner read.
fn without_needless_reads(steps: Vec<Step>) -> Vec<Step> {
    let is_around = |outer: &Step, inner: &Step| {
        outer.outcome == inner.outcome && outer.began < inner.began && outer.ended > inner.ended
    };
    let is_needless =
        |step: &Step| steps.iter().any(|other| other.request == Request::Read && is_around(step, other));
    steps.iter().copied().filter(|step| step.request != Request::Read || !is_needless(step)).collect()
}

/// Given the changes whose outcome is unknown, returns the subsets to try as "the changes that took effect".
///
/// Small subsets come first: they usually suffice, and each extra step doubles the search time. Among changes with the
/// same kind and precondition, a subset always takes the earliest, since an earlier change can stand in for a later
/// one.
fn fewest_first(mut steps: Vec<Step>) -> Vec<Vec<Step>> {
    steps.sort_by_key(|step| step.began);
    let mut alike: Vec<Vec<Step>> = Vec::new();
    for step in steps {
        match alike.iter_mut().find(|group| request_the_same(group[0].request, step.request)) {
            Some(group) => group.push(step),
            None => alike.push(vec![step]),
        }
    }
    let mut choices = vec![Vec::new()];
    for group in alike {
        let longer = |choice: &Vec<Step>| -> Vec<Vec<Step>> {
            (0..=group.len()).map(|count| [choice.as_slice(), &group[..count]].concat()).collect()
        };
        choices = choices.iter().flat_map(longer).collect();
    }
    choices.sort_by_key(Vec::len);
    choices
}

fn request_the_same(one: Request, other: Request) -> bool {
    match (one, other) {
        (Request::Pin(_, one, _), Request::Pin(_, other, _))
        | (Request::Unpin(one, _), Request::Unpin(other, _)) => one == other,
        _ => false,
    }
}

/// Checks that the history of requests and responses for one pin is linearizable.
///
/// # Errors
/// If the requests are not linearizable. The error lists them.
pub fn check(key: usize, calls: &[Call]) -> Result<()> {
    let mut steps = steps(calls)?;
    // Each pin request sets a unique name, so it must have taken effect by the time any client saw that name. This
    // gives an end time to some requests whose outcome is unknown.
    let seen: BTreeMap<Name, u64> = calls
        .iter()
        .rev()
        .filter_map(|call| match (call.request, call.outcome) {
            (Request::Read, Outcome::Is(Some(name))) | (Request::Unpin(..), Outcome::Done { name, .. }) => {
                Some((name, call.ended?))
            }
            _ => None,
        })
        .fold(BTreeMap::new(), |mut seen, (name, at)| {
            let first = seen.entry(name).or_insert(at);
            *first = at.min(*first);
            seen
        });
    for step in &mut steps {
        if let Request::Pin(name, ..) = step.request
            && step.outcome == Outcome::Nothing
        {
            step.ended = seen.get(&name).copied();
        }
    }
    let (known, unknown): (Vec<Step>, Vec<Step>) = steps.into_iter().partition(|step| step.ended.is_some());
    let known = without_needless_reads(known);
    if fewest_first(unknown).into_iter().any(|chosen| is_explained(&[known.as_slice(), &chosen].concat())) {
        return Ok(());
    }
    let mut text = String::new();
    for call in calls {
        let ended = call.ended.map_or_else(|| "-".to_owned(), |at| at.to_string());
        // Writing to a string cannot fail.
        let _ = write!(
            text,
            "\n  [{:>4}, {ended:>4}] client {} at peer {}: {:?} -> {:?}",
            call.began, call.client, call.peer, call.request, call.outcome
        );
    }
    bail!("what clients were told of pin {key} is not linearizable:{text}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(request: Request, began: u64, ended: u64, outcome: Outcome) -> Call {
        let ended = (outcome != Outcome::Nothing).then_some(ended);
        Call { client: 0, peer: 0, key: 0, request, began, ended, outcome }
    }

    const fn done(name: Name) -> Outcome {
        Outcome::Done { name, repeated: false }
    }

    #[test]
    fn a_possible_history_is_accepted() {
        let pin = |name, id| Request::Pin(name, If::Always, id);
        let history = [
            call(pin(1, Some(7)), 1, 0, Outcome::Nothing),
            call(pin(1, Some(7)), 2, 5, Outcome::Done { name: 1, repeated: true }),
            call(Request::Read, 3, 6, Outcome::Is(Some(1))),
            call(Request::Pin(2, If::Is(1), None), 7, 8, done(2)),
            call(Request::Unpin(If::Always, None), 9, 0, Outcome::Nothing),
            call(Request::Read, 10, 11, Outcome::Is(Some(2))),
            call(Request::Read, 12, 13, Outcome::Is(None)),
            call(Request::Unpin(If::Always, None), 14, 15, Outcome::NotPinned),
            call(Request::Pin(3, If::Is(2), None), 16, 17, Outcome::Differs),
        ];
        check(0, &history).unwrap();
    }

    #[test]
    fn impossible_histories_are_found() {
        let pin = |name| Request::Pin(name, If::Always, None);
        let histories = [
            // An acknowledged change is lost.
            vec![call(pin(1), 1, 2, done(1)), call(Request::Read, 3, 4, Outcome::Is(None))],
            // A read returns a stale value.
            vec![
                call(pin(1), 1, 2, done(1)),
                call(pin(2), 3, 4, done(2)),
                call(Request::Read, 5, 6, Outcome::Is(Some(1))),
            ],
            // One read sees a change, but a later read does not.
            vec![
                call(pin(1), 1, 0, Outcome::Nothing),
                call(Request::Read, 2, 3, Outcome::Is(Some(1))),
                call(Request::Read, 4, 5, Outcome::Is(None)),
            ],
            // A precondition was ignored.
            vec![call(pin(1), 1, 2, done(1)), call(Request::Pin(2, If::Absent, None), 3, 4, done(2))],
            // A request was carried out twice.
            vec![
                call(Request::Pin(1, If::Always, Some(7)), 1, 2, done(1)),
                call(Request::Pin(1, If::Always, Some(7)), 3, 4, done(1)),
            ],
            // A request was carried out, although the answer says that it was not.
            vec![call(pin(1), 1, 2, Outcome::NotDone), call(Request::Read, 3, 4, Outcome::Is(Some(1)))],
        ];
        for history in histories {
            assert!(check(0, &history).is_err(), "{history:?}");
        }
    }
}
