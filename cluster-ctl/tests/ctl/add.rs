//! Tests of `add`: the request it sends, its output, and how it validates files before uploading.

use super::{command, run};
use cluster_testkit::fake_rest::{
    FakeServer, error, ok,
    samples::{CID, PEER, pin, status},
    stream,
};
use std::{fs, os::unix::net::UnixListener, process::Stdio};
use tokio::io::AsyncWriteExt;

const VERSION: &str = "{\"version\":\"1.1.6\"}\n";
const OTHER: &str = "bafkqaaa";

fn added() -> String {
    format!(
        "{{\"name\":\"d/a\",\"cid\":\"{OTHER}\",\"size\":3}}\n{{\"name\":\"d\",\"cid\":\"{CID}\",\"size\":60,\"allocations\":[\"{PEER}\"]}}\n"
    )
}

async fn server() -> FakeServer {
    FakeServer::start([("GET /version", vec![ok(VERSION)]), ("POST /add", vec![stream(added(), "")])]).await
}

/// Creates a folder `d` with files, an empty folder, a hidden file and a symbolic link.
fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let d = folder.path().join("d");
    fs::create_dir_all(d.join("empty")).unwrap();
    fs::write(d.join("a"), "one").unwrap();
    fs::write(d.join("b.log"), "two").unwrap();
    fs::write(d.join(".hidden"), "three").unwrap();
    std::os::unix::fs::symlink("a", d.join("link")).unwrap();
    folder
}

/// Summarizes each part of a multipart upload as a string: path, kind (omitted for regular files) and content.
fn parts(request: &str) -> Vec<String> {
    let form = &request[request.find("--").unwrap()..];
    let boundary = form.lines().next().unwrap();
    let part = |part: &str| {
        let (head, content) = part.trim_start().split_once("\r\n\r\n").unwrap();
        let path = head.split("filename=\"").nth(1).unwrap().split('"').next().unwrap();
        let kind = head.rsplit('/').next().unwrap().replace("octet-stream", "");
        format!("{path} {kind} {}", content.strip_suffix("\r\n").unwrap_or(content))
            .replace("  ", " ")
            .trim()
            .to_owned()
    };
    let all = form.split(boundary).skip(1).take_while(|part| !part.starts_with("--"));
    all.map(part).collect()
}

#[tokio::test]
async fn a_folder_is_sent_as_it_is_on_the_disk() {
    let server = server().await;
    let folder = folder();
    let path = folder.path().join("d");
    let base = format!("--host {} add -r {}", server.host, path.display());
    let run = run(&base).await;
    assert_eq!((run.code, run.out), (0, format!("added {OTHER} d/a\nadded {CID} d\n")), "{}", run.err);
    assert!(
        run.err.starts_with(&format!("hidden, and left out: {}/.hidden. ", path.display())),
        "{}",
        run.err
    );
    let request = server.requests().remove(1);
    assert!(request.starts_with("POST /add?mode=recursive --"), "{request}");
    let all = ["d x-directory", "d%2Fa one", "d%2Fb.log two", "d%2Fempty x-directory", "d%2Flink symlink a"];
    assert_eq!(parts(&request), all);

    super::run(&format!("{base} --hidden --ignore *.log --ignore empty/")).await;
    assert_eq!(
        parts(&server.requests()[3]),
        ["d x-directory", "d%2F.hidden three", "d%2Fa one", "d%2Flink symlink a"]
    );
}

