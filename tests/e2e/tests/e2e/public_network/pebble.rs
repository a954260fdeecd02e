//! Pebble, the test authority of Let's Encrypt, with a name server. They need a network namespace, where all ports are free.

use cluster_e2e::closed_network::{ClosedNetwork, run, until};
use cluster_testkit::{peer::TestPeer, process::KillOnDrop};
use serde_json::json;
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    process::{Command, Stdio},
};

pub(super) const DIRECTORY: &str = "https://localhost:14000/dir";

pub(super) struct Pebble {
    folder: tempfile::TempDir,
    authority: Option<KillOnDrop>,
    _name_server: KillOnDrop,
}

impl Pebble {
    /// Its certificates last for `seconds`. Programs that start from now on trust it.
    pub(super) fn start(network: &ClosedNetwork, seconds: u64) -> Self {
        Self::start_with(network, seconds, |_| ())
    }

    /// `change` edits its configuration.
    pub(super) fn start_with(
        network: &ClosedNetwork,
        seconds: u64,
        change: impl FnOnce(&mut serde_json::Value),
    ) -> Self {
        let help = Command::new("pebble-challtestsrv").arg("-h").output().unwrap().stderr;
        let dns = match String::from_utf8_lossy(&help).contains("-dns01") {
            true => "-dns01=:53",
            false => "-dnsserver=:53 -doh=",
        };
        let flags = format!("{dns} -http01= -https01= -tlsalpn01= -defaultIPv4= -defaultIPv6=");
        let name_server =
            Command::new("pebble-challtestsrv").args(flags.split(' ')).stdout(Stdio::null()).spawn();
        network.own.resolve_by("nameserver 127.0.0.1\n").unwrap();
        let mut pebble = Self {
            folder: tempfile::tempdir().unwrap(),
            authority: None,
            _name_server: KillOnDrop(name_server.unwrap()),
        };
        let own =
            rcgen::generate_simple_self_signed(["localhost", "acme.example.org"].map(str::to_owned)).unwrap();
        let mut config = json!({"pebble": {
            "listenAddress": "0.0.0.0:14000", "managementListenAddress": "127.0.0.1:15000", "httpPort": 80, "tlsPort": 443,
            "certificate": "own.pem", "privateKey": "own.key", "certificateValidityPeriod": seconds,
            "profiles": {"shortlived": {"description": "for tests", "validityPeriod": seconds}},
        }});
        change(&mut config["pebble"]);
        for (name, text) in [
            ("own.pem", own.cert.pem()),
            ("own.key", own.signing_key.serialize_pem()),
            ("config", config.to_string()),
        ] {
            fs::write(pebble.path(name), text).unwrap();
        }
        pebble.run();
        let system =
            std::env::var("SSL_CERT_FILE").unwrap_or("/etc/ssl/certs/ca-certificates.crt".to_owned());
        run(&format!("mount --bind {} {system}", pebble.path("trusted.pem").display()));
        pebble
    }

    /// Starts the authority. It has a new root, and knows no account.
    pub(super) fn run(&mut self) {
        let mut command = Command::new("pebble");
        command.args(["-config", "config", "-dnsserver", "127.0.0.1:53"]).current_dir(self.folder.path());
        command.envs([("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_AUTHZREUSE", "0")]);
        self.authority =
            Some(KillOnDrop(command.stdout(fs::File::create(self.path("log")).unwrap()).spawn().unwrap()));
        until("Pebble answers", || self.curl(&["-k", "https://localhost:15000/roots/0"]).is_ok());
        let root = self.curl(&["-k", "https://localhost:15000/roots/0"]).unwrap();
        let before = fs::read(self.path("trusted.pem")).or_else(|_| fs::read(self.path("own.pem"))).unwrap();
        fs::write(self.path("trusted.pem"), [before, root].concat()).unwrap();
    }

    pub(super) fn stop(&mut self) {
        self.authority = None;
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn issuer(&self) -> String {
        String::from_utf8(self.curl(&["https://localhost:15000/intermediates/0"]).unwrap()).unwrap()
    }

    /// Returns how many certificates it has made since its start.
    pub(super) fn issued(&self) -> usize {
        fs::read_to_string(self.path("log")).unwrap().matches("Issued certificate").count()
    }

    pub(super) fn point(&self, name: &str, ip: &str) {
        let record = json!({"host": name, "addresses": [ip]}).to_string();
        let url = format!("http://127.0.0.1:8055/add-{}", if ip.contains(':') { "aaaa" } else { "a" });
        until("the name is set", || self.curl(&["-d", &record, &url]).is_ok());
    }

    /// Writes a program for `dns_command`, which notes its calls in the file `calls`, and fails if it gets the secret.
    pub(super) fn dns_command(&self) -> String {
        let script = r#"#!/bin/sh
[ -z "$CLUSTER_SECRET" ] || exit 1
echo "$1 $2" >>"$(dirname "$0")/calls"
[ "$1" = present ] && action=set-txt || action=clear-txt
exec curl -sf --noproxy '*' -d "{\"host\": \"$2\", \"value\": \"$3\"}" http://127.0.0.1:8055/$action
"#;
        fs::write(self.path("dns"), script).unwrap();
        fs::set_permissions(self.path("dns"), fs::Permissions::from_mode(0o755)).unwrap();
        self.path("dns").display().to_string()
    }

    /// Returns the output of curl, or its error.
    pub(super) fn curl(&self, arguments: &[&str]) -> Result<Vec<u8>, String> {
        let mut command = Command::new("curl");
        command.args(["-sSfg", "-m20", "--noproxy", "*", "--cacert"]).arg(self.path("trusted.pem"));
        let output = command.args(arguments).output().unwrap();
        if output.status.success() {
            Ok(output.stdout)
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    /// Waits until `peer` serves HTTPS for `host`.
    pub(super) fn until_served(&self, peer: &TestPeer, host: &str) {
        peer.until(host, || Ok(self.curl(&[&format!("https://{host}/ipfs/bafkqaaa?format=raw")]).is_ok()))
            .unwrap();
    }
}

/// Starts a public peer with HTTPS at `ip`.
pub(super) fn peer_at(
    network: &ClosedNetwork,
    other: Option<&TestPeer>,
    ip: &str,
    more: &[(&str, &str)],
) -> TestPeer {
    let [https, http, swarm] = [443, 80, 4001].map(|port| format!("/ip6/{ip}/tcp/{port}"));
    let own = [
        ("CLUSTER_HTTPS_LISTENMULTIADDRESS", &*https),
        ("CLUSTER_HTTPS_REDIRECTLISTENMULTIADDRESS", &http),
        ("CLUSTER_HTTPS_ACMEDIRECTORY", DIRECTORY),
        ("CLUSTER_EMBEDDED_PUBLICLISTENMULTIADDRESS", &swarm),
    ];
    network.peer(other, &[&own[..], more].concat())
}
