//! Three nodes of Garage that keep three copies, and sync what they acknowledge.

use crate::data_path::far::run;
use anyhow::{Result, ensure};
use cluster_e2e::closed_network::until;
use cluster_testkit::{cluster::random_secret, ports::free_ports, process::KillOnDrop};
use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
};

const KEY: &str = "GK000000000000000000000001";

/// The bucket's name is the host of its website.
const BUCKET: &str = "localhost";

pub(super) struct Garage {
    _nodes: Vec<KillOnDrop>,
    _folder: tempfile::TempDir,
    /// Each node's ports for RPC, S3 and websites.
    ports: [[u16; 3]; 3],
}

impl Garage {
    pub(super) fn start(program: &Path) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let secret = random_secret()?;
        let ports = [free_ports()?, free_ports()?, free_ports()?];
        let command = |node: usize, words: &str| {
            let mut command = Command::new(program);
            command
                .current_dir(&folder)
                .env("RUST_LOG", "warn")
                .arg(format!("-c{node}.toml"))
                .args(words.split(' '));
            command
        };
        let succeed = |words: &str| until(words, || command(0, words).output().unwrap().status.success());
        let mut nodes = Vec::new();
        for (node, [rpc, s3, web]) in ports.into_iter().enumerate() {
            let settings = format!(
                r#"metadata_dir = "meta-{node}"
                data_dir = "data-{node}"
                metadata_fsync = true
                data_fsync = true
                compression_level = "none"
                replication_factor = 3
                rpc_bind_addr = "127.0.0.1:{rpc}"
                rpc_public_addr = "127.0.0.1:{rpc}"
                rpc_secret = "{secret}"
                s3_api = {{ s3_region = "garage", api_bind_addr = "127.0.0.1:{s3}" }}
                s3_web = {{ bind_addr = "127.0.0.1:{web}", root_domain = ".web" }}"#
            );
            fs::write(folder.path().join(format!("{node}.toml")), settings)?;
            nodes.push(KillOnDrop(command(node, "server").stderr(Stdio::null()).spawn()?));
            until("Garage answers", || command(node, "status").output().unwrap().status.success());
            let address = String::from_utf8(run(&mut command(node, "node id -q")))?;
            if node > 0 {
                succeed(&format!("node connect {}", address.trim()));
            }
            succeed(&format!("layout assign -z {node} -c 20G {}", &address[..16]));
        }
        succeed("layout apply --version 1");
        succeed(&format!("bucket create {BUCKET}"));
        succeed(&format!("key import --yes {KEY} {:064}", 0));
        succeed(&format!("bucket allow --read --write {BUCKET} --key {KEY}"));
        succeed(&format!("bucket website --allow {BUCKET}"));
        Ok(Self { _nodes: nodes, _folder: folder, ports })
    }

    /// Uploads a file to the first node, and returns its URL on the second.
    pub(super) fn put(&self, file: &Path) -> Result<String> {
        let name = random_secret()?;
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--fail-with-body", "--noproxy", "*"]);
        curl.args(["--aws-sigv4", "aws:amz:garage:s3", "-u", &format!("{KEY}:{:064}", 0)]);
        curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-T"]).arg(file);
        let output = curl.arg(format!("http://127.0.0.1:{}/{BUCKET}/{name}", self.ports[0][1])).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
        Ok(format!("http://{BUCKET}:{}/{name}", self.ports[1][2]))
    }
}