#[tokio::test]
async fn every_rule_of_every_file_counts_or_nothing_is_sent() {
    let server = server().await;
    let folder = folder();
    let [content, first, second] =
        ["d", "first", "second"].map(|name| folder.path().join(name).display().to_string());
    let add = format!(
        "--host {} add -r --ignore-rules-path {first} --ignore-rules-path {second} {content}",
        server.host
    );
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));

    std::fs::write(&first, "*.log\rempty/\r").unwrap();
    std::fs::write(&second, [b"# links\n".to_vec(), utf16("link\r\n")].concat()).unwrap();
    let refused = run(&add).await;
    assert!(refused.code != 0 && refused.err.contains(&format!("{second}: line 2")), "{refused:?}");
    for appended in ["*.pem\n", "*.key", "id_rsa\n"] {
        std::fs::write(&second, [utf16("\u{feff}link\r\n"), appended.into()].concat()).unwrap();
        let refused = run(&add).await;
        assert!(refused.code != 0 && refused.err.contains("save the whole file as UTF-8"), "{refused:?}");
    }
    assert!(!server.requests().iter().any(|request| request.starts_with("POST /add")));

    std::fs::write(&second, utf16("\u{feff}link\r\n")).unwrap();
    run(&add).await;
    assert_eq!(parts(&server.requests().pop().unwrap()), ["d x-directory", "d%2Fa one"]);
}

#[tokio::test]
async fn all_options_reach_the_server() {
    let server = server().await;
    let folder = folder();
    let file = folder.path().join("d/a");
    let flags = format!(
        "-n x --rmin 1 --rmax 2 --metadata k=v --allocs {PEER},nonsense --no-pin --local -s rabin --layout trickle --hash blake3 \
         --raw-leaves --inline --profile p"
    );
    let run = run(&format!("--host {} add {flags} {} {}", server.host, file.display(), file.display())).await;
    assert_eq!(run.code, 0, "{run:?}");
    assert!(run.err.contains("ignoring a part of --allocations: \"nonsense\""), "{run:?}");
    let request = server.requests().pop().unwrap();
    let expected = format!(
        "POST /add?replication-min=1&replication-max=2&name=x&mode=recursive&user-allocations={PEER}&meta-k=v&local=true&no-pin=true\
         &wrap-with-directory=true&cid-version=1&hash=blake3&raw-leaves=true&chunker=rabin&layout=trickle&inline=true&inline-limit=32&profile=p --"
    );
    assert!(request.starts_with(&expected), "{request}");
}

#[tokio::test]
async fn the_output_is_that_of_the_go_suite() {
    let server = server().await;
    let folder = folder();
    let file = folder.path().join("d/a");
    for (global, flags, expected) in [
        ("", "-q", format!("{OTHER}\n{CID}\n")),
        ("", "-Q", format!("{CID}\n")),
        ("", "--no-stream", format!("added {OTHER} d/a\nadded {CID} d\n")),
        ("", "--no-stream -Q", format!("{CID}\n")),
        (
            "--enc json",
            "-Q",
            format!(
                "{{\n    \"name\": \"d\",\n    \"cid\": \"{CID}\",\n    \"size\": 60,\n    \"allocations\": [\n        \"{PEER}\"\n    ]\n}}\n"
            ),
        ),
        (
            "--enc json",
            "--no-stream -q -n x",
            format!(
                "[\n    {{\n        \"name\": \"d/a\",\n        \"cid\": \"{OTHER}\",\n        \"size\": 3\n    }},\n    {{\n        \"name\": \"d\",\n        \"cid\": \"{CID}\",\n        \"size\": 60,\n        \"allocations\": [\n            \"{PEER}\"\n        ]\n    }}\n]\n"
            ),
        ),
    ] {
        let run = run(&format!("{global} --host {} add {flags} {}", server.host, file.display())).await;
        assert_eq!((run.code, run.out), (0, expected), "{flags} {}", run.err);
    }
}

#[tokio::test]
async fn standard_input_and_urls_are_added() {
    let server = FakeServer::start([
        ("GET /version", vec![ok(VERSION)]),
        ("GET /files/a%20b.txt", vec![ok("from a server")]),
        ("POST /add", vec![ok(added())]),
    ])
    .await;
    let url = format!("http://127.0.0.1:{}/files/", server.host.rsplit('/').next().unwrap());
    let mut command = command();
    command.args(["--host", &server.host, "add", "--stdin-name", "typed", "-", &format!("{url}a%20b.txt")]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"from a pipe").await.unwrap();
    assert!(child.wait_with_output().await.unwrap().status.success());
    let requests = server.requests();
    assert_eq!(parts(requests.last().unwrap()), ["typed from a pipe", "a%20b.txt from a server"]);

    let missing = run(&format!("--host {} add {url}missing", server.host)).await;
    assert_eq!(missing.code, 1);
    let text =
        format!("error reading what to add: {url}missing: HTTP status server error (501 Not Implemented)");
    assert!(missing.err.starts_with(&text), "{missing:?}");
}

