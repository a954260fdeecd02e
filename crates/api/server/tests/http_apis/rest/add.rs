//! Adding content with the forms that real clients send.
//!
//! The files in `forms` are recorded request bodies of curl, Python's requests, JavaScript's `FormData` and Go's
//! client.

use crate::{
    raw_client::{Answer, connect, exchange, parse, read_all, read_until},
    test_server::TestServer,
};
use cluster_core::ports::{
    add_api::{AddFormat, AddInputError, AddPiece, EntryAttributes},
    cluster_api::ApiError,
};
use cluster_testkit::fake_api::CID;
use std::net::SocketAddr;
use tokio::io::AsyncWriteExt;

/// Builds the request line and headers for uploading `form`, taking the boundary from its first line.
fn head(query: &str, form: &str, version: &str, length: usize) -> String {
    let first = form.lines().next().unwrap();
    let boundary = first.strip_prefix("--").unwrap().trim_end_matches("--");
    format!(
        "POST /add{query} {version}\r\nHost: x\r\nContent-Type: multipart/form-data; boundary={boundary}\r\nContent-Length: {length}\r\n"
    )
}

async fn upload(address: SocketAddr, query: &str, form: &str) -> Answer {
    let request = head(query, form, "HTTP/1.1", form.len()) + "\r\n" + form;
    parse(&exchange(address, request.as_bytes()).await)
}

fn shown(pieces: Vec<AddPiece>) -> Vec<String> {
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    let show = |piece| match piece {
        AddPiece::Folder { path, attributes } => format!("{}/{}", text(path), kept(attributes)),
        AddPiece::Symlink { path, target, attributes } => {
            format!("{} -> {}{}", text(path), text(target), kept(attributes))
        }
        AddPiece::File { path, attributes } => format!("{}{}", text(path), kept(attributes)),
        AddPiece::Bytes(bytes) => format!("= {:?}", text(bytes.to_vec())),
    };
    pieces.into_iter().map(show).collect()
}

fn kept(EntryAttributes { mode, mtime }: EntryAttributes) -> String {
    let mode = mode.map(|mode| format!(" {mode:o}")).unwrap_or_default();
    mode + &mtime.map(|(seconds, nanos)| format!(" {seconds}.{nanos}")).unwrap_or_default()
}

#[tokio::test]
async fn forms_of_real_clients_are_read() {
    let server = TestServer::start().await;
    for (form, expected) in [
        (include_str!("forms/curl.form"), &["a b+c é%.txt", "= \"hello\\n\"", "d/x\"y.txt", "= \"one\""][..]),
        (include_str!("forms/curl-stdin.form"), &["-", "= \"hi\\n\"", "", "= \"text\""]),
        (
            include_str!("forms/requests.form"),
            &["a b+c é%.txt", "= \"hello\\n\"", "dir/one.txt", "= \"one\""],
        ),
        (
            include_str!("forms/formdata.form"),
            &["a b+c é%%22.txt", "= \"hello\\n\"", "dir/one.txt", "= \"one\""],
        ),
        (
            include_str!("forms/go-ctl.form"),
            &[
                "dir/",
                "dir/link -> one.txt",
                "dir/one.txt",
                "= \"one\"",
                "dir/sub/",
                "dir/sub/empty",
                "a b+c é.txt",
                "= \"hello\\n\"",
            ],
        ),
        // The Python package `ipfs-cluster-api` omits the field name and percent-encodes slashes in file names.
        (
            "--b\r\nContent-Disposition: file; filename=\"d%2Fa.txt\"\r\nContent-Type: application/octet-stream\r\n\r\nx\r\n--b--\r\n",
            &["d/a.txt", "= \"x\""],
        ),
    ] {
        let answer = upload(server.address, "", form).await;
        assert_eq!(answer.status, 200, "{answer:?}");
        assert_eq!(shown(server.api.added()), expected, "{form}");
    }
}

#[tokio::test]
async fn permissions_and_times_are_kept_only_on_request() {
    let server = TestServer::start().await;
    let form = include_str!("forms/go-ctl.form");
    upload(server.address, "?preserve-mode=true", form).await;
    assert_eq!(shown(server.api.added())[..3], ["dir/ 755", "dir/link -> one.txt 777", "dir/one.txt 644"]);
    upload(server.address, "?preserve-mtime=true", form).await;
    assert_eq!(shown(server.api.added())[0], "dir/ 1797915472.795655981");
}

#[tokio::test]
async fn each_entry_has_its_line() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    let answer = upload(server.address, "?name=n&format=unixfs&wrap-with-directory=true&local=1", form).await;
    let line = |name: &str| {
        format!(
            "{{\"name\":\"{name}\",\"cid\":\"{CID}\",\"size\":7,\"allocations\":[\"{}\"]}}\n",
            cluster_testkit::fake_api::peer(1)
        )
    };
    assert_eq!(answer.body, line("a b+c é%.txt") + &line("d/x\\\"y.txt"));
    assert_eq!(answer.header("content-type"), Some("application/json"));
    assert_eq!(answer.header("x-chunked-output"), Some("1"));
    assert_eq!(answer.header("trailer"), Some("X-Stream-Error"));
    assert_eq!(answer.trailer("x-stream-error"), [""]);
    let request = server.api.add_request();
    assert_eq!((request.pin.name.as_str(), request.format), ("n", AddFormat::Files));
    assert!(request.wrap && request.is_local && !request.no_pin);

    let whole = upload(server.address, "?stream-channels=false", form).await;
    let lines = [line("a b+c é%.txt"), line("d/x\\\"y.txt")].map(|line| line.trim_end().to_owned());
    assert_eq!(whole.body, format!("[{}]\n", lines.join(",")));
    assert_eq!((whole.status, whole.header("trailer")), (200, None));
    let nothing = upload(server.address, "?stream-channels=false", "--b--").await;
    assert_eq!((nothing.status, nothing.body.as_str()), (200, "null\n"));
}

