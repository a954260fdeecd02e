//! Pinning and unpinning.

use super::*;
use cluster_testkit::mock_kubo::{End, Endpoint, PinnedAs, Script, Step};
use tokio::time::Instant;

#[tokio::test]
async fn a_new_pin_is_looked_for_once_and_made_once() {
    let mock = mock().await;
    let kubo = Kubo::new(config(&mock)).unwrap();
    for number in 0..20 {
        pin(&kubo, cid(number)).await.unwrap();
    }
    assert_eq!(mock.log().len(), 40, "{:?}", mock.log());
    assert_eq!(mock.calls(Endpoint::PinLs), 20);
    assert_eq!(mock.calls(Endpoint::PinAdd), 20);
    assert_eq!(mock.pin_count(PinnedAs::Recursive), 20);
}

#[tokio::test]
async fn what_is_pinned_already_is_left_alone() {
    let mock = mock().await;
    let kubo = Kubo::new(config(&mock)).unwrap();
    mock.seed([cid(1), cid(3)], PinnedAs::Recursive);
    mock.seed([cid(2)], PinnedAs::Direct);
    for (number, depth) in [(1, PinDepth::RECURSIVE), (2, PinDepth::DIRECT), (3, PinDepth(2))] {
        kubo.pin(request(cid(number), depth), ignore()).await.unwrap();
    }
    assert_eq!(mock.calls(Endpoint::PinAdd), 0, "{:?}", mock.log());
}

#[tokio::test]
async fn nothing_is_pinned_if_the_status_is_unknown() {
    use_virtual_time();
    let ends = [
        End::Error("pinner is busy".to_owned()),
        End::Status(502, b"bad gateway".to_vec()),
        End::Break,
        End::Garbage(Vec::new()),
        End::Hang,
    ];
    for end in ends {
        let mock = mock().await;
        let limits = KuboConfig { ipfs_request_timeout: Duration::from_millis(300), ..config(&mock) };
        let kubo = Kubo::new(limits).unwrap();
        mock.seed([cid(1)], PinnedAs::Recursive);
        mock.script(Endpoint::PinLs, Script::ending(end.clone()));
        pin(&kubo, cid(1)).await.unwrap_err();
        assert_eq!(mock.calls(Endpoint::PinAdd), 0, "{end:?}");
        assert_eq!(mock.pinned(&cid(1)), Some(PinnedAs::Recursive), "{end:?}");
    }
}

#[tokio::test]
async fn depth_chooses_the_kind_of_pin() {
    let mock = mock().await;
    let kubo = Kubo::new(config(&mock)).unwrap();
    for (number, depth, kind) in [
        (1, PinDepth::RECURSIVE, PinnedAs::Recursive),
        (2, PinDepth::DIRECT, PinnedAs::Direct),
        (3, PinDepth(2), PinnedAs::Recursive),
    ] {
        kubo.pin(request(cid(number), depth), ignore()).await.unwrap();
        assert_eq!(mock.pinned(&cid(number)), Some(kind), "{depth:?}");
    }
}

#[tokio::test]
async fn progress_is_reported_when_it_grows_with_and_without_bytes() {
    for (bytes, last) in [(Some(100), Some(400)), (None, None)] {
        let mock = mock().await;
        let kubo = Kubo::new(config(&mock)).unwrap();
        let mut script = Script::default().with_progress(4, Duration::from_millis(1), bytes);
        // Add a report of zero blocks and a duplicate report. Neither should count as progress.
        script.progress.insert(0, Step { after: Duration::ZERO, blocks: 0, bytes: None });
        script.progress.push(*script.progress.last().unwrap());
        mock.script(Endpoint::PinAdd, script);
        let (sink, seen) = collect();
        kubo.pin(request(cid(1), PinDepth::RECURSIVE), sink).await.unwrap();
        let seen = seen.lock().unwrap();
        let on_the_way = seen.iter().filter(|p| p.total.is_none());
        assert_eq!(on_the_way.map(|p| p.blocks).collect::<Vec<_>>(), [0, 1, 2, 3, 4]);
        assert_eq!(seen.last().map(|p| (p.bytes, p.total)), Some((last, last)));
    }
}

