//! Tests adding through a real nginx: with its defaults, without buffering, and with the recipe of the manual.

use cluster_e2e::nginx::Nginx;
use cluster_testkit::{
    kubo::write_random,
    peer::{Holder, TestPeer},
};
use std::{fs, path::PathBuf, process::Output};

const UNBUFFERED: &str = "proxy_http_version 1.1; proxy_request_buffering off;";

/// Makes a folder of small files, followed by large ones that do not fit into the buffers of sockets.
fn site(peer: &TestPeer, megabytes: u64) -> PathBuf {
    let site = peer.path("site");
    fs::create_dir(&site).unwrap();
    (0..200).for_each(|number| fs::write(site.join(format!("a{number}")), number.to_string()).unwrap());
    (0..2).for_each(|number| write_random(&site.join(format!("b{number}")), megabytes << 19).unwrap());
    site
}

#[track_caller]
fn printed(output: Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[test]
#[ignore = "needs nginx"]
fn a_folder_passes_with_and_without_buffering() {
    let peer = TestPeer::start(Holder::Kubo, &[]).unwrap();
    let site = site(&peer, 16);
    let root = peer.add(&site, &[]).unwrap();
    let site = site.to_str().unwrap();
    for directives in ["", UNBUFFERED] {
        let nginx = Nginx::plain(&peer, directives);
        assert_eq!(printed(nginx.ctl(&["add", "-r", "-Q", site])), root, "{directives}");
        // With `--empty-dirs=false`, Kubo itself takes the upload.
        for options in [&["--progress"][..], &["-n", "--empty-dirs=false"]] {
            let added = nginx.ipfs("", &[&["add", "-r", "-Q", site], options].concat());
            assert_eq!(printed(added), root, "{directives} {options:?}");
        }
    }
}

#[test]
#[ignore = "needs nginx"]
fn an_add_that_fails_late_is_an_error_and_names_no_root() {
    let peer = TestPeer::start(Holder::Node, &[("CLUSTER_EMBEDDED_STORAGEMAX", "64MiB")]).unwrap();
    let site = site(&peer, 60);
    for directives in ["", UNBUFFERED] {
        let nginx = Nginx::plain(&peer, directives);
        let arguments = ["add", "-r", "-Q", site.to_str().unwrap()];
        for output in [nginx.ctl(&arguments), nginx.ipfs("", &arguments)] {
            let [out, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
            assert!(!output.status.success() && !out.starts_with("Qm"), "{directives}: {output:?}");
            assert!((out + errors).contains("no space for more content"), "{directives}: {output:?}");
        }
    }
    assert_eq!(peer.ctl(&["pin", "ls"]).unwrap(), "");
}

#[test]
#[ignore = "needs nginx"]
fn the_recipe_of_the_manual_works() {
    let users = ["CLUSTER_RESTAPI_BASICAUTHCREDENTIALS", "CLUSTER_IPFSPROXY_BASICAUTHCREDENTIALS"];
    let peer = TestPeer::start(Holder::Node, &users.map(|name| (name, "ann:secret"))).unwrap();
    let manual = include_str!("../../../../../docs/guides/configuration.md");
    let recipe = manual.split("```nginx").nth(1).unwrap().split("```").next().unwrap();
    let nginx = Nginx::start(&peer, |folder, ports, behind| {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        fs::write(folder.join("fullchain.pem"), made.cert.pem()).unwrap();
        fs::write(folder.join("privkey.pem"), made.signing_key.serialize_pem()).unwrap();
        recipe
            .replace("/etc/letsencrypt/live/cluster.example.org", folder.to_str().unwrap())
            .replace(":9094;", &format!(":{};", behind[0]))
            .replace(":9095;", &format!(":{};", behind[1]))
            .replace("listen 443 ", &format!("listen 127.0.0.1:{} ", ports[0]))
            .replace("listen 5443 ", &format!("listen 127.0.0.1:{} ", ports[1]))
    });
    let site = site(&peer, 16);
    let add = ["add", "-r", "-Q", site.to_str().unwrap()];
    let root = printed(nginx.ctl(&[&["--basic-auth=ann:secret"], &add[..], &["--wait"]].concat()));
    assert_eq!(printed(nginx.ipfs("/https", &[&["--api-auth=basic:ann:secret"], &add[..]].concat())), root);
    assert!(printed(nginx.ctl(&["--basic-auth=ann:secret", "pin", "ls"])).starts_with(&root));
    assert!(!nginx.ctl(&["--https", "pin", "ls"]).status.success());
}
