//! One peer of the demonstration.

use super::{
    Options, http,
    kubo::Kubo,
    process::{Daemon, free_port},
};
use crate::{Result, process::output};
use std::{
    fs::{self, File},
    io::Read,
    path::PathBuf,
    process::Command,
};

/// What all peers have in common.
pub(crate) struct Setup<'a> {
    options: &'a Options,
    programs: PathBuf,
    pub(crate) folder: PathBuf,
    secret: String,
    /// Keeps a second run from replacing the folder.
    _lock: File,
}

impl<'a> Setup<'a> {
    pub(crate) fn new(programs: PathBuf, options: &'a Options) -> Result<Self> {
        let folder = match &options.folder {
            Some(folder) => folder.clone(),
            None => crate::cargo::target()?.join("quickstart-peers"),
        };
        let lock = File::create(folder.with_extension("lock"))?;
        lock.try_lock().map_err(|_| "another quickstart is running: end it, or name another --folder")?;
        if options.folder.is_none() && folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir(&folder).map_err(|error| format!("cannot create {}: {error}", folder.display()))?;
        let mut secret = [0; 32];
        File::open("/dev/urandom")?.read_exact(&mut secret)?;
        Ok(Self {
            options,
            programs,
            folder,
            secret: secret.map(|byte| format!("{byte:02x}")).concat(),
            _lock: lock,
        })
    }
}

pub(crate) struct Peer<'a> {
    setup: &'a Setup<'a>,
    base: PathBuf,
    /// The ports of its REST API and of its swarm.
    rest: u16,
    swarm: u16,
    /// Host and port of its gateway.
    pub(crate) gateway: String,
    daemon: Option<Daemon>,
    _kubo: Option<Kubo>,
}

impl<'a> Peer<'a> {
    /// Creates and starts a peer, which joins `first`.
    pub(crate) fn start(setup: &'a Setup<'a>, number: u16, first: Option<&Self>) -> Result<Self> {
        // Runs at the same time look in different places.
        let mut next = 10_000 + (std::process::id() % 300) as u16 * 30 + number * 10;
        let mut port = || free_port(&mut next);
        let rest = port()?;
        let swarm = port()?;
        let gateway = port()?;
        let name = format!("peer-{number}");
        let start_kubo =
            |program: &PathBuf| Kubo::start(program, &setup.folder.join(format!("kubo-{number}")));
        let kubo = setup.options.ipfs.as_ref().map(start_kubo).transpose()?;
        let mut peer = Self {
            setup,
            base: setup.folder.join(&name),
            rest,
            swarm,
            gateway: kubo.as_ref().map_or(format!("127.0.0.1:{gateway}"), |kubo| kubo.gateway.clone()),
            daemon: None,
            _kubo: None,
        };
        let mut init = peer.service(&["init", "--consensus", &setup.options.consensus]);
        match &kubo {
            Some(kubo) => init
                .env("CLUSTER_IPFSHTTP_NODEMULTIADDRESS", &kubo.api)
                .env("CLUSTER_IPFSPROXY_NODEMULTIADDRESS", &kubo.api),
            None => init.args(["--ipfs", "embedded"]),
        };
        output(init.envs([
            ("CLUSTER_SECRET", setup.secret.clone()),
            ("CLUSTER_PEERNAME", name),
            ("CLUSTER_LISTENMULTIADDRESS", loopback(swarm)),
            ("CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS", loopback(rest)),
            ("CLUSTER_GATEWAY_LISTENMULTIADDRESS", loopback(gateway)),
            ("CLUSTER_PINSVCAPI_HTTPLISTENMULTIADDRESS", loopback(port()?)),
            ("CLUSTER_IPFSPROXY_LISTENMULTIADDRESS", loopback(port()?)),
            ("CLUSTER_IPFSHTTP_CONNECTSWARMSDELAY", "100ms".to_owned()),
            ("CLUSTER_PEERWATCHINTERVAL", "500ms".to_owned()),
            // Nobody watches a demonstration for half an hour.
            ("CLUSTER_MONITORPINGINTERVAL", "2s".to_owned()),
            ("CLUSTER_REPINGRACEPERIOD", "3s".to_owned()),
            // The demonstration stays on this machine.
            ("CLUSTER_MDNSINTERVAL", "0s".to_owned()),
            ("CLUSTER_ENABLEPORTMAPPING", "false".to_owned()),
        ]))?;
        peer._kubo = kubo;
        match first {
            Some(first) => peer.run(&["daemon", "--bootstrap", &first.address()?])?,
            None => peer.restart()?,
        }
        Ok(peer)
    }

    pub(crate) fn kill(&mut self) {
        self.daemon = None;
    }

    pub(crate) fn restart(&mut self) -> Result<()> {
        self.run(&["daemon"])
    }

