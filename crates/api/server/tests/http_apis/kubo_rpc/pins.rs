//! Tests of the RPC calls that the proxy intercepts.

use super::server::{TestProxy, is_error};
use crate::raw_client::{exchange, parse, send_with_body};
use cluster_core::{
    Pin, PinDepth,
    ports::{
        cluster_api::{ApiError, RepoGc},
        consensus::{Rejection, SubmitError},
        ipfs_connector::GcItem,
    },
};
use cluster_testkit::fake_api::{CID, FAILING, RESOLVED, peer};
use futures_util::stream;

const PUT: &str = "HTTP/1.1 200 OK\r\nContent-Length: 32\r\nConnection: close\r\n\r\n{\"Key\":\"bafkqaaa\",\"Size\":5}    \n";
const STAT: &str = "HTTP/1.1 200 OK\r\nContent-Length: 80\r\nConnection: close\r\n\r\n{\"RepoSize\":9,\"StorageMax\":9,\"NumObjects\":7,\"RepoPath\":\"/r\",\"Version\":\"fs-repo\"}";
const ERROR: &str = "HTTP/1.1 500 Internal Server Error\r\nContent-Length: 3\r\nConnection: close\r\n\r\nbad";

fn not_pinned() -> ApiError {
    SubmitError::Rejected(Rejection::NotPinned).into()
}

#[tokio::test(start_paused = true)]
async fn pins_are_made_listed_and_removed() {
    let proxy = TestProxy::before(ERROR).await;
    let pins = |cids: &[&str]| format!("{}\n", serde_json::json!({ "Pins": cids }));
    let added =
        proxy.post(&format!("pin/add?arg={CID}&arg=/ipns/example.org/a&name=n&recursive=false")).await;
    assert_eq!((added.status, added.body), (200, pins(&[CID, RESOLVED])));
    let pin = proxy.api.pin_request().pin;
    assert_eq!((pin.depth, pin.options.name.as_str()), (PinDepth::DIRECT, "n"));
    assert_eq!(proxy.post(&format!("pin/add/{CID}?type=direct")).await.body, pins(&[CID]));
    assert_eq!(proxy.api.pin_request().pin.depth, PinDepth::DIRECT);
    assert_eq!(proxy.send(&format!("GET /api/v0/pin/rm?arg={CID}"), &[]).await.body, pins(&[CID]));
    proxy.api.calls();

    assert_eq!(
        proxy.post(&format!("pin/update?arg={CID}&arg={RESOLVED}")).await.body,
        pins(&[CID, RESOLVED])
    );
    assert_eq!(proxy.api.pin_request().pin.options.pin_update, Some(CID.parse().unwrap()));
    assert_eq!(proxy.api.calls().len(), 2);
    proxy.post(&format!("pin/update?arg={CID}&arg={CID}")).await;
    assert_eq!(
        proxy.api.calls(),
        [format!("allocation {CID}")],
        "updating a pin to itself must not remove it"
    );

    let direct = Pin { depth: PinDepth::DIRECT, ..Pin::new(RESOLVED.parse().unwrap()) };
    let pages = || stream::iter([Ok(vec![Pin::new(CID.parse().unwrap())]), Ok(vec![direct.clone()])]);
    for (options, expected) in [
        (
            "",
            format!(
                "{{\"Keys\":{{\"{CID}\":{{\"Type\":\"recursive\"}},\"{RESOLVED}\":{{\"Type\":\"direct\"}}}}}}\n"
            ),
        ),
        (
            "?type=direct&names=true",
            format!("{{\"Keys\":{{\"{RESOLVED}\":{{\"Type\":\"direct\",\"Name\":\"\"}}}}}}\n"),
        ),
        ("?type=indirect", "{\"Keys\":{}}\n".to_owned()),
        ("?s=true&type=recursive", format!("{{\"Cid\":\"{CID}\",\"Type\":\"recursive\"}}\n")),
    ] {
        proxy.api.stream_pins(pages());
        assert_eq!(proxy.post(&format!("pin/ls{options}")).await.body, expected, "{options}");
    }
    proxy.api.stream_pins(stream::iter([Ok(vec![direct.clone()]), Err(ApiError::Stopping)]));
    let broken = proxy.post("pin/ls").await;
    assert!(
        broken.body.ends_with("{\"Type\":\"direct\"}"),
        "the object must stay incomplete after an error: {broken:?}"
    );
    assert_eq!(broken.trailer("x-stream-error"), ["the peer is stopping"]);
}

