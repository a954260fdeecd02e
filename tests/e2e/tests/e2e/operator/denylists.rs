//! Denylists as people keep them.

use cluster_e2e::operator::script;
use cluster_testkit::peer::{Holder::Node, TestPeer};

#[test]
fn no_rule_is_lost_to_an_editor_a_header_or_a_folder_of_kubo() {
    let mut peer = TestPeer::start(Node, &[]).unwrap();
    let cids = ["above", "below", "windows", "kubo", "free"]
        .map(|text| script(&peer, &format!("echo {text} | ctl add -Q -")).ok());
    let [above, below, windows, of_kubo, free] = &cids;
    let lists = format!(
        r"mkdir -p peer/denylists kubo/denylists/sub; cd peer/denylists
        printf '/ipfs/{above}\nversion: 1\n- /ipfs/{free}\n---\n/ipfs/{below}\nno rule\n' >own.deny
        ln -s ann@host.4711 '.#own.deny'
        printf '/ipfs/{windows}\r\n' | iconv -t UTF-16 >windows.deny
        echo /ipfs/{of_kubo} >../../kubo/denylists/sub/old.deny"
    );
    script(&peer, &lists).ok();
    let kubo = peer.path("kubo");
    peer.peer.set_variable("IPFS_PATH", kubo.to_str().unwrap());
    peer.peer.stop().and_then(|()| peer.peer.start()).unwrap();
    let statuses = cids.each_ref().map(|cid| peer.get(&format!("/ipfs/{cid}"), &[]).unwrap().status);
    assert_eq!(statuses, [410, 410, 410, 410, 200]);
    peer.until_logged("line 6").unwrap();
    assert!(
        String::from_utf8_lossy(&peer.peer.command(&["doctor"]).unwrap().stdout)
            .contains("line 3 names content")
    );
}
