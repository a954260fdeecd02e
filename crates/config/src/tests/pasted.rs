//! Tests that parsing tolerates the quirks that shells, editors and other tools introduce, such as stray quotes.

use super::*;
use std::os::unix::fs::PermissionsExt;

const USERS: &str = "CLUSTER_RESTAPI_BASICAUTHCREDENTIALS";

fn with_api() -> String {
    format!("{MINIMAL}[api.restapi]\n")
}

/// Returns whether the REST API would accept these credentials.
fn lets_in(config: &Config, user: &str, password: &str) -> bool {
    let users = config.restapi.as_ref().unwrap().basic_auth_credentials.as_ref().unwrap();
    users.get(user).is_some_and(|own| own.expose() == password)
}

#[test]
fn variables_may_be_pasted_from_files() {
    let environment = Environment::of([
        ("CLUSTER_SECRET", format!("\"{SECRET}\",\n")),
        ("CLUSTER_PEERNAME", "\"cluster0\"".to_owned()),
        ("CLUSTER_CRDT_TRUSTEDPEERS", "\"*\"".to_owned()),
        ("CLUSTER_LEAVEONSHUTDOWN", "\"true\"".to_owned()),
        ("CLUSTER_RESTAPI_ID", format!("'{PEER}'")),
        ("CLUSTER_RESTAPI_PRIVATEKEY", format!("{}\n{}\n", &PEER_KEY[..76], &PEER_KEY[76..])),
        (USERS, "{\"me\": \"pa55,w0rd\"}".to_owned()),
    ]);
    let config = parse_with(&with_api(), &environment).unwrap();
    assert_eq!(*config.cluster.secret.as_ref().unwrap().expose_hex(), SECRET);
    assert_eq!(config.cluster.peername, "cluster0");
    assert_eq!(config.consensus.crdt().unwrap().trusted_peers, TrustedPeers::Everyone);
    assert!(config.cluster.leave_on_shutdown && lets_in(&config, "me", "pa55,w0rd"));
    assert_eq!(config.restapi.unwrap().private_key.unwrap().id().to_string(), PEER);
}

#[test]
fn ambiguous_values_are_reported_and_not_shown() {
    let environment = Environment::of([
        ("CLUSTER_SECRET", "\n"),
        ("CLUSTER_CRDT_CLUSTERNAME", "\"ours\""),
        (USERS, "me:\"pa55w0rd\""),
    ]);
    let error = parse_with(&with_api(), &environment).unwrap_err().to_string();
    assert!(error.starts_with("3 mistakes in "), "{error}");
    for name in ["CLUSTER_SECRET", "CLUSTER_CRDT_CLUSTERNAME", USERS] {
        assert!(error.contains(&format!("(environment variable {name})")), "{error}");
    }
    assert!(error.contains("without quotes") && !error.contains("pa55w0rd"), "{error}");
}

#[test]
fn passwords_in_a_file_are_lines_or_json_and_an_empty_secret_is_none() {
    let base = tempfile::tempdir().unwrap();
    let file = base.path().join("key");
    let load = |text: &str, key: &str| {
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        let text = format!("{MINIMAL}{key} = \"key\"\n");
        Config::from_text(&text, &base.path().join("service.toml"), ConfigFormat::Toml, &nothing())
            .map(|(config, _)| config)
    };
    let users = "[api.restapi]\nbasic_auth_credentials_file";
    for text in ["me:pa55w0rd\r\nyou:x\r\n", "\u{feff}me:pa55w0rd", "{\"me\": \"pa55w0rd\"}\n"] {
        assert!(lets_in(&load(text, users).unwrap(), "me", "pa55w0rd"), "{text}");
    }
    for (text, expected) in [
        ("me:x\nme:\"pa55w0rd\"", "on its line 2"),
        ("{\"me\":\n pa55w0rd}", "on its line 2"),
        ("{}", "no user"),
        ("\n", "the file is empty"),
    ] {
        let error = load(text, users).unwrap_err().to_string();
        assert!(error.contains(expected) && !error.contains("pa55w0rd"), "{error}");
    }
    let (first, second) = SECRET.split_at(32);
    let secret = "[cluster]\nsecret_file";
    let config = load(&format!("{first}\n{second}\n"), secret).unwrap();
    assert_eq!(*config.cluster.secret.unwrap().expose_hex(), SECRET);
    // An empty secret file is rejected, since running without a secret would let anyone join the network.
    assert!(load("", secret).unwrap_err().to_string().contains("the file is empty"));
}

#[test]
fn numbers_and_switches_may_stand_in_quotes() {
    let text = format!(
        "{MINIMAL}[cluster]\nleave_on_shutdown = \"true\"\n[cluster.connection_manager]\nhigh_water = \"500\"\n\
         [observations.tracing]\nsampling_prob = \"0.5\"\n[informer.pinqueue]\nweight_bucket_size = 7.0\n"
    );
    let config = parse(&text).unwrap();
    assert!(config.cluster.leave_on_shutdown);
    assert_eq!((config.cluster.connection_manager.high_water, config.tracing.sampling_prob), (500, 0.5));
    assert_eq!(config.informers.pinqueue.unwrap().weight_bucket_size, 7);
    let found = mistakes(&text.replace("\"500\"", "\"1,000\""));
    assert_eq!(
        found,
        ["cluster.connection_manager.high_water: found \"1,000\"; expected a whole number (line 6)"]
    );
}

#[test]
fn files_are_read_in_every_encoding_that_they_name() {
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let toml = format!("\u{feff}{MINIMAL}[cluster]\r\npeername = \"Zoë\"\r\n");
    let json = json!({"consensus": {"crdt": {}}, "cluster": {"peername": "Zoë", "listen_multiaddress": "/ip4/1.2.3.4/tcp/1"}});
    let json = format!("\u{feff}{json}");
    for (name, text) in [("service.toml", toml), ("service.json", json)] {
        let base = tempfile::tempdir().unwrap();
        let load = |bytes: &[u8]| {
            fs::write(base.path().join(name), bytes).unwrap();
            Config::load(base.path(), &nothing()).map(|config| config.cluster.peername)
        };
        assert_eq!(load(text.as_bytes()).unwrap(), "Zoë");
        assert_eq!(load(&utf16(&text)).unwrap(), "Zoë");
        let in_code_page: Vec<u8> = text.trim_start_matches('\u{feff}').chars().map(|c| c as u8).collect();
        let error = load(&in_code_page).unwrap_err().to_string();
        assert!(error.contains(name) && error.contains("save the file as UTF-8"), "{error}");
    }
}
