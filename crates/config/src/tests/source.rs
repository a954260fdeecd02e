//! Tests of configurations fetched from a `source` URL.

use super::*;
use cluster_testkit::file_server::FileServer;
use std::{io::Write, os::unix::fs::PermissionsExt, path::PathBuf};

fn folder_of(url: &str) -> tempfile::TempDir {
    let base = tempfile::tempdir().unwrap();
    fs::write(base.path().join("service.toml"), format!("source = \"{url}\"\n")).unwrap();
    base
}

fn load(base: &tempfile::TempDir) -> Result<Config, ConfigError> {
    Config::load(base.path(), &nothing())
}

fn refused(base: &tempfile::TempDir) -> String {
    load(base).unwrap_err().to_string()
}

fn copy_of(base: &tempfile::TempDir) -> PathBuf {
    base.path().join("source-copy.json")
}

fn settings(peername: &str) -> String {
    format!("{MINIMAL}[cluster]\npeername = \"{peername}\"\nsecret = \"{SECRET}\"\n")
}

#[test]
fn settings_come_from_the_url_and_from_the_copy_when_it_is_down() {
    let mut server = FileServer::start(&settings("first")).unwrap();
    let base = folder_of(&server.url("/a/service.toml"));
    let config = load(&base).unwrap();
    assert_eq!((config.cluster.peername.as_str(), config.format), ("first", ConfigFormat::Toml));
    assert_eq!(config.sourced.unwrap().unavailable, None);
    assert!(server.last_request().starts_with("GET /a/service.toml HTTP/1.1"), "{}", server.last_request());
    assert_eq!(fs::metadata(copy_of(&base)).unwrap().permissions().mode() & 0o777, 0o600);

    // Each load fetches the URL again, and environment variables override the fetched settings.
    server.serve(&settings("second"));
    assert_eq!(load(&base).unwrap().cluster.peername, "second");
    let environment = Environment::of([("CLUSTER_PEERNAME", "third")]);
    assert_eq!(Config::load(base.path(), &environment).unwrap().cluster.peername, "third");

    let report = Report::of(base.path(), &environment).unwrap();
    assert_eq!(report.place, server.url("/a/service.toml"));
    assert!(report.text.contains("peername = \"third\"  # environment, CLUSTER_PEERNAME"), "{}", report.text);
    assert_eq!(server.request_count(), 4);

    // On an HTTP error, the cached copy is used.
    server.answer("503 Service Unavailable", &[], "try\nlater");
    let config = load(&base).unwrap();
    assert_eq!(config.cluster.peername, "second");
    let reason = config.sourced.unwrap().unavailable.unwrap();
    assert_eq!(reason, "unsuccessful request (503): try later");
    server.shut();
    let config = load(&base).unwrap();
    assert_eq!(config.cluster.peername, "second");
    assert!(config.sourced.unwrap().unavailable.unwrap().contains("refused"));

    // The cached copy is ignored once `source` points to a different URL.
    let other = server.url("/b");
    fs::write(base.path().join("service.toml"), format!("source = \"{other}\"\n")).unwrap();
    let error = refused(&base);
    assert!(error.starts_with(&format!("could not fetch configuration from source: {other}: ")), "{error}");
    assert!(error.contains("run init with another URL"), "{error}");
}

#[test]
fn a_url_that_never_answered_is_an_error_and_a_damaged_copy_is_none() {
    let server = FileServer::start("").unwrap();
    let base = folder_of(&server.url("/x"));
    server.answer("404 Not Found", &[], "no such thing\n");
    let error = refused(&base);
    assert!(error.contains("unsuccessful request (404): no such thing;"), "{error}");
    fs::write(copy_of(&base), "{").unwrap();
    assert!(refused(&base).contains("(404)"));
    server.answer("200 OK", &[], "#".repeat((4 << 20) + 1));
    assert!(refused(&base).contains("larger than the 4 MiB"), "{}", refused(&base));
}

