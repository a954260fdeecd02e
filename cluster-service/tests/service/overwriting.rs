//! No command loses a secret or a configuration.

use crate::{
    commands::{SECRET, mode, new_base, run},
    program::{failed, text},
};
use serde_json::{Value, json};
use std::{fs, path::Path};

const SET_PASSWORD: &[&str] = &["init", "--credentials-file", "-"];

fn ok(base: &Path, line: &str, variables: &[(&str, &str)], input: &str) -> String {
    let output = run(base, &Vec::from_iter(line.split_whitespace()), variables, input);
    assert!(output.status.success(), "{line}: {output:?}");
    text(&output.stdout) + &text(&output.stderr)
}

fn read(base: &Path, name: &str) -> String {
    fs::read_to_string(base.join(name)).unwrap()
}

#[test]
fn a_password_changes_only_the_password() {
    let (parent, base) = new_base();
    let disk = parent.path().join("disk").display().to_string();
    ok(
        &base,
        &format!("init --ipfs embedded --consensus raft --disk {disk}"),
        &[("CLUSTER_SECRET", SECRET)],
        "",
    );
    let before = read(&base, "service.toml")
        .replace("[api.restapi]\n", "[api.restapi] # ask Ann\n")
        .replace('\n', "\r\n");
    fs::write(base.join("service.toml"), &before).unwrap();
    fs::write(base.join("peerstore"), "/dnsaddr/cluster.example\n").unwrap();
    for (number, flags) in ["", "--force", &format!("--ipfs embedded --disk {disk}")].into_iter().enumerate()
    {
        let said =
            ok(&base, &format!("init --credentials-file - {flags}"), &[], &format!("ann:5ec5ec{number}"));
        assert!(said.contains("service.toml.old"), "{said}");
        let after = read(&base, "service.toml");
        let line = format!("basic_auth_credentials = {{ \"ann\" = \"5ec5ec{number}\" }}\r\n");
        assert_eq!((after.matches(&line).count(), after.replace(&line, "")), (3, before.clone()));
    }
    assert_eq!(read(&base, "peerstore"), "/dnsaddr/cluster.example\n");

    // A script's variables still reach the file.
    ok(&base, "init -f --credentials-file -", &[("CLUSTER_EMBEDDED_FOLDER", "elsewhere")], "ann:word");
    let said = ok(&base, "init -f --credentials-file -", &[("CLUSTER_PEERNAME", "renamed")], "ann:word");
    assert!(said.contains("these settings have changed: cluster.peername\n"), "{said}");
    assert!(
        ["renamed", "elsewhere", "[consensus.raft]", SECRET, &disk].iter().all(|part| read(
            &base,
            "service.toml"
        )
        .contains(part))
    );
    let said = ok(&base, "init -f", &[], "");
    assert!(said.contains("secret was replaced") && said.contains(&disk), "{said}");
    assert!(said.contains("passwords of the APIs were removed"), "{said}");
    fs::write(base.join("service.toml"), "typo = 1").unwrap();
    assert!(ok(&base, "init -f --credentials-file -", &[], "ann:word").contains("only in the kept copy"));
}

#[test]
fn a_password_is_set_however_the_file_is_written() {
    let (_parent, base) = new_base();
    fs::create_dir_all(&base).unwrap();
    let of_go = include_str!("../../../crates/config/tests/fixtures/go-service.json");
    fs::write(base.join("service.json"), of_go).unwrap();
    let variable = "CLUSTER_RESTAPI_BASICAUTHCREDENTIALS";
    assert!(ok(&base, "init --credentials-file -", &[(variable, "a:b")], "ann:a\"b").contains(variable));
    let mut expected: Value = serde_json::from_str(of_go).unwrap();
    for api in ["restapi", "pinsvcapi", "ipfsproxy"] {
        expected["api"][api]["basic_auth_credentials"] = json!({"ann": "a\"b"});
    }
    assert_eq!(serde_json::from_str::<Value>(&read(&base, "service.json")).unwrap(), expected);
    assert_eq!(
        (read(&base, "service.json.old").as_str(), mode(&base.join("service.json.old"))),
        (of_go, 0o600)
    );
    fs::remove_file(base.join("service.json")).unwrap();

    let write = |api: &str| {
        fs::write(
            base.join("service.toml"),
            format!("{api}\n[cluster]\nsecret = \"{SECRET}\"\n[consensus.crdt]\n"),
        )
        .unwrap()
    };
    for api in [
        "[api.restapi.basic_auth_credentials]\nbob = \"earlier\"",
        "api.restapi.basic_auth_credentials.bob = \"earlier\"",
        "[api]\nrestapi = { basic_auth_credentials_file = \"earlier\" }",
    ] {
        write(api);
        ok(&base, "init --credentials-file -", &[], "ann:word");
        let after = read(&base, "service.toml");
        assert!(
            after.contains("\"word\"") && !after.contains("earlier") && !after.contains("proxy"),
            "{after}"
        );
    }
    for (api, cause) in
        [("", "no table"), ("[api.restapi]\ntypo = 1", "typo"), ("source = \"http://127.0.0.1:1\"", "URL")]
    {
        write(api);
        assert!(failed(&run(&base, SET_PASSWORD, &[], "ann:word")).contains(cause), "{api}");
        assert!(!read(&base, "service.toml").contains("word"));
    }
}

#[test]
fn every_overwritten_version_stays_in_a_private_copy() {
    let (_parent, base) = new_base();
    for _ in 0..2 {
        assert!(!ok(&base, "init -f", &[("CLUSTER_SECRET", SECRET)], "").contains(".old"));
    }
    assert!(ok(&base, "init", &[], "n\n").contains("cluster secret"));
    let folder = base.display();
    let mut versions = Vec::new();
    ok(&base, &format!("config convert -o {folder}/first.json"), &[], "");
    for line in
        ["init", "init -f", "state convert raft -f", &format!("state export -f {folder}/service.toml")]
    {
        versions.push(read(&base, "service.toml"));
        assert!(ok(&base, line, &[], "y\n").contains("service.toml.old"), "{line}");
    }
    for (suffix, version) in ["old.1", "old.2", "old.3", "old"].into_iter().zip(versions) {
        let name = format!("service.toml.{suffix}");
        assert_eq!((read(&base, &name), mode(&base.join(&name))), (version, 0o600));
    }
    fs::rename(base.join("service.toml.old"), base.join("service.toml")).unwrap();
    ok(&base, &format!("config convert -f -o {folder}/first.json"), &[], "");
    assert!(read(&base, "first.json.old").contains(SECRET) && !read(&base, "first.json").contains(SECRET));
}
