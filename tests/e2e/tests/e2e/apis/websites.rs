//! Websites on the gateway. These tests have their own network and name server.

use cluster_e2e::websites::{name_server, put_record, signed_by_kubo};
use cluster_testkit::{
    http::Connection,
    kubo::KuboBinary,
    name_server::Record,
    peer::{Holder, TestPeer},
};
use std::{fs, process::Command};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_site_is_served_and_pinned_under_its_domain() {
    KuboBinary::find_or_build(None).unwrap();
    let Some(names) = name_server().await else { return };
    let mut node = TestPeer::start(Holder::Node, &[("CLUSTER_GATEWAY_SUBDOMAINHOSTS", "localhost")]).unwrap();
    let folder = node.path("site");
    let long = format!("docs/{}", "ä".repeat(100));
    fs::create_dir_all(folder.join("docs")).unwrap();
    fs::write(folder.join("index.html"), "home").unwrap();
    fs::write(folder.join("_redirects"), "/* /index.html 200").unwrap();
    fs::write(folder.join(&long), vec![7; 600_001]).unwrap();
    let site = node.add(&folder, &["--cid-version", "1"]).unwrap();

    let (key, record) = signed_by_kubo(&site);
    assert_eq!(put_record(&node, &key, &record), 200);
    names.set("_dnslink.site.example", [Record::Txt(format!("dnslink=/ipns/{key}"))]);
    node.peer.kill().unwrap();
    node.peer.start().unwrap();

    let get = |host: &str, path: &str| node.get(path, &[("Host", host)]).unwrap();
    for host in ["site.example", "site-example.ipns.localhost", &format!("{site}.ipfs.localhost")] {
        assert_eq!(get(host, "/any/page").body, b"home", "{host}");
    }
    assert_eq!(get("other.example", &format!("/ipfs/{site}/")).body, b"home");
    assert_eq!(get("other.example", "/").status, 404);
    let mut tunnel = Connection::open(node.ipfs.gateway).unwrap();
    assert_eq!(tunnel.request("CONNECT", "site.example:80").unwrap().status, 200);
    assert_eq!(tunnel.request("GET", "http://site.example/").unwrap().body, b"home");

    fs::write(node.path("site.tar"), get("site.example", "/?format=tar").body).unwrap();
    assert!(
        Command::new("tar").args(["xf", "site.tar"]).current_dir(node.path("")).status().unwrap().success()
    );
    assert!(fs::read(node.path(&site).join(&long)).unwrap() == [7; 600_001]);

    let page = node.add(&folder.join("index.html"), &["--cid-version", "1", "--no-pin"]).unwrap();
    let pinned = node.ctl(&["pin", "add", "--no-status", "/ipns/site.example/index.html"]).unwrap();
    assert!(pinned.contains(&page), "{pinned}");
    node.until_pinned(&page).unwrap();
    let error = node.ctl(&["pin", "add", "/ipns/other.example"]).unwrap_err().to_string();
    assert!(error.contains("_dnslink.other.example has no TXT record"), "{error}");

    fs::create_dir(node.peer.base().join("denylists")).unwrap();
    fs::write(node.peer.base().join("denylists/own.deny"), format!("/ipfs/{page}\n")).unwrap();
    node.until("the denylist applies", || Ok(get("site.example", "/").status == 410)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_followed_dnslink_keeps_its_content_while_the_lookup_fails() {
    let Some(names) = name_server().await else {
        return;
    };
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let link = |text: &str| {
        fs::write(node.path("file"), text).unwrap();
        let cid = node.add(&node.path("file"), &["--no-pin"]).unwrap();
        names.set("_dnslink.site.example", [Record::Txt(format!("dnslink=/ipfs/{cid}"))]);
        cid
    };
    let body = |path| String::from_utf8(node.rest("GET", path).unwrap().body).unwrap();
    let one = link("one");
    node.ctl(&["pin", "add", "--follow", "--every", "1s", "--wait", "/ipns/site.example"]).unwrap();
    names.set("_dnslink.site.example", []);
    node.until("the failure is shown", || Ok(body("/names").contains("has no TXT record"))).unwrap();
    assert!(body("/allocations").contains(&one));
    let two = link("two");
    node.until("the old version goes", || Ok(!body("/allocations").contains(&one))).unwrap();
    assert!(body("/allocations").contains(&two) && body("/names").contains("\"notes\":[]"));
}