    fn run(&mut self, arguments: &[&str]) -> Result<()> {
        let is_ready = || self.call("GET", "/version").is_ok();
        self.daemon =
            Some(Daemon::start(&mut self.service(arguments), &self.base.with_extension("log"), is_ready)?);
        Ok(())
    }

    fn service(&self, arguments: &[&str]) -> Command {
        let mut command = self.program("cluster-service");
        command.arg("--config").arg(&self.base).args(arguments);
        command
    }

    /// Prepares a program, without the variables that the user may have set for a real cluster.
    fn program(&self, name: &str) -> Command {
        let mut command = Command::new(self.setup.programs.join(name));
        for (name, _) in
            std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"CLUSTER_"))
        {
            command.env_remove(name);
        }
        command
    }

    /// Opens the cluster, although a writer has been killed, and starts a volunteer.
    pub(crate) fn start_follower(&self, storage_max: &str) -> Result<Daemon> {
        let folder = &self.setup.folder;
        let token = self.base.join("invitation");
        fs::write(&token, self.ctl(&["followers", "open", "--yes", "--force"])?)?;
        let mut run = self.program("cluster-follow");
        run.arg("--config")
            .arg(folder)
            .args(["volunteer", "run", "--ipfs=embedded", "--storage-max", storage_max, "--init"])
            .arg(token);
        // The folder may lie too deep for a socket.
        run.envs(
            ["CLUSTER_LISTENMULTIADDRESS", "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS"]
                .map(|name| (name, loopback(0))),
        );
        run.envs([
            ("CLUSTER_PEERNAME", "volunteer"),
            ("CLUSTER_MDNSINTERVAL", "0s"),
            ("CLUSTER_ENABLEPORTMAPPING", "false"),
        ]);
        Daemon::start(&mut run, &folder.join("volunteer.log"), || true)
    }

    fn address(&self) -> Result<String> {
        Ok(format!("{}/p2p/{}", loopback(self.swarm), self.id()?))
    }

    pub(crate) fn id(&self) -> Result<String> {
        Ok(self.ctl(&["id"])?.split(' ').next().unwrap_or_default().to_owned())
    }

    /// Returns a count of `health content`, such as `below_minimum`.
    pub(crate) fn health(&self, name: &str) -> Result<u64> {
        let json = String::from_utf8(self.call("GET", "/health/content")?)?;
        let (_, rest) = json.split_once(&format!("\"{name}\":")).ok_or("the peer reports no health")?;
        Ok(rest.split(',').next().unwrap_or_default().parse()?)
    }

    pub(crate) fn ctl(&self, arguments: &[&str]) -> Result<String> {
        output(self.program("cluster-ctl").args(["--host", &loopback(self.rest)]).args(arguments))
    }

    /// Prints the answer of `cluster-ctl` as a table.
    pub(crate) fn show(&self, arguments: &[&str]) -> Result<()> {
        let mut ctl = self.program("cluster-ctl");
        let status = ctl.args(["--host", &loopback(self.rest), "--enc", "table"]).args(arguments).status()?;
        if status.success() {
            Ok(())
        } else {
            Err(format!("cluster-ctl {} has failed", arguments.join(" ")).into())
        }
    }

    /// Returns how a user calls `cluster-ctl` for this peer.
    pub(crate) fn ctl_line(&self) -> String {
        format!(
            "{} --host {} --enc table",
            self.setup.programs.join("cluster-ctl").display(),
            loopback(self.rest)
        )
    }

    pub(crate) fn pin(&self, cid: &str) -> Result<()> {
        self.call("POST", &format!("/pins/{cid}")).map(drop)
    }

    /// Returns whether the peer is Raft's leader.
    pub(crate) fn leads(&self) -> bool {
        self.call("GET", "/health/raft")
            .is_ok_and(|body| String::from_utf8_lossy(&body).contains(r#""state":"leader""#))
    }

    /// Counts the members that the peer sees.
    pub(crate) fn members(&self) -> usize {
        self.count_lines("/peers")
    }

    /// Counts the pins whose content the peer has.
    pub(crate) fn pinned(&self) -> usize {
        self.count_lines("/pins?local=true&filter=pinned")
    }

    /// A peer that is not ready yet refuses to list anything, which counts as no lines.
    fn count_lines(&self, path: &str) -> usize {
        self.call("GET", path).map_or(0, |body| body.iter().filter(|byte| **byte == b'\n').count())
    }

    fn call(&self, method: &str, path: &str) -> Result<Vec<u8>> {
        http::request(method, &format!("127.0.0.1:{}", self.rest), path)
    }
}

fn loopback(port: u16) -> String {
    format!("/ip4/127.0.0.1/tcp/{port}")
}