#[tokio::test]
async fn every_bad_end_of_a_pin_is_an_error_and_the_next_one_works() {
    let path = format!("pin/add?arg={}&recursive=true&progress=true&fast-provide-wait=false", cid(1));
    let unusable = format!("invalid response from the IPFS daemon at NODE (request {path}): ");
    let cases = [
        (End::Early, format!("{unusable}it ended without saying that the pin is made")),
        (End::HalfObject, unusable.clone()),
        (End::Garbage(b"<html>\xff\xfe</html>".to_vec()), unusable.clone()),
        (End::Garbage(b"[[[[[".repeat(1000)), unusable.clone()),
        (End::Garbage(b"{\"Progress\":-1}\n".to_vec()), unusable.clone()),
        (End::Garbage(b"{\"Pins\":[]}\n".to_vec()), unusable.clone()),
        (End::Garbage(format!("{{\"Pins\":[\"{}\"]}}\n", cid(2)).into()), unusable.clone()),
        (End::Garbage(vec![b'x'; 3 << 20]), format!("{unusable}a line is longer than 1048576 bytes")),
        (End::Break, format!("cannot reach the IPFS daemon at NODE ({path}): ")),
        (
            End::Error("block was not found locally".to_owned()),
            format!("IPFS error ({path}). Code: 500. Message: block was not found locally"),
        ),
        (
            End::Status(500, b"internal \"trouble\"\n".to_vec()),
            format!("IPFS request failed (is it running?) ({path}). Code 500: internal \"trouble\""),
        ),
        (
            End::Status(403, b"403 - Forbidden".to_vec()),
            format!("IPFS request failed (is it running?) ({path}). Code 403: 403 - Forbidden"),
        ),
    ];
    for (end, text) in cases {
        let mock = mock().await;
        let kubo = Kubo::new(config(&mock)).unwrap();
        mock.script(Endpoint::PinAdd, Script::ending(end.clone()));
        let error = pin(&kubo, cid(1)).await.unwrap_err().to_string();
        let text = text.replace("NODE", &mock.api());
        assert!(error.starts_with(&text), "{end:?}:\n{error}\n{text}");
        assert_eq!(mock.calls(Endpoint::PinAdd), 1, "{end:?}");
        mock.behave();
        pin(&kubo, cid(1)).await.unwrap_or_else(|e| panic!("after {end:?}: {e}"));
    }
}

#[tokio::test]
async fn an_error_after_progress_keeps_the_words_of_the_daemon() {
    for end in [End::Trailer("merkledag: gone".to_owned()), End::ErrorLine("merkledag: gone".to_owned())] {
        let mock = mock().await;
        let kubo = Kubo::new(config(&mock)).unwrap();
        let script = Script::ending(end.clone()).with_progress(3, Duration::from_millis(1), Some(7));
        mock.script(Endpoint::PinAdd, script);
        let error = pin(&kubo, cid(1)).await.unwrap_err();
        let IpfsError::Api { status: 200, ref message, .. } = error else { panic!("{end:?}: {error:?}") };
        assert_eq!(message, "merkledag: gone");
    }
}

#[tokio::test]
async fn a_break_or_an_early_end_after_progress_is_no_success() {
    for end in [End::Break, End::Early, End::HalfObject] {
        let mock = mock().await;
        let kubo = Kubo::new(config(&mock)).unwrap();
        let script = Script::ending(end.clone()).with_progress(3, Duration::from_millis(1), Some(7));
        mock.script(Endpoint::PinAdd, script);
        let error = pin(&kubo, cid(1)).await.unwrap_err();
        assert!(
            matches!(error, IpfsError::Unreachable { .. } | IpfsError::BadAnswer { .. }),
            "{end:?}: {error:?}"
        );
    }
}

