//! What `publish` sends, and the guards around keys.

use crate::run;
use axum::{Router, body::Body, routing::post};
use cluster_testkit::fake_rest::{FakeServer, empty, error, ok, stream};
use http_body_util::BodyExt;
use std::{fs, os::unix::fs::PermissionsExt};

const NAME: &str = r#"{"name":"site","address":"/ipns/k51","notes":["a\u001b[2J"]}"#;
/// The block `hello world`.
const HELLO: &str = "{\"cid\":\"bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e\"}\n";

#[tokio::test]
async fn only_new_blocks_are_sent_and_the_root_always() {
    let server = FakeServer::start([
        ("GET /version", vec![error(403, "no")]),
        ("GET /names/site/blocks", vec![stream(HELLO, "it breaks off")]),
        ("POST /names/site/upload", vec![ok(NAME)]),
    ])
    .await;
    let site = tempfile::tempdir().unwrap();
    fs::create_dir(site.path().join(".well-known")).unwrap();
    let files = [
        ("old", "hello world"),
        ("a", "twice"),
        ("b", "twice"),
        (".env", "secret"),
        (".well-known/c", "proof"),
    ];
    files.iter().for_each(|(path, text)| fs::write(site.path().join(path), text).unwrap());
    for (below, counts) in [("", [0, 1, 1, 0, 1]), ("/old", [1, 0, 0, 0, 0])] {
        let run = run(&format!("--host {} publish site {}{below}", server.host, site.path().display())).await;
        assert_eq!((run.code, &*run.out), (0, "/ipns/k51\n"), "{run:?}");
        assert!(run.err.contains("note: a") && !run.err.contains('\u{1b}'), "{run:?}");
        let upload = server.requests().into_iter().rfind(|request| request.starts_with("POST")).unwrap();
        assert_eq!(files.map(|(_, text)| upload.matches(text).count()), counts);
    }
}

#[tokio::test]
async fn a_read_error_aborts_the_upload() {
    let site = tempfile::tempdir().unwrap();
    // It is larger than all buffers on the way, so the next file is opened only after the server has begun to read.
    let large = Vec::from_iter((0..=255).map(|byte| vec![byte; 256 << 10])).concat();
    let last = site.path().join("z");
    fs::write(site.path().join("a"), large).unwrap();
    fs::write(&last, "z").unwrap();
    let (report, mut is_whole) = tokio::sync::mpsc::channel(1);
    let upload = move |mut body: Body| async move {
        // The request begins before the folder is listed. Bytes of the first file show that it is.
        let mut bytes = 0;
        while bytes < 64 << 10 {
            bytes += body.frame().await.unwrap().unwrap().into_data().unwrap().len();
        }
        fs::remove_file(last).unwrap();
        // The handler may be dropped with its connection.
        tokio::spawn(async move { report.send(body.collect().await.is_ok()).await }).await.unwrap().unwrap();
        NAME
    };
    let router = Router::new().route("/names/site/upload", post(upload)).fallback(async || "");
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
    let run = run(&format!("--host {host} publish site {}", site.path().display())).await;
    assert!(run.code == 1 && run.out.is_empty() && run.err.contains("/z: No such file"), "{run:?}");
    assert_eq!(is_whole.recv().await, Some(false));
}

#[tokio::test]
async fn mistakes_are_refused_before_any_request() {
    let server = FakeServer::start([]).await;
    let site = tempfile::tempdir().unwrap();
    fs::create_dir(site.path().join("assets")).unwrap();
    fs::write(site.path().join(".gitkeep"), "").unwrap();
    for line in [
        &format!("publish site {}", site.path().display()),
        "publish site no-such-folder",
        "name rm site --force --tenant=",
        "name export site",
        "name edit site",
        "name edit site --every 1m",
        "name edit /ipns/a.test --ttl 1m",
        "pin add --follow /ipns/a.test --expire-in 1h",
        "pin add /ipns/a.test --keep 2",
        "pin add /ipns/a.test --keep 2 --mode direct",
        "pin rm --follow /ipns/a.test --wait",
        "pin rm /ipns/a.test --tenant t --force",
    ] {
        let run = run(&format!("--host {} {line}", server.host)).await;
        assert_eq!((run.code, server.requests().len()), (1, 0), "{line}: {run:?}");
    }
}

#[tokio::test]
async fn a_key_goes_only_into_a_new_private_file() {
    let answers = vec![error(403, "no"), error(403, "no"), ok("first"), ok("second")];
    let server = FakeServer::start([("POST /names/site/export", answers)]).await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("key");
    let export = async |to: &str| run(&format!("--host {} name export site -o {to}", server.host)).await;
    assert_eq!(export("-").await.out, "");
    for (code, content) in [(2, None), (0, Some("first")), (1, Some("first"))] {
        assert_eq!(export(file.to_str().unwrap()).await.code, code);
        assert_eq!(fs::read_to_string(&file).ok().as_deref(), content);
    }
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(export("-").await.out, "second");
}

#[tokio::test]
async fn without_a_terminal_a_key_is_removed_only_by_force() {
    let server =
        FakeServer::start([("GET /names/site", vec![ok(NAME)]), ("DELETE /names/site", vec![empty()])]).await;
    for (flags, code) in [("", 1), ("--force --tenant t", 0)] {
        let run = run(&format!("--host {} name rm site {flags}", server.host)).await;
        assert!(run.code == code && run.err.contains("for good"), "{run:?}");
    }
    assert_eq!(server.requests(), ["GET /names/site", "DELETE /names/site?tenant=t&force=true"]);
}

#[tokio::test]
async fn a_peer_without_names_gets_no_upload() {
    let server = FakeServer::start([("GET /names/site/blocks", vec![error(404, "not found")])]).await;
    let run = run(&format!("--host {} publish site {}/src", server.host, env!("CARGO_MANIFEST_DIR"))).await;
    assert!(run.code == 2 && run.out.contains("cannot publish or follow names"), "{run:?}");
    let posts = Vec::from_iter(server.requests().into_iter().filter(|request| request.starts_with("POST")));
    assert!(matches!(&posts[..], [only] if only.starts_with("POST /add/offer")), "{posts:?}");
}

#[tokio::test]
async fn waiting_for_a_followed_version_fails_on_its_note() {
    let server = FakeServer::start([
        ("POST /follows", vec![ok(r#"{"fetching":{}}"#)]),
        ("GET /follows", vec![ok(r#"{"fetching":{},"notes":["cannot pin it"]}"#)]),
    ])
    .await;
    let run = run(&format!("--host {} pin add --follow /ipns/a.test --wait", server.host)).await;
    assert!(run.code == 1 && run.err.contains("cannot pin it"), "{run:?}");
}
