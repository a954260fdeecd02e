//! Tests of read-only commands, and of how errors are printed.

use super::{CLOSED_PORT, command, run};
use cluster_testkit::{
    fake_rest::{
        FakeServer, empty, error, ok,
        samples::{CID, PEER, pin, pin_text, status, status_text},
        stream,
    },
    ports::loopback,
};

#[tokio::test]
async fn id_and_version_in_both_encodings() {
    let id = format!(
        "{{\"id\":\"{PEER}\",\"addresses\":[],\"cluster_peers\":[\"{PEER}\"],\"version\":\"1.1.6\",\"ipfs\":{{\"addresses\":null,\
         \"error\":\"a<b\"}},\"peername\":\"alpha\"}}\n"
    );
    let server =
        FakeServer::start([("GET /id", vec![ok(id)]), ("GET /version", vec![ok("{\"version\":\"1.1.6\"}")])])
            .await;
    let host = &server.host;
    let text = run(&format!("--host {host} id")).await;
    assert_eq!(
        (text.code, text.out.as_str()),
        (0, format!("{PEER} | alpha | Sees 0 other peers\n  > Addresses:\n  > IPFS ERROR: a<b\n").as_str())
    );
    let json = run(&format!("-l={host} -enc json id")).await;
    assert!(
        json.out.starts_with(&format!("{{\n    \"id\": \"{PEER}\",\n    \"addresses\": [],\n")),
        "{}",
        json.out
    );
    assert!(json.out.contains("        \"error\": \"a\\u003cb\"\n"), "{}", json.out);
    assert_eq!(run(&format!("-l {host} version")).await.out, "1.1.6\n");
    assert_eq!(run(&format!("--enc=json -l {host} version")).await.out, "{\n    \"version\": \"1.1.6\"\n}\n");
}

#[tokio::test]
async fn refused_connections_exit_1_and_name_the_host() {
    let host = loopback(*CLOSED_PORT);
    let failed = run(&format!("--host {host} id")).await;
    assert_eq!(failed.code, 1);
    assert!(
        failed.out.starts_with(&format!("An error occurred:\n  Code: 0\n  Message: {host}: ")),
        "{failed:?}"
    );
    assert!(failed.out.contains("Connection refused (os error 111)"), "{failed:?}");
    // Scripts written for Go IPFS Cluster grep for "connection refused". The other strings are from the troubleshooting
    // hint.
    for words in ["connection refused", "cluster-service daemon", "--host"] {
        assert!(failed.out.contains(words), "{words}: {failed:?}");
    }
    let nowhere = run("--host /unix/nowhere/at/all id").await;
    assert!(nowhere.code == 1 && nowhere.out.contains("cluster-service daemon"), "{nowhere:?}");
    let libp2p = run(&format!("--host {host}/p2p/{PEER} id")).await;
    assert!(libp2p.code == 1 && libp2p.out.contains("--secret"), "{libp2p:?}");

    let server = FakeServer::start([("GET /version", vec![ok("{\"version\":\"1.1.6\"}")])]).await;
    let second = run(&format!("--host {host},{} version", server.host)).await;
    assert_eq!((second.code, second.out.as_str()), (0, "1.1.6\n"));
}

#[tokio::test]
async fn server_errors_exit_2_on_standard_output() {
    let server = FakeServer::start([("GET /id", vec![error(401, "unauthorized: no auth provided")])]).await;
    let host = &server.host;
    let text = run(&format!("--host {host} pin ls {CID}")).await;
    assert_eq!(text.code, 2);
    assert_eq!(text.out, "An error occurred:\n  Code: 501\n  Message: not supported by this version\n");
    assert_eq!(text.err, "");
    let json = run(&format!("--host {host} --enc=json id")).await;
    assert_eq!(json.code, 2);
    assert_eq!(json.out, "{\n    \"code\": 401,\n    \"message\": \"unauthorized: no auth provided\"\n}\n");
    for line in ["health graph", "health alerts", "health metrics ping", "health bandwidth", "ipfs gc"] {
        let run = run(&format!("--host {host} {line}")).await;
        assert_eq!(run.code, 2, "{line}: {run:?}");
        assert!(run.out.contains("Code: 501"), "{line}");
    }
}

