//! Network partitions for tests: two groups of simulated machines (network namespaces), joined by a virtual cable.
//! While the cable is cut, packets are dropped silently, as between real machines.

use anyhow::{Context, Result, ensure};
use std::{
    net::Ipv4Addr,
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
};

/// The maximum number of machines (network namespaces) in the simulated network.
const MAX_MACHINES: u8 = 16;

/// Two groups of simulated machines (network namespaces), joined by a virtual cable that tests can cut. Each machine
/// also has a control link to this host, which is never cut. Dropping this value deletes the machines.
#[derive(Debug)]
pub struct TwoSides {
    /// Prefix for namespace and interface names, unique on this host. At most 11 characters, because Linux limits
    /// interface names to 15.
    tag: String,
    /// The first three octets of the subnet between this host and the machines.
    control: [u8; 3],
    /// The first three octets of the subnet in which the machines reach each other.
    network: [u8; 3],
    machines: u8,
}

impl TwoSides {
    /// Creates the machines; `left` and `right` are the sizes of the two groups.
    ///
    /// # Errors
    /// If namespaces are not permitted, or the setup fails.
    pub fn build(left: u8, right: u8) -> Result<Self> {
        Self::build_in([10, 77, 0], left, right)
    }

    /// Like [`Self::build`], but uses `network` as the first three octets of every machine's IP address.
    ///
    /// # Errors
    /// If namespaces are not permitted, or the setup fails.
    pub fn build_in(network: [u8; 3], left: u8, right: u8) -> Result<Self> {
        static BUILT: AtomicU32 = AtomicU32::new(0);
        ensure!(left + right <= MAX_MACHINES, "{} machines are too many", left + right);
        let pid = std::process::id();
        let number = BUILT.fetch_add(1, Ordering::Relaxed);
        let tag = format!("c{pid}n{number}");
        // Use the carrier-grade NAT range (100.64.0.0/10), which is unlikely to collide with the host's own networks.
        let third = pid.wrapping_mul(8).wrapping_add(number);
        let control = [100, 64 + (third >> 8) as u8 % 64, third as u8];
        let both = Self { tag, control, network, machines: left + right };
        ip(&format!("netns add {}", both.switch()))?;
        both.join(left)?;
        Ok(both)
    }

    /// Creates and connects the machines. Machines `0..left` go on the left side of the cable.
    fn join(&self, left: u8) -> Result<()> {
        let switch = self.switch();
        let tag = &self.tag;
        for side in ["left", "right"] {
            ip(&format!("-n {switch} link add {side} type bridge"))?;
            ip(&format!("-n {switch} link set {side} up"))?;
        }
        ip(&format!("-n {switch} link add cable type veth peer name elbac"))?;
        ip(&format!("-n {switch} link set cable master left up"))?;
        ip(&format!("-n {switch} link set elbac master right up"))?;
        ip(&format!("link add {tag} type bridge"))?;
        ip(&format!("addr add {}/24 dev {tag}", self.host_address()))?;
        ip(&format!("link set {tag} up"))?;
        for machine in 0..self.machines {
            let name = self.name(machine);
            let side = if machine < left { "left" } else { "right" };
            ip(&format!("netns add {name}"))?;
            ip(&format!("-n {name} link set lo up"))?;
            ip(&format!("link add {name} type veth peer name control netns {name}"))?;
            ip(&format!("link set {name} master {tag} up"))?;
            ip(&format!("-n {name} addr add {}/24 dev control", self.control_address(machine)))?;
            ip(&format!("-n {name} link set control up"))?;
            ip(&format!("-n {switch} link add m{machine} type veth peer name side netns {name}"))?;
            ip(&format!("-n {switch} link set m{machine} master {side} up"))?;
            ip(&format!("-n {name} addr add {}/24 dev side", self.address(machine)))?;
            ip(&format!("-n {name} link set side up"))?;
        }
        Ok(())
    }

    /// Returns the IP address of `machine` as seen from the other machines (network namespaces).
    pub fn address(&self, machine: u8) -> Ipv4Addr {
        let [a, b, c] = self.network;
        Ipv4Addr::new(a, b, c, machine + 1)
    }

    /// Returns the IP address at which the test process reaches `machine`, even during a partition.
    pub fn control_address(&self, machine: u8) -> Ipv4Addr {
        let [a, b, c] = self.control;
        Ipv4Addr::new(a, b, c, machine + 2)
    }

    /// Returns the IP address at which the machines (network namespaces) reach the test process.
    pub fn host_address(&self) -> Ipv4Addr {
        let [a, b, c] = self.control;
        Ipv4Addr::new(a, b, c, 1)
    }

    /// Returns the `ip netns exec` prefix that runs a command on `machine`.
    pub fn launcher(&self, machine: u8) -> [String; 4] {
        ["ip".to_owned(), "netns".to_owned(), "exec".to_owned(), self.name(machine)]
    }

    /// Puts `machine` behind a stateful firewall, which blocks inbound connections from the other machines but allows
    /// outbound connections.
    ///
    /// # Errors
    /// If there is no `nft`, or it is not permitted.
    pub fn wall(&self, machine: u8) -> Result<()> {
        for rule in [
            "add table ip wall",
            "add chain ip wall entry { type filter hook input priority 0 ; }",
            "add rule ip wall entry iifname side ct state new drop",
        ] {
            self.nft(machine, rule)?;
        }
        Ok(())
    }

