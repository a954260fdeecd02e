//! From nothing to a site and a console under HTTPS on three machines, by the lines of `website.md`.

use super::pebble::Pebble;
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, run, until},
    guide::{Block, Machine, Section},
};
use cluster_testkit::programs::Programs;
use std::{fs, os::unix::fs::PermissionsExt, process::Command};

const GUIDE: &str = include_str!("../../../../../docs/guides/website.md");
const NAMES: [&str; 2] = ["ipfs.example.org", "www.example.org"];

/// The host of this test, and so of DNS, the authority and Chromium.
const OUTSIDE: &str = "198.51.100.254";

/// Makes a machine whose programs run in a network namespace of their own, where they take the default ports.
fn machine(pebble: &Pebble, number: u8) -> Machine {
    let home = pebble.path(&format!("machine-{number}"));
    let programs = Programs::build().unwrap();
    let mut machine = Machine::new(&home, &home, &format!("/ip4/198.51.100.{number}/tcp/9094")).unwrap();
    run(&format!(
        "ip netns add m{number} && ip link add v{number} master lan up type veth peer name eth0 netns m{number} && \
         printf 'link set lo up\\nlink set eth0 up\\naddr add 198.51.100.{number}/24 dev eth0\\n' | nsenter --net=/run/netns/m{number} ip -batch -"
    ));
    for (name, program) in [("cluster-service", programs.service), ("cluster-ctl", programs.ctl)] {
        fs::write(
            home.join(name),
            format!("#!/bin/sh\nexec nsenter --net=/run/netns/m{number} {program:?} \"$@\"\n"),
        )
        .unwrap();
        fs::set_permissions(home.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    machine.set("HOME", home.display().to_string());
    machine.set("SSL_CERT_FILE", pebble.path("trusted.pem").display().to_string());
    fs::create_dir(home.join("public"))
        .and_then(|()| fs::write(home.join("public/index.html"), format!("<h1>From {number}</h1>")))
        .unwrap();
    machine
}

fn shell(text: &str) -> Block {
    Block { needs_go: false, is_daemon: false, text: text.to_owned() }
}

/// Returns the guide's line from `start` on.
fn line(start: &str) -> Block {
    shell(GUIDE[GUIDE.find(start).unwrap()..].lines().next().unwrap())
}

#[test]
#[ignore = "needs namespaces, pebble, node, browser"]
fn every_link_opens_on_another_host() {
    let Some(network) = ClosedNetwork::enter(TCP, 0) else { return };
    run(&format!(
        "mount -t tmpfs none /run && ip link add lan address 02:00:00:00:00:01 up type bridge && ip addr add {OUTSIDE}/24 dev lan"
    ));
    let pebble = Pebble::start(&network, 3600);
    network.own.resolve_by(&format!("nameserver {OUTSIDE}\n")).unwrap();
    pebble.point("acme.example.org", OUTSIDE);
    let [mut first, mut second, mut third, mut job] = [1, 2, 3, 4].map(|number| machine(&pebble, number));
    let served = || {
        NAMES.into_iter().flat_map(|name| (1..=3).map(move |number| (name, format!("198.51.100.{number}"))))
    };
    served().for_each(|(name, ip)| pebble.point(name, &ip));

    let mut guide = Section::read(GUIDE, "Three machines under one name").unwrap();
    let [init, daemon, invite, join] =
        ["--domain", "daemon", "invite", "--join"].map(|part| guide.next(part).unwrap());
    guide.end().unwrap();
    first.set("CLUSTER_HTTPS_ACMEDIRECTORY", "https://acme.example.org:14000/dir");
    let mut printed = first.run(&init).unwrap();
    first.start(&daemon).and_then(|()| first.run_until(&invite)).unwrap();
    let credentials = fs::read_to_string(first.file(".ipfs-cluster/credentials")).unwrap();
    first.set("CLUSTER_CREDENTIALS", credentials.trim());
    for other in [&mut second, &mut third] {
        fs::copy(first.file("invitation"), other.file("invitation")).unwrap();
        printed += &other.run(&join).unwrap();
        other.start(&daemon).unwrap();
    }
    first.run_until(&shell("test $(cluster-ctl health metrics freespace | wc -l) = 3")).unwrap();
    for start in ["cluster-ctl publish", "cluster-ctl name domain add", "cluster-ctl token create"] {
        printed += &first.run(&line(start)).unwrap();
    }
    let get = |name, ip: &str, path| {
        pebble.curl(&["--resolve", &format!("{name}:443:{ip}"), &format!("https://{name}{path}")])
    };
    for (name, ip) in served() {
        until(&format!("{ip} serves {name}"), || {
            get(name, &ip, if name == NAMES[0] { "/ipfs/bafkqaaa" } else { "/" }).is_ok()
        });
    }
    job.set("CLUSTER_TOKEN", fs::read_to_string(first.file("ci.token")).unwrap().trim());
    printed += &job.run(&line("cluster-ctl --host https://")).unwrap();
    for (name, ip) in served().skip(3) {
        assert_eq!(get(name, &ip, "/").unwrap(), b"<h1>From 4</h1>");
    }
    assert_eq!(pebble.issued(), 2);

    first.run(&shell("cluster-ctl tenant create acme; cluster-ctl token create --tenant acme --scope admin >acme.token")).unwrap();
    printed += &first.run(&shell("cluster-ctl name ls")).unwrap();
    let links = printed
        .split_whitespace()
        .filter(|word| word.starts_with("http") && !word.contains("acme.example.org"))
        .map(|link| link.trim_end_matches(['.', ',']));
    let mut node = Command::new("node");
    node.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../ui/open-links.js"))
        .args([&pebble.issuer(), "https://ipfs.example.org:9094/ui/"])
        .args(links);
    node.env("CLUSTER_CREDENTIALS", credentials.trim())
        .env("CLUSTER_TOKEN", fs::read_to_string(first.file("acme.token")).unwrap().trim());
    let output = node.output().unwrap();
    let [opened, errors] = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    assert!(output.status.success(), "{printed}\n{opened}\n{errors}");
    for link in
        ["ipfs.example.org:9094/ui/", "ipfs.example.org/ipns/", "ipfs.example.org/ipfs/", "www.example.org"]
    {
        assert!(opened.contains(&format!("https://{link}")), "{link}: {opened}");
    }
}
