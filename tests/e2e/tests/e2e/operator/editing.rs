//! `pin edit`, changes of many pins at once, and what `pin add` says when it replaces a pin.

use cluster_client::api_types::Pin;
use cluster_e2e::operator::{ctl, script, script_of, tenant, until_ok};
use cluster_testkit::peer::{Holder::Node, TestPeer};

fn an_edit_changes_only_what_is_given(consensus: &'static str) {
    let first = TestPeer::start_with_consensus(consensus, Node, &[]).unwrap();
    let second = first.add_peer(Node, &[]).unwrap();
    let add = "echo text >file; ctl add -Q --wait --replication 1 --name report --metadata owner=sales --metadata a=b --expire-in 99h file";
    let cid = script(&first, add).ok();
    let edit = |flags: &[&str]| {
        ctl(&first.peer, &[&["--enc", "json", "pin", "edit", "--no-status", &cid], flags].concat())
    };
    let edited = |flags: &[&str]| serde_json::from_str::<Pin>(&edit(flags).ok()).unwrap();
    let before: Pin =
        serde_json::from_slice(&first.rest("GET", &format!("/allocations/{cid}")).unwrap().body).unwrap();
    let mut options = before.options;

    options.name = "final".to_owned();
    let renamed = edited(&["--name", "final"]);
    assert_eq!((&renamed.options, renamed.allocations), (&options, before.allocations));
    options.replication_factor_min = 2;
    options.replication_factor_max = 2;
    assert_eq!(edited(&["--replication", "2", "--wait"]).options, options);
    second.until_pinned(&cid).unwrap();
    first.until_pinned(&cid).unwrap();
    options.metadata =
        Some([("owner", "sales"), ("c", "d")].map(|(key, value)| (key.to_owned(), value.to_owned())).into());
    options.expire_at = Default::default();
    assert_eq!(
        edited(&["--remove-metadata", "a", "--metadata", "c=d", "--expire-in", "never"]).options,
        options
    );

    edit(&[]).fails_with("nothing to change");
    edit(&["--rmin", "3"]).fails_with("give both");
    ctl(&first.peer, &["pin", "edit", "--name", "new", "bafkqaaa"]).fails_with("404");
    // Edits that meet must not undo each other.
    script(
        &first,
        &format!("for key in 1 2 3 4 5 6; do ctl pin edit --ns --metadata $key=x {cid} & done; wait"),
    )
    .ok();
    assert_eq!(edited(&["--name", "final"]).options.metadata.unwrap().len(), 8);

    let before = edited(&["--name", "final", "--metadata", "owner=sales", "-r", "2"]).options;
    let said = script(&first, "ctl add file").err;
    assert!(said.contains("keeps its name \"final\""), "{said}");
    assert_eq!(edited(&["--name", "final"]).options.metadata, before.metadata);

    for replace in [format!("ctl pin add {cid}"), format!("ctl pin add --from <(echo {cid})")] {
        edit(&["--name", "final", "--metadata", "owner=sales", "-r", "2"]).ok();
        let said = script(&first, &replace).err;
        assert!(
            ["\"final\"", "owner=sales", "2 copies", "pin edit"].iter().all(|text| said.contains(text)),
            "{said}"
        );
        assert_eq!(script(&first, &replace).err, "");
    }
}

#[test]
fn an_edit_changes_only_what_is_given_with_the_merkle_crdt() {
    an_edit_changes_only_what_is_given("crdt");
}

#[test]
fn an_edit_changes_only_what_is_given_with_raft() {
    an_edit_changes_only_what_is_given("raft");
}

#[test]
fn filters_change_and_unpin_only_what_pin_ls_lists() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let add = |name, flags| script(&peer, &format!("echo {name} | ctl add -Q --name {name} {flags} -")).ok();
    let first = add("logs-a", "");
    add("logs-b", "");
    let other = add("other", "--metadata tier=gold");
    let run = |line: &str| script(&peer, &format!("ctl {line}"));
    let names = |filter: &str| run(&format!("pin ls {filter} | cut -d' ' -f3 | sort | xargs")).ok();

    assert_eq!(run("pin rm --name-prefix logs- --dry-run").ok(), run("pin ls --name-prefix logs-").ok());
    run("pin rm --name-prefix logs-").fails_with("would unpin 2 pins; add --yes");
    assert_eq!(names(""), "logs-a logs-b other");

    assert_eq!(run("pin edit --name-prefix logs- --metadata tier=cold --yes").ok(), "edited 2, failed 0");
    assert_eq!(names("--metadata tier=cold"), "logs-a logs-b");
    let refused = run("pin edit --where-metadata tier=gold --replication 5 --yes");
    assert_eq!((refused.code, &*refused.out), (1, "edited 0, failed 1"));
    assert!(refused.err.starts_with(&other), "{refused:?}");

    assert_eq!(run("pin rm --metadata tier=cold --yes").ok(), "unpinned 2, failed 0");
    assert_eq!(names(""), "other");
    run(&format!("pin restore {first}")).ok();
}

#[test]
fn filters_leave_the_pins_of_tenants_and_names_to_their_owners() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let ann = tenant(&peer, "ann", "");
    script_of(&peer, &ann, "echo hers | ctl add --wait -").ok();
    script(&peer, "echo page >file; ctl publish site file; echo own | ctl add -").ok();
    let edited = script(&peer, "ctl pin edit --filter all --metadata a=b --yes");
    assert_eq!(edited.out, "edited 1, failed 2", "{edited:?}");
    let unpinned = script(&peer, "ctl pin rm --filter all --yes");
    assert_eq!(unpinned.out, "unpinned 1, failed 2", "{unpinned:?}");
    assert_eq!(script(&peer, "ctl pin ls | wc -l").ok(), "2");
}

#[test]
fn pins_are_not_unpinned_by_their_health_while_a_peer_is_down() {
    let first = TestPeer::start(Node, &[]).unwrap();
    let mut second = first.add_peer(Node, &[]).unwrap();
    let cid = script(
        &second,
        &format!("echo only | ctl add -Q --wait --replication 1 --allocations {} -", second.peer.id()),
    )
    .ok();
    until_ok(&first, &format!("ctl pin ls {cid}"));
    second.peer.kill().unwrap();
    until_ok(&first, &format!("ctl pin ls --health no-copy | grep {cid}"));
    script(&first, "ctl pin rm --health no-copy --yes").fails_with("is down");
}

#[test]
fn a_list_is_denied_except_its_invalid_lines() {
    let peer = TestPeer::start(Node, &[]).unwrap();
    let [one, two] = ["one", "two"].map(|text| script(&peer, &format!("echo {text} | ctl add -Q -")).ok());
    let list = format!("cid,name\r\n{one},a\r\nhttps://gateway.test/ipfs/{two},b\r\n{},c\r\n", &one[..30]);
    std::fs::write(peer.path("list.csv"), list).unwrap();
    let tried = script(&peer, "ctl deny add --dry-run --from list.csv");
    assert!(tried.code == 1 && tried.out.contains(&one) && tried.out.contains(&two), "{tried:?}");
    assert_eq!(script(&peer, "ctl deny ls").ok(), "");
    let denied = script(&peer, "ctl deny add --reason notice --from list.csv");
    assert_eq!((denied.code, &*denied.out), (1, "denied 2, failed 1"), "{denied:?}");
    assert_eq!(script(&peer, "ctl deny ls | grep -c notice").ok(), "2");
}
