//! What people give to `cluster-ctl`, and what it shows them.

use cluster_e2e::operator::{Ran, ctl, script};
use cluster_testkit::{
    http::Connection,
    peer::{Holder::Node, TestPeer, port_in},
    programs::Programs,
};
use std::{io::Write, net::TcpStream, process::Command};

const REST: &str = "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS";

#[test]
fn what_a_pipe_brings_is_added_and_what_is_left_out_is_said() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    script(&peer, "echo dump >file; mkfifo pipe; ln -s /dev/stdin link; ln -s file alias").ok();
    let dump = script(&peer, "ctl add -Q file").ok();
    for add in [
        "ctl add -Q <(echo dump)",
        "echo dump | ctl add -Q /dev/stdin",
        "ctl add -Q /dev/fd/3 3<file",
        "ctl add -Q link <file",
        "echo dump >pipe & ctl add -Q pipe",
    ] {
        assert_eq!(script(&peer, add).ok(), dump, "{add}");
    }
    assert!(script(&peer, "ctl add <(false)").err.contains("is empty"));
    assert!(script(&peer, "ctl add alias").err.contains("only the link is added"));

    let added = script(
        &peer,
        "mkdir -p site/.well-known; touch site/{.env,.known,index.html}; ctl add -rQ --ignore .known site",
    );
    assert!(added.err.contains("left out: site/.env, site/.well-known. --hidden"), "{added:?}");
    assert_eq!(script(&peer, "ctl add -rQ --hidden site").err, "");
}

#[test]
fn peers_are_found_by_name_also_when_dead_and_names_stay_text() {
    let quick = |name| [("CLUSTER_PEERNAME", name), ("CLUSTER_MONITORPINGINTERVAL", "1s")];
    let first = TestPeer::start(Node, &quick("first\u{1b}[2J")).unwrap();
    let mut second = first.add_peer(Node, &quick("second")).unwrap();
    let name = "a\nb\u{1b}]0;c\u{7}\u{9b}d\u{202e}e\n";
    first.ctl(&["pin", "add", "--name", name, "bafkqaaa"]).unwrap();
    for command in ["pin ls", "status", "audit", "peers ls", "health content", "health graph", "ipfs gc"] {
        let out = first.ctl(&Vec::from_iter(command.split(' '))).unwrap();
        assert!(out.contains("\\u{1b}") && !out.contains(['\u{1b}', '\u{7}', '\u{9b}', '\u{202e}']), "{out}");
    }
    assert_eq!(
        ["pin ls", "status"].map(|command| script(&first, &format!("ctl {command}")).ok().lines().count()),
        [1, 3]
    );

    let add = "echo text | ctl add -Q --replication 1 --allocations second - | xargs \"$CTL\" --host \"$REST\" pin ls";
    assert!(script(&first, add).ok().contains(&format!("1--1 | Allocations: [{}]", second.peer.id())));
    ctl(&first.peer, &["peers", "drain", "third"]).fails_with("Nor is it the name of a peer");
    ctl(&first.peer, &["pin", "add", "-r", "3", "bafkqaalb"]).fails_with("more peers than are running");
    for size in [10_000, 100_000] {
        let metadata = format!("key={}", "v".repeat(size));
        ctl(&first.peer, &["pin", "add", "--metadata", &metadata, "bafkqaalb"])
            .fails_with("metadata are too large");
    }

    second.peer.kill().unwrap();
    let is_listed = |flags: &[&str]| {
        Ok(first.ctl(&[&["peers", "ls"], flags].concat())?.contains(&format!("{} |", second.peer.id())))
    };
    first.until("it is no member", || is_listed(&[]).map(|is| !is)).unwrap();
    assert!(is_listed(&["--all"]).unwrap());
    first.ctl(&["peers", "rm", "--forget", "second"]).unwrap();
    assert!(!is_listed(&["--all"]).unwrap());
}

