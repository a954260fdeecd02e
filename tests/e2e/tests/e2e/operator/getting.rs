//! `cluster-ctl get`.

use cluster_e2e::operator::{Ran, ctl, script};
use cluster_testkit::{
    cids::made_up_cid,
    files::fill_folder,
    peer::{
        Holder::{Kubo, Node},
        TestPeer,
    },
    programs::Programs,
};
use std::{
    fs,
    io::{Read, Write},
    net::TcpListener,
    os::unix::process::ExitStatusExt,
    process::Command,
};

#[test]
fn content_comes_back_through_a_peer_that_does_not_hold_it() {
    let holder = TestPeer::start(Kubo, &[]).unwrap();
    let other = holder.add_peer(Node, &[]).unwrap();
    let site = holder.path("site");
    let path = |name: &str| holder.path(name).to_str().unwrap().to_owned();
    fill_folder(&site).unwrap();
    fs::write(site.join("zeros"), vec![0; 9 << 20]).unwrap();
    std::os::unix::fs::symlink("large", site.join("link")).unwrap();
    (0..300).for_each(|number| fs::write(site.join(format!("a b/{number}")), number.to_string()).unwrap());
    let options = ["--replication-min", "1", "--replication-max", "1", "--allocations", holder.peer.id()];
    let cid = holder.add(&site, &[&options[..], &["--max-directory-links", "50"]].concat()).unwrap();

    let get = |arguments: &[&str]| ctl(&other.peer, &[&["get"], arguments].concat());
    get(&["-o", &path("back"), &cid]).ok();
    Ran::of(Command::new("diff").args(["-r", "--no-dereference", &path("site"), &path("back")])).ok();
    get(&["-o", &path("back"), &cid]).fails_with("--force");
    get(&["-o", &path("back"), "--force", &cid]).ok();
    assert_eq!(get(&["-o", "-", &format!("/ipfs/{cid}/a b/100% + é.txt")]).ok(), "text");

    let large = format!("{cid}/large");
    fs::write(path("mine"), "mine").unwrap();
    get(&["-o", &path("mine"), &large]).fails_with("--force");
    get(&["-o", &path("mine"), "--force", &made_up_cid(1).unwrap().to_string()])
        .fails_with("no running peer has");
    get(&["-o", &path("none"), &format!("{cid}/none")]).fails_with("no link named");
    assert_eq!(fs::read(path("mine")).unwrap(), b"mine");
    get(&["-o", &path("mine"), "--force", &large]).ok();
    assert!(fs::read(path("mine")).unwrap() == fs::read(site.join("large")).unwrap());

    get(&["--car", "-o", &path("ours.car"), &cid]).ok();
    holder.ipfs.kubo.as_ref().unwrap().export_car(&cid, &holder.path("kubo.car")).unwrap();
    assert!(fs::read(path("ours.car")).unwrap() == fs::read(path("kubo.car")).unwrap());
}

#[test]
fn no_name_in_the_content_writes_outside_the_path() {
    let peer = TestPeer::start(Kubo, &[]).unwrap();
    let kubo = peer.ipfs.kubo.as_ref().unwrap();
    let outside = peer.path("outside");
    let store = |json: String| {
        fs::write(peer.path("node.json"), json).unwrap();
        kubo.ipfs(&["dag", "put", "--store-codec", "dag-pb", peer.path("node.json").to_str().unwrap()])
            .unwrap()
    };
    let folder = |entries: &[(&str, &str)]| {
        let link = |(name, cid): &(&str, &str)| serde_json::json!({"Hash": {"/": cid.trim()}, "Name": name});
        store(serde_json::json!({"Data": {"/": {"bytes": "CAE"}}, "Links": Vec::from_iter(entries.iter().map(link))}).to_string())
    };
    fs::create_dir(&outside).unwrap();
    std::os::unix::fs::symlink(&outside, peer.path("link")).unwrap();
    let link = kubo.ipfs(&["add", "-Q", peer.path("link").to_str().unwrap()]).unwrap();
    let file = "bafkqaaa";
    let absolute = outside.join("file");
    let inner = folder(&[("file", file)]);
    for entries in [
        &[("../../outside/file", file)][..],
        &[(absolute.to_str().unwrap(), file)],
        &[("..", &inner)],
        &[("twice", &link), ("twice", &inner)],
        &[("twice", &inner), ("twice", &link)],
    ] {
        let ran =
            ctl(&peer.peer, &["get", "-o", peer.path("target").to_str().unwrap(), folder(entries).trim()]);
        ran.fails_with("error getting");
        assert!(
            !peer.path("target").exists() && fs::read_dir(&outside).unwrap().next().is_none(),
            "{entries:?}"
        );
    }
}

