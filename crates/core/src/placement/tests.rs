use super::*;

/// Makes one peer for each of `places`, such as `"east/rack1"`.
fn peers_at(places: &[&str]) -> (Vec<PeerId>, PeerTags) {
    let peers = Vec::from_iter(places.iter().map(|_| PeerId::random()));
    let values = places.iter().map(|place| place.split_terminator('/').map(str::to_owned).collect());
    let tags = peers.iter().copied().zip(values).collect();
    (peers, tags)
}

#[test]
fn without_different_tags_the_given_order_stays() {
    for place in ["", "default"] {
        let (p, tags) = peers_at(&[place; 4]);
        assert_eq!(order(p.clone(), &tags, Occasion::default()), p);
    }
}

#[test]
fn sites_take_turns_beginning_away_from_the_holders_that_stay() {
    let (p, tags) = peers_at(&["east", "east", "east", "west", "west"]);
    assert_eq!(order(p.clone(), &tags, Occasion::default()), [p[0], p[3], p[1], p[4], p[2]]);
    let beside_east = Occasion { staying: &p[2..3], ..Occasion::default() };
    assert_eq!(order(p.clone(), &tags, beside_east), [p[2], p[3], p[0], p[4], p[1]]);
}

#[test]
fn a_new_rack_counts_more_than_even_sites() {
    let (p, tags) = peers_at(&["east/1", "east/2", "west/1", "west/1", "east/3"]);
    let occasion = Occasion { staying: &p[..3], ..Occasion::default() };
    assert_eq!(order(p[3..].to_vec(), &tags, occasion), [p[4], p[3]]);
}

#[test]
fn a_name_beats_the_spread_and_the_spread_beats_shared_blocks() {
    let (p, tags) = peers_at(&["east", "east", "west", "west"]);
    let first =
        |occasion: Occasion<'_>| order(p[1..].to_vec(), &tags, Occasion { staying: &p[..1], ..occasion })[0];
    let plain = Occasion::default();
    assert_eq!(first(plain), p[2]);
    assert_eq!(first(Occasion { have_blocks: &[p[1], p[3]], ..plain }), p[3]);
    assert_eq!(first(Occasion { named: &p[1..2], ..plain }), p[1]);
    assert_eq!(first(Occasion { named: &p[1..2], last_resort: &p[1..2], ..plain }), p[2]);
    assert_eq!(first(Occasion { doubtful: &p[2..], ..plain }), p[1]);
}

#[test]
fn a_peer_whose_tags_are_not_known_raises_no_spread() {
    let (p, tags) = peers_at(&["east", "", "west"]);
    assert!(!tags.raises_spread(&p[1], &p[..1]));
    assert_eq!(tags.spread(&p[..2]), tags.spread(&p[..1]));
    assert_eq!(order(p.clone(), &tags, Occasion::default()), [p[0], p[2], p[1]]);
}
