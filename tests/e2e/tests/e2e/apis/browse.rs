//! Features that Go IPFS Cluster does not have, on real peers with real Kubos: bulk changes, pages, searches, totals
//! and events.

use cluster_client::{
    Client, Lines, Scope, Search,
    api_types::{BulkAction, BulkChange, CidText, Event, GlobalPinInfo, PinOptions},
};
use cluster_testkit::{cids::made_up_cid, cluster::Cluster};
use serde::de::DeserializeOwned;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const PINS: u64 = 250;

async fn all<T: DeserializeOwned>(mut lines: Lines<T>) -> Vec<T> {
    let mut all = Vec::new();
    while let Some(item) = lines.next().await {
        all.push(item.unwrap());
    }
    all
}

fn cid(number: u64) -> CidText {
    CidText::from(&made_up_cid(number).unwrap())
}

/// Returns the name of pin `number`. Every fifth pin is named "fifth"; the others have unique names.
fn name(number: u64) -> String {
    if number.is_multiple_of(5) { "fifth".to_owned() } else { format!("pin-{number:03}") }
}

fn additions() -> Vec<BulkChange> {
    let options = |number| PinOptions {
        name: name(number),
        metadata: Some(BTreeMap::from([("third".to_owned(), (number % 3).to_string())])),
        ..PinOptions::default()
    };
    (0..PINS)
        .map(|number| BulkChange { cid: cid(number), options: options(number), ..BulkChange::default() })
        .collect()
}

fn removal(number: u64) -> BulkChange {
    BulkChange { op: BulkAction::Unpin, cid: cid(number), ..BulkChange::default() }
}

/// Pages through all results of a pin status search.
async fn pages(client: &Client, search: &Search, scope: Scope, limit: usize) -> Vec<(String, usize)> {
    let mut found = Vec::new();
    let mut cursor = None::<String>;
    loop {
        let page = client.page_of_statuses(search, scope, limit, cursor.as_deref()).await.unwrap();
        assert!(page.entries.len() <= limit);
        found.extend(page.entries.iter().map(|status| (status.cid.to_string(), status.peers().count())));
        cursor = page.next;
        if cursor.is_none() {
            return found;
        }
    }
}

#[tokio::test]
async fn bulk_changes_pages_searches_and_totals() {
    let cluster = Cluster::with_kubos(3, &[]).await.unwrap();
    let outcomes = all(cluster.members[0].client.change(&additions()).await.unwrap()).await;
    assert_eq!(outcomes.len() as u64, PINS);
    assert!(outcomes.iter().all(|outcome| outcome.code == 200 && outcome.etag.is_some()), "{outcomes:?}");
    let twice = [removal(0), removal(0), BulkChange { cid: cid(0), ..additions()[0].clone() }];
    let codes: Vec<u16> =
        all(cluster.members[0].client.change(&twice).await.unwrap()).await.iter().map(|o| o.code).collect();
    assert_eq!(codes, [200, 404, 200], "changes of the same CID are made in order");
    cluster
        .converge("all pins on all", async |member| {
            let pins = member.client.totals().await?.pins;
            Ok((pins == PINS, format!("{pins}")))
        })
        .await
        .unwrap();

    let expected: BTreeSet<String> = (0..PINS).map(|number| cid(number).to_string()).collect();
    for member in &cluster.members {
        for (scope, peers) in [(Scope::Local, 1), (Scope::Cluster, 3)] {
            let found = pages(&member.client, &Search::default(), scope, 17).await;
            assert_eq!(found.len() as u64, PINS, "every pin is listed once");
            assert!(found.iter().all(|(_, count)| *count == peers), "{found:?}");
            assert_eq!(found.into_iter().map(|(cid, _)| cid).collect::<BTreeSet<_>>(), expected);
        }
        let fifth = Search { name: Some("fifth".to_owned()), ..Search::default() };
        let third = ("third".to_owned(), "1".to_owned());
        let both =
            Search { name_prefix: Some("pin-1".to_owned()), metadata: vec![third], ..Search::default() };
        let is_both =
            |number: &u64| !number.is_multiple_of(5) && (100..200).contains(number) && number % 3 == 1;
        for (search, wanted) in [
            (&fifth, (0..PINS).filter(|number| number.is_multiple_of(5)).collect::<Vec<_>>()),
            (&both, (0..PINS).filter(is_both).collect()),
        ] {
            let wanted: BTreeSet<String> = wanted.into_iter().map(|number| cid(number).to_string()).collect();
            let pins = all(member.client.search_pins(search).await.unwrap()).await;
            assert_eq!(pins.iter().map(|found| found.pin.cid.to_string()).collect::<BTreeSet<_>>(), wanted);
            for limit in [3, 1000] {
                let found = pages(&member.client, search, Scope::Cluster, limit).await;
                assert!(found.iter().all(|(_, count)| *count == 3));
                assert_eq!(found.into_iter().map(|(cid, _)| cid).collect::<BTreeSet<_>>(), wanted);
            }
        }
        let totals = member.client.totals().await.unwrap();
        assert_eq!(totals.types, BTreeMap::from([("pin".to_owned(), PINS)]));
        assert_eq!(totals.statuses.values().sum::<u64>(), PINS, "{totals:?}");
    }
    let listed = cluster.members[1].ctl(&["pin", "ls", "--name", "fifth"]).unwrap();
    assert_eq!(listed.lines().count() as u64, PINS / 5, "{listed}");
    let totals = cluster.members[1].ctl(&["totals"]).unwrap();
    assert!(totals.starts_with("pins: 250\ntypes:\n  > pin "), "{totals}");
    let one = cid(0).to_string();
    for command in [&["status", "--name", "fifth", &one][..], &["pin", "ls", "--name", "fifth", &one]] {
        let refused = cluster.members[1].ctl(command).unwrap_err().to_string();
        assert!(refused.contains("CIDs cannot be combined with --name"), "{refused}");
    }
}

