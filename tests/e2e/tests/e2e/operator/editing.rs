//! `pin edit`, and what `pin add` says when it replaces a pin.

use cluster_client::api_types::Pin;
use cluster_e2e::operator::{ctl, script};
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
    (options.replication_factor_min, options.replication_factor_max) = (2, 2);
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

    for replace in
        [format!("ctl pin add {cid}"), format!("ctl pin add --from <(echo {cid})"), "ctl add file".to_owned()]
    {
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
