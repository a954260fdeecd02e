use super::*;
use crate::policy::{Policies, Policy};
use std::sync::Arc;

/// Makes one peer for each of `places`, such as `"east/rack1"`, in a cluster with the policy `p`.
pub(crate) fn layout(places: &[impl AsRef<str>], policy: Policy) -> (Vec<PeerId>, Layout) {
    let keys = ["group", "rack"].map(str::to_owned);
    let peers = Vec::from_iter(places.iter().map(|_| PeerId::random()));
    let tags = |place: &str| {
        Arc::new(keys.iter().cloned().zip(place.split_terminator('/').map(str::to_owned)).collect())
    };
    let known = peers.iter().zip(places).map(|(peer, place)| (*peer, tags(place.as_ref()))).collect();
    let policies = Policies { by_name: [("p".to_owned(), policy)].into(), default: None };
    (peers, Layout::new(known, keys.into(), policies.into()))
}

fn peers_at(places: &[&str]) -> (Vec<PeerId>, Rule) {
    let (peers, layout) = layout(places, Policy::default());
    (peers, layout.rule("").into_owned())
}

#[test]
fn a_policy_beats_a_name_and_a_missing_one_moves_nothing() {
    let only = vec!["group=eu".parse().unwrap()];
    let (mut p, layout) = layout(&["us", "eu", "eu"], Policy { only, ..Policy::default() });
    p.push(PeerId::random());
    let occasion = Occasion { staying: &p[..1], named: &p[..1], ..Occasion::default() };
    assert_eq!(order(p.clone(), &layout.rule("p"), occasion), p[1..3]);
    assert_eq!(order(p.clone(), &layout.rule("gone"), occasion), p[..1]);
    assert!(layout.rule("p").is_broken_by(&p[..2]) && !layout.rule("p").is_broken_by(&p[1..]));
}

#[test]
fn a_peer_without_the_tag_does_not_count_towards_a_least_spread() {
    let spread = vec!["group=2".parse().unwrap()];
    let (p, layout) = layout(&["", "eu", "us"], Policy { spread, ..Policy::default() });
    assert!(layout.rule("p").is_broken_by(&p[..2]) && !layout.rule("p").is_broken_by(&p[1..]));
}

#[test]
fn without_different_tags_the_given_order_stays() {
    for place in ["", "default"] {
        let (p, rule) = peers_at(&[place; 4]);
        assert_eq!(order(p.clone(), &rule, Occasion::default()), p);
    }
}

#[test]
fn sites_take_turns_beginning_away_from_the_holders_that_stay() {
    let (p, rule) = peers_at(&["east", "east", "east", "west", "west"]);
    assert_eq!(order(p.clone(), &rule, Occasion::default()), [p[0], p[3], p[1], p[4], p[2]]);
    let beside_east = Occasion { staying: &p[2..3], ..Occasion::default() };
    assert_eq!(order(p.clone(), &rule, beside_east), [p[2], p[3], p[0], p[4], p[1]]);
}

#[test]
fn a_new_rack_counts_more_than_even_sites() {
    let (p, rule) = peers_at(&["east/1", "east/2", "west/1", "west/1", "east/3"]);
    let occasion = Occasion { staying: &p[..3], ..Occasion::default() };
    assert_eq!(order(p[3..].to_vec(), &rule, occasion), [p[4], p[3]]);
}

#[test]
fn a_name_beats_the_spread_and_the_spread_beats_shared_blocks() {
    let (p, rule) = peers_at(&["east", "east", "west", "west"]);
    let first =
        |occasion: Occasion<'_>| order(p[1..].to_vec(), &rule, Occasion { staying: &p[..1], ..occasion })[0];
    let plain = Occasion::default();
    assert_eq!(first(plain), p[2]);
    assert_eq!(first(Occasion { have_blocks: &[p[1], p[3]], ..plain }), p[3]);
    assert_eq!(first(Occasion { named: &p[1..2], ..plain }), p[1]);
    assert_eq!(first(Occasion { named: &p[1..2], last_resort: &p[1..2], ..plain }), p[2]);
    assert_eq!(first(Occasion { doubtful: &p[2..], ..plain }), p[1]);
}

#[test]
fn a_peer_whose_tags_are_not_known_raises_no_spread() {
    let (p, rule) = peers_at(&["east", "", "west"]);
    assert!(!rule.tags.raises_spread(&p[1], &p[..1]));
    assert_eq!(rule.tags.spread(&p[..2]), rule.tags.spread(&p[..1]));
    assert_eq!(order(p.clone(), &rule, Occasion::default()), [p[0], p[2], p[1]]);
}