#[tokio::test]
async fn failed_uploads_have_their_status() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    for (query, status, message) in [
        ("?layout=x", 400, "layout parameter is invalid"),
        ("?replication=x", 400, "parameter replication invalid"),
    ] {
        upload(server.address, query, form).await.is_error(status, message);
    }
    server.send("POST /add", &[]).await.is_error(400, "request Content-Type isn't multipart/form-data");
    let no_boundary = ["Content-Type: multipart/form-data"];
    server.send("POST /add", &no_boundary).await.is_error(400, "no multipart boundary param in Content-Type");
    assert!(server.api.calls().is_empty());

    let half = "--b\r\nX: y";
    let truncated = "the multipart upload is incomplete: its closing boundary is missing";
    upload(server.address, "", half).await.is_error(400, truncated);
    upload(server.address, "?stream-channels=false", half).await.is_error(400, truncated);
    // Once the first response line has been sent, errors are reported in a last line and in the trailer.
    let late = upload(server.address, "", &form[..form.len() - 10]).await;
    assert_eq!((late.status, late.body.lines().count()), (200, 3));
    assert!(
        late.body.ends_with(&format!("{{\"end\":true,\"code\":500,\"message\":\"{truncated}\"}}\n")),
        "{late:?}"
    );
    assert_eq!(late.trailer("x-stream-error"), [truncated]);

    server.api.fail_with(|| ApiError::AddInput(AddInputError::Malformed("no".to_owned())));
    upload(server.address, "", form).await.is_error(400, "no");
    server.api.fail_with(|| ApiError::FollowerMode);
    assert_eq!(upload(server.address, "", form).await.status, 500);
}

#[tokio::test]
async fn http_1_0_and_expect_100_continue_work() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    let request = head("", form, "HTTP/1.0", form.len()) + "\r\n" + form;
    let answer = exchange(server.address, request.as_bytes()).await;
    assert!(answer.starts_with("HTTP/1.0 200 OK\r\n") && answer.ends_with("\"]}\n"), "{answer}");

    let mut stream = connect(server.address).await;
    let careful = head("", form, "HTTP/1.1", form.len()) + "Expect: 100-continue\r\n\r\n";
    stream.write_all(careful.as_bytes()).await.unwrap();
    assert_eq!(read_until(&mut stream, "\r\n\r\n").await, "HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(form.as_bytes()).await.unwrap();
    let answer = parse(&String::from_utf8(read_all(&mut stream).await).unwrap());
    assert_eq!((answer.status, answer.body.lines().count()), (200, 2));
}

/// Many clients do not read the response until they have sent the whole request.
#[tokio::test(start_paused = true)]
async fn an_upload_continues_while_the_client_does_not_read() {
    upload_before_reading(3000).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn a_large_upload_continues_while_the_client_does_not_read() {
    upload_before_reading(60_000).await;
}

async fn upload_before_reading(entries: usize) {
    let server = TestServer::start().await;
    let folder = format!("{}/", "long".repeat(60));
    let mut form = String::new();
    for entry in 0..entries {
        form += &format!("--b\r\nContent-Disposition: file; filename=\"{folder}{entry}\"\r\n\r\n\r\n");
    }
    form += "--b--\r\n";
    let request = head("", &form, "HTTP/1.1", form.len()) + "\r\n" + &form;
    let answer = parse(&server.exchange(request.as_bytes()).await);
    assert_eq!(answer.body.lines().count(), entries);
}

#[tokio::test]
async fn a_temporary_failure_is_marked() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    server.api.fail_with(|| ApiError::Stopping);
    for query in ["", "?stream-channels=false"] {
        let answer = upload(server.address, query, form).await;
        assert_eq!(answer.body, "{\"code\":503,\"message\":\"the peer is stopping\",\"retry\":\"later\"}\n");
    }
}

#[tokio::test]
async fn an_aborted_upload_ends_with_an_error() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    let mut stream = connect(server.address).await;
    let head = head("", form, "HTTP/1.1", form.len()) + "\r\n";
    stream.write_all(head.as_bytes()).await.unwrap();
    stream.write_all(&form.as_bytes()[..200]).await.unwrap();
    read_until(&mut stream, "\"]}\n").await;
    stream.shutdown().await.unwrap();
    let rest = String::from_utf8(read_all(&mut stream).await).unwrap();
    assert!(rest.contains("X-Stream-Error: the upload was interrupted: "), "{rest}");
    assert!(rest.contains("\"retry\":\"few_times\"}\n"), "{rest}");
}

#[tokio::test]
async fn behind_a_reverse_proxy_a_late_error_is_the_status() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    let cut = &form[..form.len() - 10];
    let request = head("", cut, "HTTP/1.1", cut.len()) + "X-Forwarded-For: 192.0.2.1\r\n\r\n" + cut;
    let answer = parse(&exchange(server.address, request.as_bytes()).await);
    answer.is_error(400, "the multipart upload is incomplete: its closing boundary is missing");
}

#[tokio::test]
async fn a_client_may_ask_for_a_line_that_ends_the_answer() {
    let server = TestServer::start().await;
    let form = include_str!("forms/curl.form");
    let request = head("", form, "HTTP/1.1", form.len()) + "X-Stream-End: line\r\n\r\n" + form;
    let answer = parse(&exchange(server.address, request.as_bytes()).await);
    assert_eq!(
        (answer.header("x-stream-end"), answer.body.lines().nth(2)),
        (Some("line"), Some("{\"end\":true}"))
    );
}
