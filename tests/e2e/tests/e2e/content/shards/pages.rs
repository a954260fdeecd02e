//! Pages of a listing have the roots among the whole pins, and no shards.

use super::{ADD, Archive};
use cluster_client::{Client, Order, Search};
use cluster_e2e::operator::{script_of, tenant};
use cluster_testkit::peer::Holder::Node;

/// Roots and whole pins take turns, and have CIDs of both versions, so that they mix with the shards in each order.
const MIXED: &str = "for number in 1 2 3 4; do
    head -c 300KB /dev/urandom >root; head -c 300KB /dev/urandom >whole
    options=\"-Q --replication 1 --cid-version $((number % 2)) --chunker size-30000\"
    ctl add $options --shard --shard-size 64KiB --name root-$number root
    ctl add $options --name whole-$number whole
    sleep 1
done";

/// Returns the names on all pages of `search`.
async fn names(client: &Client, search: &Search, limit: usize) -> Vec<String> {
    let mut found = Vec::new();
    let mut cursor = None::<String>;
    loop {
        let page = client.page_of_pins(search, limit, cursor.as_deref()).await.unwrap();
        assert!(page.entries.len() == limit || (page.entries.len() < limit && page.next.is_none()));
        found.extend(page.entries.into_iter().map(|found| found.pin.options.name));
        cursor = page.next;
        if cursor.is_none() {
            return found;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_of_any_size_give_the_same_listing() {
    let archive = Archive::empty("crdt", &[Node], &[]);
    archive.run(MIXED);
    let client = &archive.peer().client;
    let oldest_first = Search { order: Some(Order::Oldest), ..Search::default() };
    let by_age = client.page_of_pins(&oldest_first, 100, None).await.unwrap().entries;
    let by_age = Vec::from_iter(by_age.into_iter().map(|found| found.pin));
    assert_eq!(by_age.len(), 8);

    for order in [None, Some(Order::Newest), Some(Order::Oldest)] {
        let all = Search { order, ..Search::default() };
        let middle = Search {
            created_from: Some(by_age[2].first_pinned()),
            created_before: Some(by_age[6].first_pinned()),
            ..all.clone()
        };
        for search in [all, middle] {
            let mut expected = Vec::from_iter(
                by_age
                    .iter()
                    .filter(|pin| search.finds("", None, pin.first_pinned()))
                    .map(|pin| pin.options.name.clone()),
            );
            expected.sort();
            let at_once = names(client, &search, 100).await;
            let mut sorted = at_once.clone();
            sorted.sort();
            assert_eq!(sorted, expected, "{search:?}");
            for limit in [1, 2, 3, 5] {
                assert_eq!(names(client, &search, limit).await, at_once, "{limit} at a time of {search:?}");
            }
        }
    }
}

#[test]
fn a_search_finds_a_root_by_its_owners() {
    let mut archive = Archive::empty("crdt", &[Node], &[]);
    let token = tenant(archive.peer(), "acme", "");
    archive.root = script_of(archive.peer(), &token, ADD).ok();
    let own = archive.run("echo own | ctl add -Q --shard --name own -");
    archive.run(&format!("ctl publish site /ipfs/{own}"));
    for (text, expected) in
        [("acme", &*archive.root), ("archive", &archive.root), ("site", &own), ("nobody", "")]
    {
        assert_eq!(archive.run(&format!("ctl pin ls --search {text} | cut -d ' ' -f 1")), expected, "{text}");
    }
}
