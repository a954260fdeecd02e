//! `config get`, `set` and `unset`.

use crate::{
    commands::{SECRET, new_base, run},
    program::text,
};
use std::{fs, path::Path};

fn said(base: &Path, line: &str, variables: &[(&str, &str)], input: &str) -> Result<String, String> {
    let output = run(base, &Vec::from_iter(line.split_whitespace()), variables, input);
    let said = (text(&output.stdout) + &text(&output.stderr)).trim().to_owned();
    if output.status.success() { Ok(said) } else { Err(said) }
}

#[test]
fn keys_change_and_everything_else_stays() {
    for format in ["toml", "json"] {
        let (_parent, base) = new_base();
        let config = |line: &str| said(&base, &format!("config {line}"), &[], "");
        let file = base.join(format!("service.{format}"));
        said(&base, &format!("init --ipfs embedded --format {format}"), &[], "").unwrap();
        let before = fs::read_to_string(&file)
            .unwrap()
            .replace("[cluster]\n", "[cluster] # ask Ann\n")
            .replace('\n', "\r\n");
        fs::write(&file, &before).unwrap();
        for (key, given, stored) in [
            ("peername", "alpha", "alpha"),
            ("embedded.storage_max", "1.5TB", "1500GB"),
            ("cluster.max_send_rate", "10Mb", "1250KB"),
            ("connection_manager.high_water", "500", "500"),
            ("crdt.trusted_peers", "*", r#"["*"]"#),
            ("embedded.disks", "/mnt/d{1...2}", r#"["/mnt/d1", "/mnt/d2"]"#),
            ("embedded.disks", "/mnt/{a,b},/mnt/c", r#"["/mnt/a", "/mnt/b", "/mnt/c"]"#),
            ("pin_recover_interval", "1d", "24h0m0s"),
            ("tags.tags", "rack:7", r#"{ "rack" = "7" }"#),
        ] {
            config(&format!("set {key}={given}")).unwrap();
            assert_eq!(config(&format!("get {key}")).unwrap(), stored, "{format}");
        }
        config("set replication_factor_min=2 replication_factor_max=3").unwrap();
        config(
            "unset replication_factor_min replication_factor_max max_send_rate tags.tags disks high_water",
        )
        .unwrap();
        assert_eq!(config("get replication_factor_max").unwrap(), "-1");
        assert_eq!(config("get max_send_rate").unwrap(), "0B");
        let after = fs::read_to_string(&file).unwrap();
        let comments = |text: &str| {
            Vec::from_iter(text.lines().filter_map(|line| Some(line.split_once('#')?.1.to_owned())))
        };
        assert_eq!(comments(&after), comments(&before));
        assert_eq!(after.contains("\"1d\""), format == "toml");
        assert_eq!(after.matches('\n').count(), after.matches("\r\n").count());

        for (line, cause) in [
            ("set replication_factor_min=3", "1 ≤ min ≤ max"),
            ("set peername=beta embedded.storage_max=1,5TB", "without a comma"),
            ("set peernam=beta", "did you mean cluster.peername?"),
            ("set read_timeout=1s", "give one of api.restapi.read_timeout, "),
            ("set raft.heartbeat_timeout=2s", "state convert"),
            (&format!("set secret={SECRET}"), "standard input"),
            ("get secret", "not printed"),
            ("unset secret", "secret rotate"),
            ("get embedded", "lists all"),
        ] {
            let error = config(line).unwrap_err();
            assert!(error.contains(cause) && !error.contains(SECRET), "{line}: {error}");
        }
        assert_eq!(fs::read_to_string(&file).unwrap(), after);
        said(&base, "config set secret -", &[], &format!("{SECRET}\n")).unwrap();
        assert!(fs::read_to_string(&file).unwrap().contains(SECRET));
    }
}

#[test]
fn a_variable_hides_no_mistake_and_old_mistakes_are_fixed_one_by_one() {
    let (_parent, base) = new_base();
    said(&base, "init", &[], "").unwrap();
    let variable = [("CLUSTER_REPINGRACEPERIOD", "1h")];
    let opened = "config set restapi.http_listen_multiaddress=/ip4/0.0.0.0/tcp/9094";
    assert!(said(&base, opened, &[], "").unwrap().contains("has no password"));
    said(&base, "config set repin_grace_period=soon", &variable, "").unwrap_err();
    assert!(
        said(&base, "config set repin_grace_period=2h", &variable, "")
            .unwrap()
            .contains("overridden by the variable")
    );

    let file = base.join("service.toml");
    fs::write(&file, "cluster = { peername = 5, max_send_rate = \"fast\" }\n[consensus.crdt]\n").unwrap();
    assert!(said(&base, "config set peername=alpha", &[], "").unwrap().contains("another mistake"));
    said(&base, "config unset max_send_rate", &[], "").unwrap();
    said(&base, "config set observations.metrics.enable_stats=true", &[], "").unwrap();
    assert_eq!(said(&base, "config get enable_stats", &[], "").unwrap(), "true");
}