#[tokio::test(start_paused = true)]
async fn errors_have_the_texts_of_kubo() {
    let proxy = TestProxy::before(ERROR).await;
    is_error(&proxy.post("pin/add").await, 400, "argument \"ipfs-path\" is required");
    is_error(&proxy.post("pin/update").await, 400, "argument \"from-path\" is required");
    is_error(&proxy.post(&format!("pin/update?arg={CID}")).await, 400, "argument \"to-path\" is required");
    is_error(&proxy.post("pin/add?arg=x").await, 500, "Error parsing IPFS Path: ");
    is_error(&proxy.post("pin/ls?type=x").await, 500, "invalid type 'x'");
    is_error(&proxy.post("add?cid-version=x").await, 500, "request Content-Type isn't multipart/form-data");
    proxy.api.fail_with(not_pinned);
    is_error(&proxy.post(&format!("pin/rm?arg={CID}")).await, 500, "not pinned or pinned indirectly");
    proxy.api.fail_with(|| ApiError::NotPinned);
    is_error(&proxy.post(&format!("pin/ls?arg={CID}")).await, 500, &format!("path '{CID}' is not pinned"));
    proxy.api.unready();
    is_error(&proxy.post("pin/ls").await, 500, "this peer is not ready");
}

#[tokio::test(start_paused = true)]
async fn a_list_of_arguments_may_come_in_the_body() {
    let proxy = TestProxy::before(ERROR).await;
    let form = format!(
        "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"stdin\"\r\n\r\n{CID}\n\n {RESOLVED}\r\n--b--\r\n"
    );
    let head = "POST /api/v0/pin/add HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Type: multipart/form-data; boundary=b\r\n";
    let request = format!("{head}Content-Length: {}\r\n\r\n{form}", form.len());
    let answer = parse(&exchange(proxy.address, request.as_bytes()).await);
    assert_eq!(answer.json(), serde_json::json!({ "Pins": [CID, RESOLVED] }));
}

#[tokio::test(start_paused = true)]
async fn answers_to_add_have_kubos_form() {
    let proxy = TestProxy::before(ERROR).await;
    let form = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\nx\r\n--b--\r\n";
    let add = async |options: &str| {
        let head = "HTTP/1.1\r\nHost: x\r\nContent-Type: multipart/form-data; boundary=b";
        let request =
            format!("POST /api/v0/add{options} {head}\r\nContent-Length: {}\r\n\r\n{form}", form.len());
        parse(&exchange(proxy.address, request.as_bytes()).await)
    };
    let event = format!("{{\"Name\":\"a\",\"Hash\":\"{CID}\",\"Size\":\"7\"}}");
    for options in ["", "?stream-channels=false"] {
        let head =
            "HTTP/1.1\r\nHost: x\r\nContent-Type: multipart/form-data; boundary=b\r\nContent-Length: 7";
        let request = format!("POST /api/v0/add{options} {head}\r\n\r\n--b--\r\n");
        let refused = parse(&exchange(proxy.address, request.as_bytes()).await);
        is_error(&refused, 500, "expected a file argument");
    }
    let answer = add("?pin-name=n&mode=").await;
    assert_eq!(answer.status, 500, "with a mode, the daemon adds the content, and here it fails");
    let answer = add("?pin-name=n").await;
    assert_eq!((&answer.body, answer.header("x-chunked-output")), (&format!("{event}\n"), Some("1")));
    assert_eq!(
        (answer.trailer("x-stream-error"), proxy.api.add_request().pin.name.as_str()),
        (vec![""], "n")
    );
    assert_eq!(add("?stream-channels=false").await.body, format!("[{event}]\n"));
    assert_eq!(add("?silent=true").await.body, "");
    is_error(&add("?cid-version=x").await, 500, "error parsing options:parameter cid-version invalid");
    proxy.api.fail_with(|| ApiError::FollowerMode);
    is_error(&add("").await, 500, "this peer is configured to be in follower mode");
}