#[test]
fn the_api_is_reached_as_people_write_its_address() {
    let peer = TestPeer::start(Node, &[("CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "ann:word")]).unwrap();
    let port = port_in(&peer.peer, REST).unwrap();
    let page = format!("http://127.0.0.1:{port}/ui/");
    peer.until_logged(&page).unwrap();
    let id = |host: &str| {
        Ran::of(Command::new(Programs::build().unwrap().ctl).args([
            "-l",
            host,
            "--basic-auth",
            "ann:word",
            "id",
        ]))
    };
    for host in [peer.peer.rest(), &page, &format!("localhost:{port}"), &format!("http://localhost:{port}")] {
        assert!(id(host).ok().starts_with(peer.peer.id()), "{host}");
    }
    id(&format!("https://127.0.0.1:{port}")).fails_with("does not speak HTTPS");

    let accept = [("Accept", "text/html,*/*".to_owned())];
    let root = Connection::open(port).unwrap().request_with_headers("GET", "/", &accept, &[]).unwrap();
    assert!(root.headers.contains(&("location".to_owned(), "ui/".to_owned())), "{root:?}");
    assert_eq!(peer.rest("GET", "/").unwrap().status, 401);
}

#[test]
fn a_body_that_never_becomes_a_part_or_a_line_is_refused() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    for (path, byte) in [("/add", b'x'), ("/add", b'\n'), ("/pins", b'x'), ("/pins", b'\n')] {
        let mut stream = TcpStream::connect(peer.peer.socket().unwrap()).unwrap();
        let head = "Host: localhost\r\nContent-Type: multipart/form-data; boundary=b\r\nContent-Length: 1000000000000";
        write!(stream, "POST {path} HTTP/1.1\r\n{head}\r\n\r\n").unwrap();
        // The rest never comes, so only a refusal makes the peer answer.
        _ = stream.write_all(&vec![byte; 8 << 20]);
        stream.set_read_timeout(Some(cluster_testkit::peer::LIMIT)).unwrap();
        let lines = std::io::BufRead::lines(std::io::BufReader::new(stream));
        assert!(lines.map_while(Result::ok).any(|line| line.contains("\"code\":400")), "{path} {byte}");
    }
}

#[test]
fn a_raft_peer_lists_its_pins_as_soon_as_it_tells_its_id() {
    let mut peer = TestPeer::start_with_consensus("raft", Node, &[]).unwrap();
    for _ in 0..3 {
        assert_eq!(
            ["/id", "/allocations", "/pins"].map(|path| peer.rest("GET", path).unwrap().status / 100),
            [2; 3]
        );
        peer.peer.kill().and_then(|()| peer.peer.start()).unwrap();
    }
}

#[test]
fn tables_name_peers_and_blame_a_dead_peer_only_for_its_own_pins() {
    let first = TestPeer::start(Node, &[("CLUSTER_PEERNAME", "alpha")]).unwrap();
    let mut second = first.add_peer(Node, &[("CLUSTER_PEERNAME", "beta")]).unwrap();
    let add = |name, flags| {
        script(&first, &format!("echo {name} | ctl add -Q --wait --name {name} {flags} -")).ok()
    };
    let own = add("own", "--replication 1 --allocations alpha");
    let both = add("both", "--replication 2");
    second.peer.kill().unwrap();
    let row = |command: &str, cid: &str| {
        let table = script(&first, &format!("COLUMNS=100 CLUSTER_ENCODING=table ctl {command}")).ok();
        assert!(
            table.starts_with("CID ") && table.lines().all(|line| line.chars().count() <= 100),
            "{table}"
        );
        let row = table.lines().find_map(|line| line.strip_prefix(cid)).unwrap();
        Vec::from_iter(row.split_whitespace().take(4)).join(" ")
    };
    assert_eq!(row("pin ls", &both), "both 2 alpha, beta");
    assert_eq!(row("status", &own), "pinned own 1/1 alpha");
    assert_eq!(row("status", &both), "unknown both 1/2 alpha");
}