#[test]
fn a_served_file_must_be_a_valid_configuration() {
    let server = FileServer::start(&settings("good")).unwrap();
    let base = folder_of(&server.url("/x"));
    load(&base).unwrap();
    let good = fs::read(copy_of(&base)).unwrap();
    for (served, expected) in [
        ("source = \"http://127.0.0.1:1/\"", "points to yet another URL"),
        ("{\"source\": \"http://127.0.0.1:1/\"}", "points to yet another URL"),
        ("<html></html>", "is not valid TOML"),
        ("{\"cluster\": ", "is not valid JSON"),
        ("[consensus.crdt]\n[cluster]\npeernam = \"x\"", "cluster.peernam: unknown key"),
    ] {
        server.serve(served);
        let error = refused(&base);
        assert!(error.contains(expected) && error.contains(&server.url("/x")), "{error}");
    }
    assert_eq!(fs::read(copy_of(&base)).unwrap(), good, "a bad answer replaced the good copy");
}

#[test]
fn redirections_are_followed_and_paths_are_seen_from_the_folder() {
    let target = FileServer::start(
        &settings("moved").replace(&format!("secret = \"{SECRET}\""), "secret_file = \"key\""),
    )
    .unwrap();
    let server = FileServer::start("").unwrap();
    server.answer("302 Found", &[&format!("Location: {}", target.url("/there"))], "");
    let base = folder_of(&server.url("/here"));
    fs::write(base.path().join("key"), SECRET).unwrap();
    fs::set_permissions(base.path().join("key"), fs::Permissions::from_mode(0o600)).unwrap();
    let config = load(&base).unwrap();
    assert_eq!(config.cluster.peername, "moved");
    assert_eq!(*config.cluster.secret.unwrap().expose_hex(), SECRET);
}

#[test]
fn gzip_is_unpacked_even_if_no_header_names_it() {
    let packed = |text: &str| {
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(text.as_bytes()).unwrap();
        packed.finish().unwrap()
    };
    let server = FileServer::start("").unwrap();
    let base = folder_of(&server.url("/x"));
    // A gzipped body must be recognised with or without a `Content-Encoding` header.
    for (name, headers) in [("declared", &["Content-Encoding: gzip"][..]), ("undeclared", &[])] {
        server.answer("200 OK", headers, packed(&settings(name)));
        assert_eq!(load(&base).unwrap().cluster.peername, name);
    }
    let mut broken = packed(&settings("broken"));
    broken.truncate(60);
    server.answer("200 OK", &["Content-Encoding: gzip"], broken);
    assert!(load(&base).unwrap().sourced.unwrap().unavailable.unwrap().contains("cannot be unpacked"));
    server.answer("200 OK", &["Content-Encoding: br"], [0x0b, 0x02]);
    assert!(
        load(&base).unwrap().sourced.unwrap().unavailable.unwrap().contains("unsupported compression (br)")
    );
    server.answer("200 OK", &[], packed(&"#".repeat((4 << 20) + 1)));
    assert!(load(&base).unwrap().sourced.unwrap().unavailable.unwrap().contains("larger than the 4 MiB"));
}

#[test]
fn a_source_allows_no_other_keys() {
    let server = FileServer::start(&settings("served")).unwrap();
    let base = folder_of(&server.url("/x"));
    let file = base.path().join("service.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{text}[cluster]\npeername = \"local\"\n")).unwrap();
    assert!(refused(&base).contains("cluster: has no effect beside source"), "{}", refused(&base));
    for bad in ["source = 5", "source = \"ftp://example.org\"", "source = \"example.org\""] {
        fs::write(&file, bad).unwrap();
        assert!(refused(&base).contains("source: found no valid URL"), "{}", refused(&base));
    }
    assert_eq!(server.request_count(), 0);
    // As in Go, a `service.json` with a `source` may have other keys, which are ignored.
    fs::remove_file(&file).unwrap();
    let json = json!({"source": server.url("/x"), "cluster": {"peername": "local"}});
    fs::write(base.path().join("service.json"), json.to_string()).unwrap();
    assert_eq!(load(&base).unwrap().cluster.peername, "served");
}