#[tokio::test(start_paused = true)]
async fn the_answer_to_a_put_comes_after_the_pin() {
    let proxy = TestProxy::before(PUT).await;
    let answer = send_with_body(proxy.address, "POST /api/v0/block/put?mhlen=32&pin=true", "block").await;
    assert_eq!((answer.status, answer.json()["Size"].as_u64()), (200, Some(5)));
    let forwarded = proxy.daemon.requests().remove(0);
    assert!(forwarded.starts_with("POST /api/v0/block/put?mhlen=32&pin=true HTTP"), "{forwarded}");
    let pin = proxy.api.pin_request().pin;
    assert_eq!((pin.cid.to_string(), pin.options.user_allocations), (RESOLVED.to_owned(), vec![peer(1)]));
    let elsewhere = format!("POST /api/v0/block/put?pin=true&user-allocations={}", peer(2));
    send_with_body(proxy.address, &elsewhere, "block").await;
    let forwarded = proxy.daemon.requests().remove(0);
    assert!(forwarded.contains("&pin=false HTTP"), "this daemon is not to hold it: {forwarded}");
    proxy.api.fail_with(|| ApiError::FollowerMode);
    let failed = send_with_body(proxy.address, "POST /api/v0/block/put?pin=true", "block").await;
    is_error(&failed, 500, "this peer is configured to be in follower mode");
    let refused = TestProxy::before(ERROR).await.post("dag/put?pin=true").await;
    assert_eq!((refused.status, refused.body.as_str()), (500, "bad"));
}

#[tokio::test(start_paused = true)]
async fn repositories_are_those_of_all_members() {
    let proxy = TestProxy::before(STAT).await;
    let stat =
        "{\"RepoSize\":3,\"StorageMax\":200,\"NumObjects\":7,\"RepoPath\":\"/r\",\"Version\":\"fs-repo\"}\n";
    assert_eq!(proxy.post("repo/stat").await.body, stat);
    assert_eq!(proxy.post("repo/stat?size-only=true").await.json()["NumObjects"], 0);
    let outcome =
        |keys, error: &str| RepoGc { peer: peer(1), peername: "a".to_owned(), keys, error: error.to_owned() };
    let removed = GcItem::Removed(FAILING.parse().unwrap());
    proxy.api.set_garbage(vec![
        outcome(vec![removed, GcItem::Error("e".to_owned())], ""),
        outcome(vec![], "away"),
    ]);
    let collected = proxy.post("repo/gc").await;
    let key = format!("{{\"Key\":{{\"/\":\"{FAILING}\"}}}}\n");
    let error = |text| format!("{{\"Message\":\"{text}\",\"Code\":0,\"Type\":\"error\"}}\n");
    assert_eq!(collected.body, key.clone() + &error("e; a: away; "));
    assert_eq!(collected.trailer("x-stream-error"), ["e; a: away;"]);
    let streamed = proxy.post("repo/gc?stream-errors=true").await;
    assert_eq!(
        streamed.body,
        key + "{\"Key\":null,\"Error\":\"e\"}\n{\"Key\":null,\"Error\":\"a: away\"}\n"
            + &error("encountered errors during gc run")
    );
    assert_eq!(streamed.trailer("x-stream-error"), ["encountered errors during gc run"]);
}