#[tokio::test]
async fn a_stall_is_noticed_exactly_one_timeout_after_the_last_progress() {
    use_virtual_time();
    let mock = mock().await;
    let pin_timeout = Duration::from_millis(1500);
    let kubo = Kubo::new(KuboConfig { pin_timeout, ..config(&mock) }).unwrap();
    // The first ten reports show progress. After that, reports keep arriving but the counts stay the same.
    let mut script = Script::ending(End::Hang).with_progress(10, Duration::from_millis(200), None);
    let same = *script.progress.last().unwrap();
    script.progress.extend(std::iter::repeat_n(same, 1000));
    mock.script(Endpoint::PinAdd, script);
    let last = Arc::new(Mutex::new(Instant::now()));
    let latest = Instant::now();
    let inner = last.clone();
    let sink: ProgressSink = Arc::new(move |_| *inner.lock().unwrap() = Instant::now());
    let error = kubo.pin(request(cid(1), PinDepth::RECURSIVE), sink).await.unwrap_err();
    let path = format!("pin/add?arg={}&recursive=true&progress=true&fast-provide-wait=false", cid(1));
    let expected = format!("the IPFS daemon at {} made no progress with {path} for 1.5s", mock.api());
    assert_eq!(error.to_string(), expected);
    // The pin ran for longer than `pin_timeout`, because progress resets the timer.
    assert!(latest.elapsed() >= Duration::from_millis(10 * 200) + pin_timeout);
    let silence = last.lock().unwrap().elapsed();
    assert!(silence >= pin_timeout, "too early: {silence:?}");
    assert!(silence < pin_timeout + Duration::from_millis(20), "too late: {silence:?}");
    assert!(mock.wait_until(LIMIT, |m| m.open_calls(Endpoint::PinAdd) == 0).await, "the call goes on");
}

#[tokio::test]
async fn a_pin_that_waits_for_a_garbage_collection_says_so_and_is_no_stall() {
    use_virtual_time();
    let mock = mock().await;
    let kubo = Kubo::new(KuboConfig { pin_timeout: Duration::from_millis(400), ..config(&mock) }).unwrap();
    let nothing = Step { after: Duration::from_millis(50), blocks: 0, bytes: None };
    let script = Script { progress: vec![nothing; 30], ..Script::default() };
    mock.script(Endpoint::PinAdd, script);
    let stalled = pin(&kubo, cid(1)).await.unwrap_err();
    assert!(
        matches!(stalled, IpfsError::Stalled { .. }),
        "without the root it waits for nothing: {stalled:?}"
    );
    let stat = format!("{{\"Key\":\"{}\",\"Size\":5}}", cid(1));
    mock.script(Endpoint::BlockStat, Script::ending(End::Garbage(stat.into())));
    let (sink, seen) = collect();
    kubo.pin(request(cid(1), PinDepth::RECURSIVE), sink).await.unwrap();
    let seen = seen.lock().unwrap();
    let waits: Vec<bool> = seen.iter().map(|progress| progress.waits_for_garbage_collection).collect();
    assert_eq!(waits, [false, true]);
}

#[tokio::test]
async fn a_pin_that_is_never_answered_stalls_and_is_ended() {
    use_virtual_time();
    let mock = mock().await;
    let kubo = Kubo::new(KuboConfig { pin_timeout: Duration::from_millis(200), ..config(&mock) }).unwrap();
    mock.script(Endpoint::PinAdd, Script::ending(End::Hang));
    let error = pin(&kubo, cid(1)).await.unwrap_err();
    assert!(matches!(error, IpfsError::Stalled { .. }), "{error:?}");
    assert!(mock.wait_until(LIMIT, |m| m.open_calls(Endpoint::PinAdd) == 0).await);
}