#[tokio::test]
async fn a_search_of_statuses_says_of_each_pin_what_its_own_status_says() {
    let mut cluster = Cluster::with_kubos(3, &[]).await.unwrap();
    cluster.until_all_can_allocate().await.unwrap();
    for copies in 1..=3 {
        let cid = cluster.members[0].add_random(1000 * copies as u64).unwrap();
        let options = PinOptions {
            name: format!("copies-{copies}"),
            replication_factor_min: copies,
            replication_factor_max: copies,
            ..PinOptions::default()
        };
        cluster.pin(0, &cid, &options).await.unwrap();
    }
    let search = Search { name_prefix: Some("copies-".to_owned()), ..Search::default() };
    let page = async |client: &Client| client.page_of_statuses(&search, Scope::Cluster, 10, None).await;
    let count = |statuses: &[GlobalPinInfo], wanted: &str| -> Vec<usize> {
        let of_pin = |pin: &GlobalPinInfo| pin.peers().filter(|(_, on)| on.status.name() == wanted).count();
        statuses.iter().map(of_pin).collect()
    };
    cluster
        .converge("all copies", async |member| {
            let found = page(&member.client).await?.entries;
            Ok((count(&found, "pinned") == [1, 2, 3], format!("{found:?}")))
        })
        .await
        .unwrap();
    let client = cluster.members[1].client.clone();
    let found = page(&client).await.unwrap().entries;
    assert_eq!(count(&found, "remote"), [2, 1, 0]);
    let without_times = |mut pin: GlobalPinInfo| {
        pin.peer_map.iter_mut().flatten().for_each(|(_, on)| on.timestamp = pin.created);
        pin
    };
    for pin in found {
        let alone = client.status(&pin.cid.parse("cid").unwrap(), Scope::Cluster).await.unwrap();
        assert_eq!(without_times(pin), without_times(alone));
    }

    cluster.members[2].peer.kill().unwrap();
    let found = page(&client).await.unwrap().entries;
    assert_eq!((count(&found, "pinned")[2], count(&found, "cluster_error")[2]), (2, 1), "{found:?}");
}

/// Reads up to `limit` existing events after a cursor.
async fn read(client: &Client, cursor: &str, limit: usize) -> Vec<Event> {
    let mut lines = client.events(Some(cursor), false).await.unwrap();
    let mut events = Vec::new();
    while events.len() < limit
        && let Some(event) = lines.next().await
    {
        events.push(event.unwrap());
    }
    events
}

