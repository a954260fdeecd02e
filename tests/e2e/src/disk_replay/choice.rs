//! Chooses the positions in a system call trace at which to simulate power cuts.

use super::{
    cut::{Cut, Loss, NameModel},
    event::Position,
    recording::Recording,
};
use cluster_testkit::dice::Dice;

/// Picks `count` random points in a recording at which to cut the power. About a third are taken from `answers`, the
/// positions at which the program acknowledged operations. Another third are at or soon after a sync or a directory
/// change, and the rest can be anywhere.
pub fn choose_cuts(
    recording: &Recording,
    answers: &[Position],
    names: NameModel,
    count: usize,
    seed: u64,
) -> Vec<Cut> {
    let corners = recording.corners();
    let mut cuts = Vec::with_capacity(count);
    for index in 0..count {
        let mut dice = Dice::part(seed, index as u64);
        let loss = [Loss::Dropped, Loss::Torn, Loss::Reordered][index % 3];
        let position = match dice.below(3) {
            0 if !answers.is_empty() => answers[dice.index(answers.len())],
            1 if !corners.is_empty() => corners[dice.index(corners.len())] + dice.below(3),
            _ => 1 + dice.below(recording.last()),
        };
        cuts.push(Cut { position: position.min(recording.last()), loss, names, seed: dice.next_u64() });
    }
    cuts
}