#[tokio::test]
async fn dropping_a_pin_ends_its_call() {
    let mock = mock().await;
    let kubo = Arc::new(Kubo::new(config(&mock)).unwrap());
    mock.script(Endpoint::PinAdd, Script::ending(End::Hang));
    let task = tokio::spawn({
        let kubo = kubo.clone();
        async move { pin(&kubo, cid(1)).await }
    });
    assert!(mock.wait_until(LIMIT, |m| m.open_calls(Endpoint::PinAdd) == 1).await);
    task.abort();
    assert!(mock.wait_until(LIMIT, |m| m.open_calls(Endpoint::PinAdd) == 0).await);
}

#[tokio::test]
async fn ten_origins_are_tried_and_their_failures_ignored() {
    use_virtual_time();
    let mock = mock().await;
    let kubo = Kubo::new(config(&mock)).unwrap();
    mock.script(Endpoint::SwarmConnect, Script::ending(End::Error("dial failed".to_owned())));
    mock.script(Endpoint::PinAdd, Script::after(Duration::from_millis(500)));
    let origins = (1..=12).map(|n| format!("/ip4/10.0.0.{n}/tcp/4001").parse().unwrap()).collect();
    kubo.pin(IpfsPinRequest { origins, ..request(cid(1), PinDepth::RECURSIVE) }, ignore()).await.unwrap();
    assert_eq!(mock.calls(Endpoint::SwarmConnect), 10);
    assert_eq!(mock.calls(Endpoint::PinAdd), 1);
    assert_eq!(mock.calls_for(Endpoint::SwarmConnect, "/ip4/10.0.0.3/tcp/4001"), 1);
}

#[tokio::test]
async fn origins_that_hang_delay_no_pin() {
    let mock = mock().await;
    let kubo = Kubo::new(config(&mock)).unwrap();
    mock.script(Endpoint::SwarmConnect, Script::ending(End::Hang));
    let origins = vec!["/ip4/10.0.0.1/tcp/4001".parse().unwrap()];
    for number in 0..20 {
        let request =
            IpfsPinRequest { origins: origins.clone(), ..request(cid(number), PinDepth::RECURSIVE) };
        kubo.pin(request, ignore()).await.unwrap();
    }
    assert_eq!(mock.pin_count(PinnedAs::Recursive), 20);
}

#[tokio::test]
async fn unpinning_an_unpinned_cid_succeeds() {
    let mock = mock().await;
    let kubo = Kubo::new(config(&mock)).unwrap();
    mock.seed([cid(1), cid(2)], PinnedAs::Recursive);
    kubo.unpin(cid(1)).await.unwrap();
    kubo.unpin(cid(1)).await.unwrap();
    assert_eq!(mock.pinned(&cid(1)), None);
    assert_eq!(mock.pinned(&cid(2)), Some(PinnedAs::Recursive));
}

#[tokio::test]
async fn other_failures_of_an_unpin_are_errors() {
    use_virtual_time();
    let mock = mock().await;
    let kubo = Kubo::new(KuboConfig { unpin_timeout: Duration::from_millis(200), ..config(&mock) }).unwrap();
    let node = mock.api();
    let path = format!("pin/rm?arg={}", cid(1));
    for (end, text) in [
        (End::Error("lock held".to_owned()), format!("IPFS error ({path}). Code: 500. Message: lock held")),
        (End::Hang, format!("the IPFS daemon at {node} did not answer {path} within 0.2s")),
        (
            End::Garbage(b"{}".to_vec()),
            format!("invalid response from the IPFS daemon at {node} (request {path}): "),
        ),
    ] {
        mock.script(Endpoint::PinRm, Script::ending(end));
        let error = kubo.unpin(cid(1)).await.unwrap_err().to_string();
        assert!(error.starts_with(&text), "{error}\n{text}");
    }
}

#[tokio::test]
async fn unpinning_can_be_switched_off() {
    let mock = mock().await;
    let kubo = Kubo::new(KuboConfig { unpin_disable: true, ..config(&mock) }).unwrap();
    let error = kubo.unpin(cid(1)).await.unwrap_err();
    assert_eq!(error.to_string(), "ipfs unpinning is disallowed by configuration on this peer");
    assert_eq!(mock.calls(Endpoint::PinRm), 0);
}