#[tokio::test]
async fn errors_of_the_first_request_include_a_remedy() {
    // A 64-byte DNS label can never resolve. Test both HTTP, which resolves the name up front, and HTTPS, which
    // resolves it during the request.
    let host = format!("/dns4/{}/tcp/9094", "x".repeat(64));
    for flags in ["", "--https --no-check-certificate "] {
        let unknown = run(&format!("{flags}--host {host} id")).await;
        assert_eq!(unknown.code, 1, "{unknown:?}");
        let text = unknown.out + &unknown.err;
        assert!(text.contains(&host) && text.contains("Check the name given"), "{text}");
    }
    // A server that accepts connections but never answers.
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = format!("/ip4/127.0.0.1/tcp/{}", silent.local_addr().unwrap().port());
    let late = run(&format!("--timeout 1 --host {host} id")).await;
    assert!(late.code == 1 && late.out.contains(&host) && late.out.contains("--timeout"), "{late:?}");

    let refusals = [
        error(401, "unauthorized: no auth provided"),
        error(400, "Client sent an HTTP request to an HTTPS server."),
    ];
    let server = FakeServer::start([("GET /id", refusals.to_vec())]).await;
    let refused = run(&format!("--host {} id", server.host)).await;
    assert_eq!(refused.out, "An error occurred:\n  Code: 401\n  Message: unauthorized: no auth provided\n");
    assert!(refused.err.contains("--basic-auth"), "{refused:?}");
    let plain = run(&format!("--host {} id", server.host)).await;
    assert_eq!((plain.code, plain.err.as_str()), (2, "add --https\n"), "{plain:?}");
}

#[tokio::test]
async fn a_missing_pin_is_404_exit_2() {
    let missing = error(404, "pin is not part of the pinset");
    let server = FakeServer::start([("DELETE /pins/ipfs/bafkqaaa", vec![missing])]).await;
    let run = run(&format!("--host {} pin rm bafkqaaa", server.host)).await;
    assert_eq!(run.code, 2);
    assert_eq!(run.out, "An error occurred:\n  Code: 404\n  Message: pin is not part of the pinset\n");
}

#[tokio::test]
async fn lists_empty_full_and_broken() {
    let server = FakeServer::start([
        (
            "GET /pins",
            vec![
                empty(),
                stream(status("pinned") + &status("pinning"), ""),
                stream(status("pinned"), "boom"),
            ],
        ),
        ("GET /allocations", vec![ok(pin() + &pin())]),
        ("POST /pins/recover", vec![empty()]),
        ("GET /peers", vec![stream("{\"id\":\"a\",\"error\":\"gone\"}\n", "")]),
    ])
    .await;
    let host = &server.host;
    let none = run(&format!("--host {host} status")).await;
    assert_eq!((none.code, none.out.as_str()), (0, ""));
    let two = run(&format!("--host {host} status {CID} bafkqaaa")).await;
    assert_eq!((two.code, two.out), (0, status_text("PINNED") + &status_text("PINNING")));
    let broken = run(&format!("--host {host} status --local --filter pinned,error")).await;
    assert_eq!(broken.code, 2);
    assert_eq!(broken.out, status_text("PINNED") + "An error occurred:\n  Code: 500\n  Message: boom\n");
    assert_eq!(run(&format!("--host {host} pin ls")).await.out, pin_text() + &pin_text());
    let json = run(&format!("--host {host} --enc json pin ls --filter pin")).await;
    assert_eq!(json.out.matches("\n}\n").count(), 2, "{}", json.out);
    assert_eq!(run(&format!("--host {host} recover")).await.code, 0);
    assert_eq!(run(&format!("--host {host} peers ls")).await.out, "a | ERROR: gone\n");
    assert_eq!(
        server.requests(),
        [
            "GET /pins".to_owned(),
            format!("GET /pins?cids={CID}%2Cbafkqaaa"),
            "GET /pins?filter=pinned%2Cerror&local=true".to_owned(),
            "GET /allocations?filter=all&owners=true".to_owned(),
            "GET /allocations?filter=pin&owners=true".to_owned(),
            "POST /pins/recover".to_owned(),
            "GET /peers".to_owned(),
        ]
    );
}

#[tokio::test]
async fn one_status_and_one_recovery() {
    let server = FakeServer::start([
        ("GET /pins/bafkqaaa", vec![ok(status("pin_error"))]),
        ("POST /pins/bafkqaaa/recover", vec![ok(status("pin_queued"))]),
    ])
    .await;
    let host = &server.host;
    assert_eq!(run(&format!("--host {host} status bafkqaaa --local")).await.out, status_text("PIN_ERROR"));
    assert_eq!(run(&format!("--host {host} recover bafkqaaa")).await.out, status_text("PIN_QUEUED"));
    assert_eq!(server.requests(), ["GET /pins/bafkqaaa?local=true", "POST /pins/bafkqaaa/recover"]);
}

#[tokio::test]
async fn credentials_are_sent_over_plain_http_only_when_forced() {
    let server = FakeServer::start([("GET /version", vec![ok("{\"version\":\"x\"}")])]).await;
    let run = run(&format!("--host {} --basic-auth u:p --force-http version", server.host)).await;
    assert_eq!((run.code, run.out.as_str()), (0, "x\n"));
}

#[tokio::test]
async fn a_closed_pipe_ends_the_program_silently() {
    let server = FakeServer::start([("GET /allocations", vec![ok(pin().repeat(2000))])]).await;
    let mut child = command()
        .args(["--host", &server.host, "pin", "ls"])
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().await.unwrap();
    assert_eq!(String::from_utf8(output.stderr).unwrap(), "");
    assert_eq!(output.status.code(), Some(0));
}
