//! Tests of `pin add --from`, which pins every CID listed in a file.

use super::{run, run_offline};
use cluster_testkit::fake_rest::{FakeServer, ok, samples::CID};
use std::fs;

const OTHER: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

#[tokio::test]
async fn a_list_is_pinned_and_failed_pins_can_be_retried() {
    let outcomes = format!(
        "{{\"line\":1,\"cid\":\"{CID}\",\"code\":200}}\n{{\"line\":2,\"cid\":\"{OTHER}\",\"code\":429,\"error\":\"busy\"}}\n"
    );
    let done = format!("{{\"line\":1,\"cid\":\"{OTHER}\",\"code\":200}}\n");
    let server = FakeServer::start([("POST /pins", vec![ok(outcomes), ok(done)])]).await;
    let folder = tempfile::tempdir().unwrap();
    let list = folder.path().join("list.csv");
    fs::write(&list, format!("name,cid\na,{CID}\nb,{OTHER}\n")).unwrap();
    let base = format!("--host {} pin add --rmin 1 --rmax 2 --from", server.host);
    let first = run(&format!("{base} {}", list.display())).await;
    assert_eq!((first.code, first.out.as_str()), (1, "pinned 1, failed 1\n"));
    let failed = format!("{}.failed", list.display());
    assert_eq!(
        first.err,
        format!(
            "error pinning: 1 failed; {failed} lists them with the reasons, and can be given to --from again\n"
        )
    );
    let line = fs::read_to_string(&failed).unwrap();
    assert!(
        line.contains(OTHER) && line.contains("\"error\":\"busy\"") && line.lines().count() == 1,
        "{line}"
    );

    let again = run(&format!("{base} {failed}")).await;
    assert_eq!((again.code, again.out.as_str(), again.err.as_str()), (0, "pinned 1, failed 0\n", ""));
    let requests = server.requests();
    for request in &requests {
        assert!(
            request.contains("\"replication_factor_min\":1,\"replication_factor_max\":2,\"name\":\""),
            "{request}"
        );
    }
    assert!(requests[1].contains("\"name\":\"b\"") && !requests[1].contains("busy"), "{}", requests[1]);

    let itself = run(&format!("{base} {failed} --failed {failed}")).await;
    assert!(itself.err.contains("is the list itself: name another file with --failed"), "{itself:?}");
    let nonsense = run(&format!("{base} {}", folder.path().join("no").display())).await;
    assert!(nonsense.err.starts_with("error reading pins: "), "{nonsense:?}");
    assert_eq!(run_offline("pin add --from x --wait").await.code, 1);
}

#[tokio::test]
async fn a_link_with_a_path_is_resolved_and_a_failure_names_its_line() {
    let outcome = format!("{{\"line\":1,\"cid\":\"{OTHER}\",\"code\":200}}\n");
    let server = FakeServer::start([("POST /pins", vec![ok(outcome)])]).await;
    let folder = tempfile::tempdir().unwrap();
    let list = folder.path().join("links");
    fs::write(&list, format!("Links\nipfs://{OTHER}\nhttps://ipfs.example/ipfs/{CID}/a%20b.png\n")).unwrap();
    let ran = run(&format!("--host {} pin add --from {}", server.host, list.display())).await;
    assert_eq!((ran.code, ran.out.as_str()), (1, "pinned 1, failed 1\n"));
    assert!(ran.err.contains("line 1 has no CID"), "{ran:?}");
    let requests = server.requests();
    assert!(requests[1].contains(&format!("POST /pins/ipfs/{CID}/a%20b.png")), "{requests:?}");
    let failed = fs::read_to_string(folder.path().join("links.failed")).unwrap();
    assert!(
        failed.contains(&format!("\"cid\":\"/ipfs/{CID}/a b.png\"")) && failed.contains("\"line\":3"),
        "{failed}"
    );
}
