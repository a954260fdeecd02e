//! A configuration that the peer fetches from a URL (reference/cluster-service.md#init,
//! reference/configuration.md#the-file).

use cluster_testkit::{file_server::FileServer, peer::TestPeer};
use std::{fs, os::unix::fs::PermissionsExt};

const NAME: &str = "served by a URL";

#[tokio::test]
async fn a_peer_starts_with_the_configuration_at_a_url_or_its_copy() {
    let mut one = TestPeer::with_mock(&[]).await.unwrap();
    one.peer.stop().unwrap();
    let base = one.peer.base().to_owned();
    let file = base.join("service.toml");
    let settings = fs::read_to_string(&file).unwrap();
    let secret = settings.lines().find_map(|line| line.strip_prefix("secret = ")).unwrap().to_owned();
    let settings = settings.replacen("peername = ", &format!("peername = \"{NAME}\" # "), 1);
    let mut server = FileServer::start(&settings).unwrap();
    let url = server.url("/service.toml");

    // `init` writes only the URL, and does not fetch it.
    one.peer.run(&["init", "--force", &url]).unwrap();
    let lines = fs::read_to_string(&file).unwrap();
    let lines: Vec<&str> = lines.lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(lines, [format!("source = \"{url}\"")]);
    assert_eq!(server.request_count(), 0);

    one.start_again().unwrap();
    assert_eq!(one.client.id().await.unwrap().peername, NAME);
    assert_eq!(server.request_count(), 1);
    one.peer.stop().unwrap();
    let copy = base.join("source-copy.json");
    assert_eq!(fs::metadata(&copy).unwrap().permissions().mode() & 0o777, 0o600);

    server.shut();
    one.start_again().unwrap();
    assert_eq!(one.client.id().await.unwrap().peername, NAME);
    let log = one.peer.log_with("using the cached copy");
    assert!(log.contains("using the cached copy") && log.contains(&url) && log.contains("refused"), "{log}");
    assert!(!log.contains(secret.trim_matches('"')), "{log}");
    one.peer.stop().unwrap();

    // Without the cached copy of the configuration, the peer cannot start.
    fs::remove_file(copy).unwrap();
    let output = one.peer.command(&["daemon"]).unwrap();
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{error}");
    let expected =
        format!("error loading configurations: could not fetch configuration from source: {url}: ");
    assert!(error.contains(&expected), "{error}");
}

#[tokio::test]
async fn init_with_format_json_writes_service_json() {
    let programs = cluster_testkit::programs::Programs::build().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let base = folder.path().join("peer");
    let output = std::process::Command::new(&programs.service)
        .arg("--config")
        .arg(&base)
        .args(["init", "--format", "json", "http://127.0.0.1:1/a\"b"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = fs::read_to_string(base.join("service.json")).unwrap();
    assert_eq!(text, "{\n  \"source\": \"http://127.0.0.1:1/a\\\"b\"\n}");
}
