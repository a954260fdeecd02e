//! `peers invite` and `init --join`.

use cluster_e2e::operator::ctl;
use cluster_testkit::{
    cids::identity_cid,
    peer::{Holder::Node, TestPeer},
    ports::{free_ports, loopback},
    programs::Programs,
    service::Service,
};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use std::{
    fs::{self, File},
    io::{Read, Write},
    process::Command,
};

fn init(host: &TestPeer, name: &str, word: &str) -> anyhow::Result<Service> {
    let gateway = loopback(free_ports::<1>()?[0]);
    let arguments = ["--ipfs", "embedded", "--join", word];
    let variables = [("CLUSTER_GATEWAY_LISTENMULTIADDRESS", &*gateway)];
    Service::init_with(
        &Programs::build()?.service,
        &arguments,
        &host.path(name),
        "/ip4/127.0.0.1/tcp/1",
        &variables,
    )
}

pub(crate) fn join(host: &TestPeer, name: &str, word: &str) -> Service {
    let mut peer = init(host, name, word).unwrap();
    peer.start().unwrap();
    host.until("it has joined", || Ok(!peer.base().join("join-through").exists())).unwrap();
    peer
}

/// Pins through `from`, and waits until each of `to` has the pin.
fn pin_reaches(host: &TestPeer, from: &Service, to: &[&Service]) -> String {
    let cid = identity_cid(&from.id()[40..]).unwrap().to_string();
    host.until("the pin is taken", || Ok(ctl(from, &["pin", "add", "--no-status", &cid]).code == 0)).unwrap();
    host.until("the pin has spread", || Ok(to.iter().all(|peer| ctl(peer, &["pin", "ls", &cid]).code == 0)))
        .unwrap();
    cid
}

#[test]
fn one_word_makes_a_raft_member_with_the_factors_of_the_cluster() {
    let factors = [("CLUSTER_REPLICATIONFACTORMIN", "1"), ("CLUSTER_REPLICATIONFACTORMAX", "2")];
    let mut host = TestPeer::start_with_consensus("raft", Node, &factors).unwrap();
    let invited = ctl(&host.peer, &["peers", "invite"]);
    assert!(
        invited.err.contains("is a secret") && invited.out.chars().all(|c| c.is_ascii_alphanumeric()),
        "{invited:?}"
    );
    assert!(invited.err.contains("init --ipfs embedded --join -"), "{invited:?}");
    let file = host.path("word.txt");
    fs::write(&file, format!("\u{feff}{}\r\n", invited.out)).unwrap();
    let mut member = join(&host, "member", file.to_str().unwrap());
    member.stop().and_then(|()| member.start()).unwrap();
    let cid = pin_reaches(&host, &member, &[&host.peer]);
    assert!(host.ctl(&["pin", "ls", &cid]).unwrap().contains("Repl. Factor: 1--2"));
    ctl(&host.peer, &["peers", "invite", "--follower"]).fails_with("with Raft");

    let refusal = |host: &TestPeer, word: &str| init(host, "refused", word).unwrap_err().to_string();
    assert!(refusal(&host, &invited.out[..invited.out.len() - 3]).contains("is damaged"));
    assert!(refusal(&host, "no-such-file").contains("no invitation"));
    host.peer.stop().unwrap();
    let unreachable = refusal(&host, &invited.out);
    assert!(
        unreachable.contains("cannot be reached") && !unreachable.contains(&invited.out),
        "{unreachable}"
    );
    assert!(!host.path("refused/service.toml").exists());
}

#[test]
fn a_follower_cannot_write_and_a_later_member_is_trusted_by_all() {
    let mut host = TestPeer::start(Node, &[]).unwrap();
    let early = join(&host, "early", &host.ctl(&["peers", "invite"]).unwrap());
    pin_reaches(&host, &early, &[&host.peer]);
    let mut follower = join(&host, "follower", &host.ctl(&["peers", "invite", "--follower"]).unwrap());
    let own = identity_cid("of the follower").unwrap().to_string();
    ctl(&follower, &["pin", "add", &own]).fails_with("follower mode");

    // The follower tries it anyway, and the cluster's knowledge of whom to trust has to outlast a restart.
    follower.stop().unwrap();
    follower.set_variable("CLUSTER_FOLLOWERMODE", "false");
    follower.start().unwrap();
    ctl(&follower, &["pin", "add", "--no-status", &own]).fails_with("known to trust this peer");
    host.peer.stop().and_then(|()| host.peer.start()).unwrap();
    let late = join(&host, "late", &host.ctl(&["peers", "invite"]).unwrap());
    pin_reaches(&host, &late, &[&host.peer, &early, &follower]);
    pin_reaches(&host, &host.peer, &[&late, &follower]);
    for peer in [&host.peer, &early, &late] {
        ctl(peer, &["pin", "ls", &own]).fails_with("404");
    }
}

#[test]
fn a_mail_that_is_pasted_at_the_prompt_is_read_to_its_end() {
    let host = TestPeer::start(Node, &[]).unwrap();
    let word = host.ctl(&["peers", "invite"]).unwrap();
    let keyboard = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&keyboard).and_then(|()| unlockpt(&keyboard)).unwrap();
    let name = ptsname(&keyboard, Vec::new()).unwrap().into_string().unwrap();
    let mut keyboard = File::from(keyboard);
    let mut terminal = File::options().read(true).write(true).open(name).unwrap();
    let mut init = Command::new(Programs::build().unwrap().service);
    init.arg("-c").arg(host.path("pasted")).args(["init", "--ipfs", "embedded", "--join", "-"]);
    let mut init =
        init.stdin(terminal.try_clone().unwrap()).stdout(terminal.try_clone().unwrap()).spawn().unwrap();
    assert!(keyboard.read(&mut [0; 100]).unwrap() > 0);
    let lines = word.as_bytes().chunks(72).map(|line| format!("> {}\r\n", str::from_utf8(line).unwrap()));
    keyboard.write_all(format!("Ann wrote:\n\n{}\nRegards\n", String::from_iter(lines)).as_bytes()).unwrap();
    assert!(init.wait().unwrap().success() && host.path("pasted/identity.json").exists());

    let mut for_the_shell = [0; 5];
    keyboard.write_all(b"next\n").and_then(|()| terminal.read_exact(&mut for_the_shell)).unwrap();
    assert_eq!(&for_the_shell, b"next\n");
}