#[tokio::test]
async fn events_come_in_order_and_a_returning_reader_misses_none() {
    let mut cluster = Cluster::with_kubos(2, &[]).await.unwrap();
    let removals: Vec<BulkChange> = (0..PINS / 2).map(removal).collect();
    all(cluster.members[0].client.change(&additions()).await.unwrap()).await;
    all(cluster.members[0].client.change(&removals).await.unwrap()).await;
    // Another peer's changes show in the pinset at once, but in the feed only when they are synced to disk.
    let left = BTreeSet::from_iter((PINS / 2..PINS).map(|number| cid(number).to_string()));
    cluster
        .converge("both feeds have all changes", async |member| {
            let mut pins = BTreeSet::new();
            for event in read(&member.client, "oldest", usize::MAX).await {
                match (event.kind.as_str(), event.cid) {
                    ("pinned", Some(cid)) => _ = pins.insert(cid.to_string()),
                    ("unpinned", Some(cid)) => _ = pins.remove(cid.as_str()),
                    _ => {}
                }
            }
            Ok((pins == left, pins.len().to_string()))
        })
        .await
        .unwrap();

    // Read the events in several requests, and kill the peer between two requests.
    let mut pieces: Vec<Event> = Vec::new();
    let mut cursor = "oldest".to_owned();
    for piece in 0.. {
        let events = read(&cluster.members[1].client, &cursor, 37).await;
        let Some(last) = events.last() else { break };
        cursor = last.cursor.clone();
        pieces.extend(events);
        if piece == 3 {
            cluster.members[1].peer.kill().unwrap();
            cluster.members[1].peer.start().unwrap();
        }
    }
    let whole = read(&cluster.members[1].client, "oldest", usize::MAX).await;
    assert_eq!(pieces[..], whole[..pieces.len()], "events are the same when they are read again");
    let cursors: BTreeSet<&String> = pieces.iter().map(|event| &event.cursor).collect();
    assert_eq!(cursors.len(), pieces.len());
    for number in 0..PINS {
        let of_it: Vec<&str> = whole
            .iter()
            .filter(|event| event.cid == Some(cid(number)))
            .map(|event| event.kind.as_str())
            .filter(|kind| matches!(*kind, "pinned" | "unpinned"))
            .collect();
        let expected: &[&str] = if number < PINS / 2 { &["pinned", "unpinned"] } else { &["pinned"] };
        // A peer that merges a pin and its unpin together never has the pin, so it emits no event for either.
        assert!(of_it == expected || (number < PINS / 2 && of_it.is_empty()), "{number}: {of_it:?}");
    }

    // A reader that follows the stream receives new events immediately.
    let mut live = cluster.members[1].client.events(None, true).await.unwrap();
    assert_eq!(live.next().await.unwrap().unwrap().kind, "quiet");
    let new = BulkChange { cid: cid(PINS), ..BulkChange::default() };
    all(cluster.members[0].client.change(&[new]).await.unwrap()).await;
    let event = loop {
        let event =
            tokio::time::timeout(Duration::from_secs(20), live.next()).await.unwrap().unwrap().unwrap();
        // The tracker may still be at work on the earlier pins.
        if matches!(event.kind.as_str(), "pinned" | "unpinned" | "quiet") {
            break event;
        }
    };
    assert_eq!((event.kind.as_str(), event.cid), ("pinned", Some(cid(PINS))));

    let shown = cluster.members[1].ctl(&["watch", "--cursor", "oldest", "--no-follow"]).unwrap();
    assert!(
        shown
            .lines()
            .any(|line| line.starts_with(cid(PINS).as_str()) && line.contains(" | pinned | cursor ")),
        "{shown}"
    );
    // A cursor is valid only on the peer that issued it, and only until that peer's state is replaced.
    let foreign = cluster.members[0].client.events(Some(&event.cursor), false).await;
    assert_eq!(foreign.err().unwrap().code(), 410);
    cluster.members[1].peer.stop().unwrap();
    cluster.members[1].peer.run(&["state", "cleanup", "--force"]).unwrap();
    cluster.members[1].peer.start().unwrap();
    let replaced = cluster.members[1].client.events(Some(&event.cursor), false).await;
    assert_eq!(replaced.err().unwrap().code(), 410);
}

#[tokio::test]
async fn status_watch_ends_when_the_pin_is_settled_on_all_peers() {
    let cluster = Cluster::with_kubos(2, &[]).await.unwrap();
    let cid = cluster.members[0].add_random(2 << 20).unwrap();
    cluster.pin(0, &cid, &PinOptions::default()).await.unwrap();
    // Wait until both peers have the pin: `status --watch` exits immediately for an unknown CID.
    cluster
        .converge("both know the pin", async |member| match member.client.allocation(&cid).await {
            Ok(_) => Ok((true, "known".to_owned())),
            Err(error) => Ok((false, error.to_string())),
        })
        .await
        .unwrap();
    let shown = cluster.members[1].ctl(&["status", "--watch", &cid.to_string()]).unwrap();
    let last = shown.rsplit(&cid.to_string()).next().unwrap();
    assert_eq!(last.matches(": PINNED | ").count(), 2, "{shown}");
}
