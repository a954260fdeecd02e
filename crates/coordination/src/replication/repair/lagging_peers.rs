//! Finds the peers that have not heard of some of their pins. Such a peer reports no failure, and still lacks the copies.

use super::{
    RepairService,
    content_health::{Evidence, assigned},
    survey::Answers,
};
use cluster_core::{
    PeerId,
    pinset::{counters::Counters, holder_sets::HolderSet},
    planner::{Census, Situation},
    ports::cluster_api::ApiError,
};
use std::time::Duration;

/// How long a peer is given to hear of the latest pins.
const CATCHING_UP: Duration = Duration::from_secs(1);

/// Pins that have the same holders, and that the same ones of those lack.
struct Group<'a> {
    set: &'a HolderSet,
    pins: u64,
    lacking: Vec<PeerId>,
}

impl RepairService {
    /// Lists the peers that know of fewer pins than they should hold, and go on doing so, each with the difference.
    pub(super) async fn find_lagging_peers(
        &self,
        situation: &Situation,
        at_start: &Counters,
        answers: &mut Answers,
    ) -> Result<Vec<(PeerId, u64)>, ApiError> {
        let suspects = unheard_pins(answers, at_start, at_start);
        if suspects.is_empty() {
            return Ok(suspects);
        }
        tokio::time::sleep(CATCHING_UP).await;
        let before_asking = self.counters().await?;
        answers.extend(self.ask(situation, |peer| suspects.iter().any(|(suspect, _)| suspect == peer)).await);
        let after_asking = self.counters().await?;

        // While pins come and go, a peer that keeps up knows as many as there were at one of these moments.
        let mut lagging = unheard_pins(answers, at_start, &after_asking);
        let lagging_lately = unheard_pins(answers, &before_asking, &after_asking);
        lagging.retain(|(peer, _)| lagging_lately.iter().any(|(other, _)| other == peer));
        Ok(lagging)
    }
}

/// Lists the peers that know of fewer pins than they had at both times, each with the difference.
fn unheard_pins(answers: &Answers, earlier: &Counters, later: &Counters) -> Vec<(PeerId, u64)> {
    let differences = answers.iter().filter_map(|(peer, answer)| {
        let known = answer.holdings.as_ref()?.assigned;
        let expected = assigned(earlier, peer).min(assigned(later, peer));
        (known < expected).then(|| (*peer, expected - known))
    });
    differences.collect()
}

/// Counts the copies of the whole pins, as if each running peer had all pins that it has heard of.
pub(super) fn count_without_lagging(evidence: &Evidence) -> Census {
    let living = &evidence.living;
    let mut groups = Vec::from_iter(evidence.whole_pins.iter().map(|(set, pins)| Group {
        set,
        pins: *pins,
        lacking: Vec::new(),
    }));
    for &(peer, unheard) in &evidence.unheard_pins {
        // Nobody can tell which pins these are, so the ones with the fewest spare copies are assumed.
        groups.sort_by_cached_key(|group| {
            living.copies(group.set, &group.lacking).saturating_sub(group.set.min)
        });
        let lacked = split_off(&mut groups, peer, unheard);
        groups.extend(lacked);
    }
    let mut census = Census::default();
    for group in &groups {
        census.count(group.pins.cast_signed(), &living.judge(group.set, &group.lacking, &[]));
    }
    census
}

/// Takes the first `count` pins of `peer` out of `groups`, and returns them as groups that this peer lacks.
fn split_off<'a>(groups: &mut [Group<'a>], peer: PeerId, mut count: u64) -> Vec<Group<'a>> {
    let mut lacked = Vec::new();
    for group in groups.iter_mut().filter(|group| group.set.peers.contains(&peer)) {
        let pins = count.min(group.pins);
        group.pins -= pins;
        count -= pins;
        if pins > 0 {
            lacked.push(Group { set: group.set, pins, lacking: [&group.lacking[..], &[peer]].concat() });
        }
    }
    lacked
}
