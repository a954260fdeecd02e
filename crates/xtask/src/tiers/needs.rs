//! What a test can need. It says so with `#[ignore = "needs root, nft"]`.

use std::process::{Command, Stdio};

/// Something that not every machine has.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Need {
    pub(crate) name: &'static str,
    /// What to provide.
    pub(crate) remedy: &'static str,
    /// Whether `.ci/run` installs it.
    pub(crate) is_in_gate: bool,
    /// A line of shell that succeeds if the machine has it. It runs in the root of the repository.
    probe: &'static str,
}

const fn given(name: &'static str, remedy: &'static str, probe: &'static str) -> Need {
    Need { name, remedy, is_in_gate: false, probe }
}

const fn tool(name: &'static str, remedy: &'static str, probe: &'static str) -> Need {
    Need { name, remedy, is_in_gate: true, probe }
}

static NEEDS: &[Need] = &[
    tool(
        "kubo",
        "IPFS_BIN, the path of Kubo's `ipfs`; or Go, to build it",
        r#"if [ -n "$IPFS_BIN" ]; then test -x "$IPFS_BIN"; else go version; fi"#,
    ),
    tool("kubo-0.40", "IPFS_0_40_BIN, the path of `ipfs` of Kubo 0.40.1", r#"test -x "$IPFS_0_40_BIN""#),
    tool(
        "go-ipfs-0.12",
        "IPFS_0_12_BIN, the path of `ipfs` of go-ipfs 0.12.2",
        r#"test -x "$IPFS_0_12_BIN""#,
    ),
    tool("nextest", "cargo-nextest", "cargo nextest --version"),
    tool("c++", "a C++ compiler", "command -v c++"),
    given(
        "go-cluster",
        "CLUSTER_GO_BIN, a folder with the programs of Go IPFS Cluster 1.1.6",
        r#"test -x "$CLUSTER_GO_BIN/ipfs-cluster-service""#,
    ),
    given(
        "release-0.6",
        "CLUSTER_0_6_BIN, a folder with cluster-service and cluster-follow 0.6.0; see `cargo xtask upgrade`",
        r#"test -x "$CLUSTER_0_6_BIN/cluster-service""#,
    ),
    given(
        "aarch64",
        "qemu-user, and CLUSTER_AARCH64_BIN, the absolute path of the programs of `cargo package-release --target aarch64`",
        r#"command -v qemu-aarch64 && test -x "$CLUSTER_AARCH64_BIN/cluster-service""#,
    ),
    given(
        "gateway-suite",
        "GATEWAY_SUITE, the absolute path of ipfs/gateway-conformance 0.13.2 with its compiled tests as suite.test",
        r#"test -x "$GATEWAY_SUITE/suite.test""#,
    ),
    given(
        "unixfs-vectors",
        "the CIDs that go-ipfs gave to sample files, in ../shared/vectors/unixfs",
        "test -f ../shared/vectors/unixfs/dagger-go-ipfs.tsv",
    ),
    given("ipv6", "IPv6 on loopback", "grep -q '^0*1 ' /proc/net/if_inet6"),
    given(
        "namespaces",
        "Linux with `ip`, and the permission to run `unshare -rnm`",
        "unshare -rnm ip link set lo up",
    ),
    given(
        "root",
        "root on Linux, to mount file systems and to connect network namespaces",
        "unshare -nm sh -c 'mount -t tmpfs none /tmp && ip link add one type veth peer name two'",
    ),
    given(
        "loop-devices",
        "root, loop devices and mkfs.ext4",
        "test -w \"$(losetup -f)\" && command -v mkfs.ext4",
    ),
    given(
        "overlayfs",
        "root and overlayfs",
        "unshare -m sh -c 'mount -t tmpfs none /tmp && cd /tmp && mkdir upper work root && \
         mount -t overlay none -o lowerdir=/,upperdir=upper,workdir=work root'",
    ),
    given("bindfs", "bindfs, and the permission to use FUSE", "command -v bindfs && true <>/dev/fuse"),
    given(
        "nft",
        "nft, and a kernel that translates addresses",
        "unshare -rn nft 'table ip6 t { chain c { type nat hook postrouting priority 100; snat to fd00::1; }; }'",
    ),
    given(
        "strace",
        "strace, and the permission to trace",
        "strace -f --seccomp-bpf -e trace=close -o /dev/null true",
    ),
    tool(
        "python",
        "Python 3.15 or later, with venv",
        "python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))'",
    ),
    tool(
        "node",
        "Node.js 26 or later, with npm",
        "node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' && npm --version",
    ),
    tool(
        "browser",
        "Chromium, or CHROMIUM, its path; and the packages of `npm --prefix tests/ui ci`",
        r#"test -x "${CHROMIUM:-/usr/bin/chromium}" && test -d tests/ui/node_modules/@helia/verified-fetch"#,
    ),
    tool(
        "applications",
        "the packages of `tests/interop/clients/applications/install`",
        "cd tests/interop/clients/applications && test -x node_modules/.bin/graph && test -x .venv/bin/ipwb",
    ),
    tool(
        "pebble",
        "pebble, pebble-challtestsrv and curl",
        "command -v pebble && command -v pebble-challtestsrv && command -v curl",
    ),
    tool("curl", "curl", "command -v curl"),
    tool("nginx", "nginx", "nginx -v"),
    tool("faketime", "faketime", "command -v faketime"),
    tool(
        "prometheus",
        "prometheus and promtool, or PROMETHEUS_BIN, their folder",
        r#"at=${PROMETHEUS_BIN:+$PROMETHEUS_BIN/}; "${at}prometheus" --version && "${at}promtool" --version"#,
    ),
    tool("dpkg", "dpkg-dev", "dpkg-shlibdeps --version"),
];

impl Need {
    pub(crate) fn all_named(names: &[&str]) -> Result<Vec<&'static Self>, String> {
        let find = |name: &&str| {
            NEEDS
                .iter()
                .find(|need| need.name == *name)
                .ok_or_else(|| format!("{name:?} is not listed in {}", file!()))
        };
        names.iter().map(find).collect()
    }

    pub(crate) fn is_met(&self) -> bool {
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("PATH=$PATH:/usr/sbin; {}", self.probe)).current_dir(crate::cargo::ROOT);
        shell.stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok_and(|status| status.success())
    }
}