    /// Like [`Self::wall`], and gives each outbound connection a random port, so that no hole can be punched.
    ///
    /// # Errors
    /// As [`Self::wall`].
    pub fn strict_nat(&self, machine: u8) -> Result<()> {
        self.wall(machine)?;
        self.nft(machine, "add chain ip wall exit { type nat hook postrouting priority 100 ; oifname side masquerade random ; }")
    }

    /// Silently drops the packets of all connections that `machine` has now, as a router does that has forgotten them.
    /// `generation` must differ from call to call, and not be 0.
    ///
    /// # Errors
    /// As [`Self::wall`].
    pub fn forget_connections(&self, machine: u8, generation: u32) -> Result<()> {
        let chains = [("input", "iifname"), ("output", "oifname")].map(|(hook, device)| {
            format!(
                "add chain ip stale {hook} {{ type filter hook {hook} priority 0 ; ct state new ct mark set {generation} ; \
                 {device} side ct mark != {generation} drop ; }}"
            )
        });
        self.nft(machine, &format!("add table ip stale ; flush table ip stale ; {}", chains.join(" ; ")))
    }

    /// Has `machine` silently drop all packets from `others`. This replaces its previous list.
    ///
    /// # Errors
    /// As [`Self::wall`].
    pub fn drop_from(&self, machine: u8, others: &[u8]) -> Result<()> {
        self.nft(machine, "add table ip loss ; add chain ip loss entry { type filter hook input priority 0 ; } ; flush table ip loss")?;
        others.iter().try_for_each(|other| {
            self.nft(machine, &format!("add rule ip loss entry ip saddr {} drop", self.address(*other)))
        })
    }

    /// Limits what `machine` sends to the others, with a queue of half a second.
    ///
    /// # Errors
    /// If the `tc` command fails.
    pub fn limit_uplink(&self, machine: u8, kbit_per_second: u32) -> Result<()> {
        let name = self.name(machine);
        ip(&format!(
            "netns exec {name} tc qdisc add dev side root tbf rate {kbit_per_second}kbit burst 4kb latency 500ms"
        ))
    }

    fn nft(&self, machine: u8, commands: &str) -> Result<()> {
        ip(&format!("netns exec {} nft {commands}", self.name(machine)))
    }

    /// Partitions the network by taking down the link between its two sides.
    ///
    /// # Errors
    /// If the `ip` command fails.
    pub fn cut(&self) -> Result<()> {
        ip(&format!("-n {} link set cable down", self.switch()))
    }

    /// Connects the sides by two devices of this host in place of the cable, with jumbo frames and TCP buffers for a long link.
    ///
    /// # Errors
    /// If an `ip` command fails.
    pub fn replace_cable(&self, devices: [&str; 2]) -> Result<()> {
        let switch = self.switch();
        ip(&format!("-n {switch} link del cable"))?;
        for (device, side) in devices.into_iter().zip(["left", "right"]) {
            ip(&format!("link set {device} netns {switch}"))?;
            ip(&format!("-n {switch} link set {device} mtu 9000 txqueuelen 10000 master {side} up"))?;
        }
        for machine in 0..self.machines {
            let name = self.name(machine);
            ip(&format!("-n {switch} link set m{machine} mtu 9000"))?;
            ip(&format!("-n {name} link set side mtu 9000"))?;
            for buffer in ["rmem", "wmem"] {
                ip(&format!("netns exec {name} sysctl -q net.ipv4.tcp_{buffer}=4096\t131072\t16777216"))?;
            }
        }
        Ok(())
    }

    /// Connects the sides again after [`Self::cut`].
    ///
    /// # Errors
    /// If the `ip` command fails.
    pub fn reconnect(&self) -> Result<()> {
        ip(&format!("-n {} link set cable up", self.switch()))
    }

    /// Cuts the cable and regroups the machines: machine `i` goes on the right side if `is_right[i]`, otherwise on the
    /// left. Afterwards, only machines on the same side can reach each other.
    ///
    /// # Errors
    /// If `is_right` has the wrong length, or an `ip` command fails.
    pub fn divide(&self, is_right: &[bool]) -> Result<()> {
        ensure!(
            is_right.len() == usize::from(self.machines),
            "{} sides are given, but the number of machines is different",
            is_right.len()
        );
        // Cut the cable first, so that each bridge flushes the MAC addresses that it learned through the cable. Stale
        // entries would make a machine unreachable after it changes sides.
        self.cut()?;
        for (machine, is_right) in (0u8..).zip(is_right) {
            let side = if *is_right { "right" } else { "left" };
            ip(&format!("-n {} link set m{machine} master {side}", self.switch()))?;
        }
        Ok(())
    }

    fn switch(&self) -> String {
        format!("{}s", self.tag)
    }

    fn name(&self, machine: u8) -> String {
        format!("{}m{machine}", self.tag)
    }
}

impl Drop for TwoSides {
    fn drop(&mut self) {
        // Ignore errors: at worst, the namespaces remain until the next reboot.
        for machine in 0..self.machines {
            let _ = ip(&format!("netns del {}", self.name(machine)));
        }
        let _ = ip(&format!("link del {}", self.tag));
        let _ = ip(&format!("netns del {}", self.switch()));
    }
}

fn ip(arguments: &str) -> Result<()> {
    let output = Command::new("ip").args(arguments.split(' ')).output().context("cannot run ip")?;
    ensure!(output.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