#[tokio::test]
async fn entries_that_cannot_be_added_are_reported_before_anything_is_sent() {
    let server = server().await;
    let folder = folder();
    let d = folder.path().join("d");
    let add = |flags: String| run(format!("--host {} add {flags}", server.host).leak());
    let plain = add(d.display().to_string()).await;
    let text =
        format!("error : {} is a directory, but Recursive option is not set: add it with -r\n", d.display());
    assert_eq!((plain.code, plain.err), (1, text));
    let missing = add(format!("{}/no", d.display())).await;
    assert_eq!(missing.err, format!("error : {}/no: No such file or directory (os error 2)\n", d.display()));

    let _socket = UnixListener::bind(d.join("socket")).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(d.join("pipe")).status().unwrap().success());
    let special = add(format!("-r {}", d.display())).await;
    let text = format!(
        "error : 2 entries cannot be added, and nothing was sent\n  {d}/pipe is a named pipe; to add its content, give it as an argument of its own\n  {d}/socket is a socket\n",
        d = d.display()
    );
    assert_eq!((special.code, special.err), (1, text));
    let car = add(format!("--format car -w {}/a", d.display())).await;
    assert_eq!(
        car.err,
        "error : only a single CAR file can be added and wrap-with-directory is not supported\n"
    );
    assert!(server.requests().is_empty(), "{:?}", server.requests());
}

#[tokio::test]
async fn failures_of_the_server_are_shown() {
    let folder = folder();
    let file = folder.path().join("d/a");
    let refused =
        FakeServer::start([("GET /version", vec![error(401, "unauthorized: no auth provided")])]).await;
    let run1 = run(&format!("--host {} add {}", refused.host, file.display())).await;
    assert_eq!((run1.code, refused.requests().len()), (2, 1), "{run1:?}");
    let late = FakeServer::start([
        ("GET /version", vec![ok(VERSION)]),
        ("POST /add", vec![stream(added().split_inclusive('\n').next().unwrap(), "the disk is full")]),
    ])
    .await;
    let run2 = run(&format!("--host {} add {}", late.host, file.display())).await;
    let text = format!("added {OTHER} d/a\nAn error occurred:\n  Code: 500\n  Message: the disk is full\n");
    assert_eq!((run2.code, run2.out), (2, text));
    // The same from a Go peer behind a reverse proxy, which drops the trailer.
    let cut = ok(added().split_inclusive('\n').next().unwrap());
    let cut = FakeServer::start([("GET /version", vec![ok(VERSION)]), ("POST /add", vec![cut])]).await;
    let run3 = run(&format!("--host {} add -Q {}", cut.host, file.display())).await;
    assert_eq!((run3.code, run3.out.as_str()), (1, ""), "{run3:?}");
}

#[tokio::test]
async fn the_root_can_be_waited_for() {
    let folder = folder();
    let file = folder.path().join("d/a");
    let table = [
        ("GET /version", vec![ok(VERSION)]),
        ("POST /add", vec![ok(added())]),
        (&*format!("GET /allocations/{CID}").leak(), vec![ok(pin())]),
        (&*format!("GET /pins/{CID}").leak(), vec![ok(status("pinning")), ok(status("pinned"))]),
    ];
    let server = FakeServer::start(table).await;
    let run = run(&format!("--host {} add -Q --wait --wt 60s {}", server.host, file.display())).await;
    assert_eq!((run.code, run.out), (0, format!("{CID}\n")), "{}", run.err);
    assert_eq!(server.requests().len(), 5);
}
