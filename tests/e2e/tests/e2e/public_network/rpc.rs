//! The calls of the proxy that concern the public network.

use super::provide_folder;
use cluster_e2e::{
    closed_network::{ClosedNetwork, TCP, address_of, public_id, until},
    kubo_rpc::ipfs_function,
};
use std::process::Command;

#[test]
#[ignore = "needs namespaces"]
fn kubos_command_line_steers_the_public_host() {
    let Some(network) = ClosedNetwork::enter(TCP, 1) else {
        return;
    };
    let peer = network.peer(None, &[]);
    let stranger = network.stranger();
    let run = |text: &str| {
        let output =
            Command::new("bash").args(["-c", &format!("{}\n{text} 2>&1", ipfs_function(&peer))]).output();
        String::from_utf8_lossy(&output.unwrap().stdout).trim().to_owned()
    };
    let id = public_id(&peer);
    let address = address_of(&stranger);
    let other = address.rsplit('/').next().unwrap();
    assert_eq!(run(&format!("ipfs swarm connect {address}")), format!("connect {other} success"));
    assert!(run("ipfs swarm peers").lines().any(|line| line == address), "{}", run("ipfs swarm peers"));
    assert_eq!(
        run("ipfs id -f '<id> <pubkey>'"),
        stranger.ipfs(&["id", "-f", "<id> <pubkey>", &id]).unwrap()
    );
    until("the stranger has answered a ping", || {
        run("ipfs swarm peers -v")
            .lines()
            .any(|line| line.starts_with(&address) && line.ends_with("s outbound"))
    });
    let key = stranger.ipfs(&["id", "-f", "<pubkey>"]).unwrap();
    until("it has introduced itself", || {
        let peers = run("ipfs swarm peers --identify --enc=json");
        [&key, "kubo/", "/ipfs/bitswap"].iter().all(|text| peers.contains(text))
    });

    let unlisted = network.kubo_with("client", |config| config["Provide"]["Enabled"] = false.into());
    let file = unlisted.add_random(1 << 20).unwrap();
    let said =
        run(&format!("ipfs swarm connect {}; ipfs --timeout 1m pin add {file}", address_of(&unlisted)));
    assert!(said.ends_with(&format!("pinned {file} recursively")), "{said}");

    let (folder, _) = provide_folder(&stranger);
    until("the provider is found", || run(&format!("ipfs routing findprovs -n 1 {folder}")) == other);
    assert!(run(&format!("ipfs --offline cat {folder}/0")).contains("could not find"));
    assert_eq!(run(&format!("ipfs cat {folder}/0 | wc -c")), "1500000");
    assert!(run("ipfs stats bw | grep TotalIn").ends_with(" MB"));

    assert!(run(&format!("ipfs routing provide {folder}")).ends_with("not found locally, cannot provide"));
    let own = run("echo own | ipfs block put");
    assert_eq!(run(&format!("ipfs routing provide -r {own}")), "");
    until("a server names the peer", || network.providers(&own).contains(&id));

    // Without a pin, a block would wait in the queue.
    let added = run("echo added | ipfs add -Q --pin=false --fast-provide-wait");
    let pinned = run("echo pinned | ipfs block put");
    assert!(run(&format!("ipfs pin add --fast-provide-wait {pinned}")).starts_with("pinned"));
    let imported = run("echo imported | ipfs block put");
    assert_eq!(
        run(&format!("ipfs dag export {imported} | ipfs dag import --pin-roots=false --fast-provide-wait")),
        ""
    );
    for root in [added, pinned, imported] {
        assert!(network.providers(&root).contains(&id), "{root}");
    }
}
