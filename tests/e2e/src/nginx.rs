//! A real nginx as a reverse proxy.
#![allow(clippy::unwrap_used, reason = "a failure here fails the calling test")]

use cluster_testkit::{
    kubo::KuboBinary,
    peer::{TestPeer, port_in},
    ports::free_ports,
    process::KillOnDrop,
    programs::Programs,
};
use std::{
    fs,
    net::TcpStream,
    path::Path,
    process::{Command, Output, Stdio},
};

/// An nginx before the REST API and the IPFS proxy of a peer.
pub struct Nginx {
    _process: KillOnDrop,
    folder: tempfile::TempDir,
    ports: [u16; 2],
}

impl Nginx {
    /// `servers` gets nginx's folder, its two ports, and those of the peer.
    pub fn start(peer: &TestPeer, servers: impl Fn(&Path, [u16; 2], [u16; 2]) -> String) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let ports = free_ports().unwrap();
        let behind = ["CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS"];
        let servers = servers(folder.path(), ports, behind.map(|name| port_in(&peer.peer, name).unwrap()));
        Self::serve(folder, ports, &servers)
    }

    /// Starts one that stands before something else than a peer, and listens on `port`.
    pub fn with_servers(port: u16, servers: &str) -> Self {
        Self::serve(tempfile::tempdir().unwrap(), [port; 2], servers)
    }

    fn serve(folder: tempfile::TempDir, ports: [u16; 2], servers: &str) -> Self {
        let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|kind| format!("{kind}_temp_path {kind};"));
        let paths = paths.concat();
        let text = format!(
            "daemon off; master_process off; user root; pid pid; error_log stderr; events {{}} http {{ access_log off; {paths} {servers} }}"
        );
        fs::write(folder.path().join("conf"), text).unwrap();
        let mut command = Command::new("nginx");
        command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap()));
        let child = command.args(["-e", "stderr", "-c", "conf", "-p"]).arg(folder.path()).spawn().unwrap();
        let nginx = Self { _process: KillOnDrop(child), folder, ports };
        crate::closed_network::until("nginx listens", || TcpStream::connect(("127.0.0.1", ports[1])).is_ok());
        nginx
    }

    /// Starts one that passes all requests on, with these `directives`.
    pub fn plain(peer: &TestPeer, directives: &str) -> Self {
        Self::start(peer, |_, ports, behind| {
            let server = |(port, behind)| {
                format!(
                    "server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://127.0.0.1:{behind}; {directives} }} }}"
                )
            };
            format!(
                "client_max_body_size 0; {}",
                ports.into_iter().zip(behind).map(server).collect::<String>()
            )
        })
    }

    /// Runs `cluster-ctl` through it.
    pub fn ctl(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(Programs::build().unwrap().ctl);
        self.run(command.arg(format!("--host=/ip4/127.0.0.1/tcp/{}", self.ports[0])).args(arguments))
    }

    /// `protocol` is the end of the proxy's address.
    pub fn ipfs(&self, protocol: &str, arguments: &[&str]) -> Output {
        let mut command = Command::new(KuboBinary::find_or_build(None).unwrap().path());
        command.env("IPFS_PATH", self.folder.path().join("no-repo")).env("IPFS_TELEMETRY", "off");
        self.run(command.arg(format!("--api=/ip4/127.0.0.1/tcp/{}{protocol}", self.ports[1])).args(arguments))
    }

    fn run(&self, command: &mut Command) -> Output {
        command
            .env("SSL_CERT_FILE", self.folder.path().join("fullchain.pem"))
            .stdin(Stdio::null())
            .output()
            .unwrap()
    }
}