#[test]
fn a_wrong_block_is_noticed() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let host = format!("/ip4/127.0.0.1/tcp/{}", listener.local_addr().unwrap().port());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            assert!(stream.read(&mut [0; 4096]).unwrap() > 0);
            stream
                .write_all(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 5\r\n\r\nwrong")
                .unwrap();
        }
    });
    let mut get = Command::new(Programs::build().unwrap().ctl);
    get.current_dir(&folder).args(["--host", &host, "get", &made_up_cid(1).unwrap().to_string()]);
    Ran::of(&mut get).fails_with("does not match");
    assert!(fs::read_dir(&folder).unwrap().next().is_none());
}

#[test]
fn modes_times_and_places_are_those_of_kubo() {
    let peer = TestPeer::start(Kubo, &[]).unwrap();
    let make = "mkdir -p home/{private,done}; echo a >home/private/note; echo b >home/done/report; echo c >home/old
        touch -d '2020-01-02 03:04:05.25' home/*/* home/private home/done; touch -d 1965-01-01 home/old; touch -d 2021-01-01 home
        chmod 700 home/private; chmod 555 home/done; chmod 750 home; ctl add -rQ --cid-version 1 --preserve-mode --preserve-mtime home";
    let cid = script(&peer, make).ok();
    peer.ipfs.kubo.as_ref().unwrap().ipfs(&["get", "-o", peer.path("kubo").to_str().unwrap(), &cid]).unwrap();
    let run = |text: &str| script(&peer, &text.replace("CID", &cid));
    let listed = |folder: &str| run(&format!("cd {folder}; find . -printf '%p %m %T+\\n' | sort")).ok();
    for (get, folder) in [
        ("ctl get -o new CID", "new"),
        ("mkdir here; cd here; ctl get -o . ipfs://CID", "here"),
        ("ctl get -o a/b/c 'https://gateway.example/ipfs/CID/?filename=x'", "a/b/c"),
        ("ctl get https://CID.ipfs.gateway.example", "CID"),
    ] {
        run(get).ok();
        assert_eq!(listed(folder), listed("kubo"), "{get}");
    }
    assert_eq!(
        run("mkdir into; ctl get -o into CID/old; ctl get -o made/ CID/old; cat into/old made/old").ok(),
        "c\nc"
    );
    assert_eq!(
        run("mkdir -p full/done; echo d >full/done/mine; ctl get -o full CID; cat full/done/*").ok(),
        "d\nb"
    );
    assert_eq!(run("mkfifo pipe; cat pipe & ctl get --force -o pipe CID/old; wait; test -p pipe").ok(), "c");

    run("ln -s into/old link; ctl get --force -o link CID/done/report").fails_with("no ordinary file");
    run("mkdir trap; ln -s ../into trap/private; ctl get --force -o trap CID").fails_with("no ordinary file");
    run("ctl get -o into/old/below CID").fails_with("cannot write");
    assert_eq!(run("test -L link; ls -A trap into | xargs; chmod -R u+w .").ok(), "into: old trap: private");
}

#[test]
fn an_interrupted_download_leaves_nothing_behind() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let cid = script(&peer, "mkdir downloads; head -c 1M /dev/urandom >film; ctl add -Q film").ok();
    let root = peer.rest("GET", &format!("/blocks/{cid}")).unwrap().body;
    // This server has the root, and never answers for another block.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let asked = cid.clone();
    std::thread::spawn(move || {
        let mut waiting = Vec::new();
        for mut stream in listener.incoming().flatten() {
            let mut head = [0; 4096];
            if stream.read(&mut head).is_ok() && String::from_utf8_lossy(&head).contains(&asked) {
                let head =
                    format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", root.len());
                _ = stream.write_all(&[head.as_bytes(), &root].concat());
            }
            waiting.push(stream);
        }
    });
    let left = || script(&peer, "cd downloads; find . -mindepth 1 | sort").ok();
    for (signal, number, target) in [("TERM", 15, "new/film"), ("KILL", 9, "film")] {
        let mut get = Command::new(Programs::build().unwrap().ctl);
        let mut get = get
            .current_dir(peer.path("downloads"))
            .args(["-l", &host, "get", "-o", target, &cid])
            .spawn()
            .unwrap();
        peer.until("it writes", || Ok(left().contains("/1"))).unwrap();
        script(&peer, &format!("kill -{signal} {}", get.id())).ok();
        assert_eq!(get.wait().unwrap().signal(), Some(number));
        assert!(left().is_empty() == (signal == "TERM") && !left().contains("/."), "{}", left());
    }
    script(&peer, &format!("ctl get -o downloads/film {cid}; cmp film downloads/film")).ok();
    assert_eq!(left(), "./film");
}
