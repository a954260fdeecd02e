//! Tests of pin listings: ordering, pagination, counts and status filters.

use super::server::TestService;
use cluster_core::{
    TrackerStatus::{self, ClusterError, PinError, PinQueued, Pinned, Pinning, Unpinned},
    UnixSeconds,
};
use cluster_testkit::fake_api::pinset::{NOW, cid};
use serde_json::Value;
use std::{
    collections::BTreeSet,
    sync::atomic::Ordering::Relaxed,
    time::{SystemTime, UNIX_EPOCH},
};

struct Page {
    count: u64,
    ids: Vec<String>,
    created: Vec<String>,
}

async fn page(server: &TestService, query: &str) -> Page {
    let answer = server.send(&format!("GET /pins?{query}"), &[]).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    let body = answer.json();
    let texts = |key: &str| {
        let results = body["results"].as_array().unwrap().iter();
        results.map(|result: &Value| result[key].as_str().unwrap().to_owned()).collect()
    };
    Page { count: body["count"].as_u64().unwrap(), ids: texts("requestid"), created: texts("created") }
}

/// Paginates through all results. `cut` truncates each `before` timestamp, to simulate a client with lower precision.
async fn all_pages(server: &TestService, query: &str, cut: fn(&str) -> String) -> Vec<String> {
    let mut all = Vec::new();
    let mut before = String::new();
    loop {
        let page = page(server, &format!("{query}&before={before}")).await;
        let length = page.ids.len();
        let last = page.created.last().cloned();
        all.extend(page.ids);
        if page.count == length as u64 {
            return all;
        }
        before = cut(&last.expect("a page that is counted has pins"));
    }
}

fn exactly(time: &str) -> String {
    time.to_owned()
}

/// Shortens a time to milliseconds, as JavaScript does.
fn to_milliseconds(time: &str) -> String {
    let (second, fraction) = time.trim_end_matches('Z').split_once('.').unwrap();
    format!("{second}.{}Z", &format!("{fraction:0<3}")[..3])
}

#[tokio::test]
async fn pages_have_every_pin_once_although_many_are_made_in_a_second() {
    const PINS: usize = 120;
    let server = TestService::start().await;
    for number in 0..PINS {
        // Some pins have no creation time.
        let seconds = (number % 10 != 0).then_some(NOW + number as u64 / 40);
        server.pinset.add(cid(number), &format!("pin {number}"), seconds, Pinned);
    }
    let first = page(&server, "").await;
    assert_eq!((first.count, first.ids.len()), (PINS as u64, 10));
    assert!(first.created.is_sorted_by(|a, b| a > b) && first.created[0].starts_with("2026-01-31T10:20:32."));
    for query in
        ["", "limit=7", "limit=1000", "status=pinned", "name=pin&match=partial", "after=1969-01-01T00:00:00Z"]
    {
        for cut in [exactly, to_milliseconds] {
            let all = all_pages(&server, query, cut).await;
            assert_eq!(all.len(), PINS, "{query}");
            assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), PINS, "{query}");
        }
    }
    // Adding a newer pin during pagination does not affect the later pages.
    let second = page(&server, &format!("before={}", first.created[9])).await;
    server.pinset.add(cid(PINS), "", Some(NOW + 100), Pinned);
    let again = page(&server, &format!("before={}", first.created[9])).await;
    assert_eq!((again.count, again.ids), (second.count, second.ids));
}

#[tokio::test]
async fn the_cost_of_the_first_page_does_not_depend_on_the_number_of_pins() {
    let server = TestService::start().await;
    for number in 0..2000 {
        server.pinset.add(cid(number), "", Some(NOW + number as u64), Pinned);
    }
    assert_eq!(page(&server, "status=pinned,queued,pinning,failed").await.count, 2000);
    assert!(server.pinset.read.load(Relaxed) < 50);
}

#[tokio::test]
async fn lists_can_be_restricted_to_statuses() {
    let server = TestService::start().await;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    // All pins were just created. `Unpinned` simulates a pin that has not reached its allocated peer yet.
    let statuses: [(TrackerStatus, usize); 6] =
        [(Pinned, 40), (PinQueued, 30), (Pinning, 12), (PinError, 8), (ClusterError, 15), (Unpinned, 1)];
    let mut number = 0;
    for (status, pins) in statuses {
        for _ in 0..pins {
            server.pinset.add(cid(number), "x", Some(now), status);
            number += 1;
        }
    }
    for (query, count) in [
        ("status=pinned", 40),
        ("status=queued", 31),
        ("status=pinning", 20),
        ("status=failed", 15),
        ("status=queued,pinning", 51),
        ("status=pinned,failed", 55),
        ("status=pinned,queued&name=x", 71),
        ("status=pinned&name=y", 0),
        ("status=failed&name=y", 0),
        ("", 106),
    ] {
        let page = page(&server, &format!("limit=1000&{query}")).await;
        assert_eq!((page.count, page.ids.len()), (count, count as usize), "{query}");
        assert_eq!(all_pages(&server, query, exactly).await.len(), count as usize, "{query}");
    }
}

#[tokio::test]
async fn a_pin_is_found_by_its_cid_right_after_the_request() {
    let server = TestService::start().await;
    let known = cid(1);
    let unknown = cid(2);
    server.post("/pins", &format!("{{\"cid\":\"{known}\"}}")).await;
    for (query, count) in [
        (format!("cid={known}"), 1),
        (format!("cid={unknown},{known}&status=queued,pinning"), 1),
        (format!("cid={known}&status=pinned"), 0),
        (format!("cid={unknown}"), 0),
    ] {
        assert_eq!(page(&server, &query).await.count, count, "{query}");
    }
}

#[tokio::test]
async fn edited_pins_keep_their_place_in_the_pages() {
    let server = TestService::start().await;
    let status = |number: usize| if number.is_multiple_of(3) { Pinning } else { Pinned };
    (0..60).for_each(|number| server.pinset.add(cid(number), "", Some(NOW + number as u64), status(number)));
    let before = all_pages(&server, "status=pinned", exactly).await;
    for number in (0..60).step_by(2) {
        let mut pin = server.pinset.pin_of(cid(number)).unwrap();
        pin.created = Some(pin.created_at());
        pin.timestamp = Some(UnixSeconds(NOW + 1000));
        server.pinset.put(pin, status(number));
    }
    assert_eq!((before.len(), all_pages(&server, "status=pinned", exactly).await), (40, before));
}
