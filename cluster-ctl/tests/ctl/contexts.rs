//! Which host gets a command, and with which credentials.

use super::command;
use axum::{Json, Router, http::HeaderMap};
use std::{fs, os::unix::fs::PermissionsExt, path::PathBuf, process::Stdio};
use tempfile::TempDir;

/// Starts a peer whose version is its name and the credentials that it got. Returns its address.
async fn peer(name: &'static str) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let version = async move |headers: HeaderMap| {
        let credentials = headers.get("authorization").map_or("none", |value| value.to_str().unwrap());
        Json(serde_json::json!({ "version": format!("{name} {credentials}") }))
    };
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(version)).await.unwrap() });
    url
}

struct User(TempDir);

impl User {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn file(&self) -> PathBuf {
        self.0.path().join(".config/cluster-ctl/contexts.toml")
    }

    /// Returns standard output, or all that a failure has printed. Words such as `A=b` at the start are variables.
    async fn run(&self, line: &str, input: &str) -> Result<String, String> {
        let variables = line.split(' ').map_while(|word| word.split_once('='));
        let stdin = tempfile::NamedTempFile::new().unwrap();
        fs::write(&stdin, input).unwrap();
        let mut command = command();
        command
            .env("HOME", self.0.path())
            .envs(variables.clone())
            .args(line.split(' ').skip(variables.count()));
        let output = command.stdin(Stdio::from(stdin.into_file())).output().await.unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        if output.status.success() { Ok(out.trim().to_owned()) } else { Err(out + &err) }
    }

    async fn ok(&self, line: &str) -> String {
        self.run(line, "").await.unwrap()
    }
}

#[tokio::test]
async fn credentials_go_only_to_the_host_of_their_context() {
    let user = User::new();
    let work = peer("work").await;
    let home = peer("home").await;
    user.run(&format!("context add work --host {work} --with-token"), "hunter2\r\n").await.unwrap();
    user.run(&format!("--host {home} context add home --user ann"), "a:b\n").await.unwrap();
    assert_eq!(fs::metadata(user.file()).unwrap().permissions().mode() & 0o777, 0o600);
    let listed = user.ok("context ls").await;
    assert!(listed.lines().next().unwrap().ends_with("| current") && !listed.contains("hunter2"), "{listed}");
    assert!(!user.ok("--enc json context ls").await.contains("hunter2"));

    user.ok("context use work").await;
    for (line, expected) in [
        ("version", "work Bearer hunter2"),
        ("CLUSTER_HOST= version", "work Bearer hunter2"),
        ("version --context home", "home Basic YW5uOmE6Yg=="),
        (&format!("--host {home} version"), "home none"),
        (&format!("CLUSTER_HOST={home} version"), "home none"),
        (&format!("CLUSTER_HOST={home} --context work version"), "work Bearer hunter2"),
        (&format!("CLUSTER_HOST={home} --host {work} version"), "work none"),
        ("CLUSTER_CREDENTIALS=ann:a:b version", "work Basic YW5uOmE6Yg=="),
    ] {
        assert_eq!(user.ok(line).await, expected, "{line}");
    }
    user.run(&format!("--context work --host {home} version"), "").await.unwrap_err();

    user.ok(&format!("context add work --host {home}")).await;
    assert_eq!(user.ok("version").await, "home none");
    user.ok("context rm work").await;
    assert!(user.ok("context ls").await.lines().next().unwrap().ends_with("| current"));
}

#[tokio::test]
async fn mistakes_are_named_and_store_nothing() {
    let user = User::new();
    for (line, error) in [
        ("context add a", "--host"),
        ("context add a --host ftp://a.test", "expected a URL"),
        ("context add default --host a.test", "this machine"),
        ("context add a --host a.test --with-token", "empty"),
        ("context add a --host a.test --user ann:hunter2", "only the name"),
        ("context use a", "only: default"),
        ("context rm default", "always exists"),
        ("--context a version", "no context"),
    ] {
        let said = user.run(line, "").await.unwrap_err();
        assert!(said.contains(error) && !said.contains("hunter2") && !user.file().exists(), "{line}: {said}");
    }
}

#[tokio::test]
async fn a_damaged_file_is_not_quoted_and_does_not_stop_a_script_that_names_its_host() {
    let user = User::new();
    let work = peer("work").await;
    user.ok(&format!("context add work --host {work}")).await;
    fs::write(user.file(), "[contexts.work]\ntoken = hunter2\n").unwrap();
    let said = user.run("--context work version", "").await.unwrap_err();
    assert!(said.contains("line 2") && !said.contains("hunter2"), "{said}");
    assert_eq!(user.ok(&format!("--host {work} version")).await, "work none");
}

#[tokio::test]
async fn an_unknown_key_is_an_error() {
    let user = User::new();
    let work = peer("work").await;
    user.ok(&format!("context add work --host {work}")).await;
    let stored = fs::read_to_string(user.file()).unwrap();
    for text in [format!("current-context = \"work\"\n{stored}"), format!("{stored}basic-auth = \"a:b\"\n")] {
        fs::write(user.file(), text).unwrap();
        let said = user.run("--context work version", "").await.unwrap_err();
        assert!(said.contains("unknown key"), "{said}");
    }
}
