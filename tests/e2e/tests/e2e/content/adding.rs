//! Adds files with `cluster-ctl` to a peer with a real Kubo. The CIDs must be the same as when Kubo adds the files
//! itself.

use cluster_client::{Cid, TrackerStatus};
use cluster_testkit::{files::fill_folder, peer::TestPeer};
use std::{
    ffi::OsStr,
    fs,
    os::unix::{ffi::OsStrExt, fs::symlink},
    process::Output,
};

fn text(output: Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn added_files_get_kubos_cids_and_are_pinned() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let folder = one.path("site");
    fill_folder(&folder).unwrap();
    fs::write(folder.join(OsStr::from_bytes(b"latin-\xe9")), "old name").unwrap();
    fs::write(folder.join(".hidden"), "hidden").unwrap();
    symlink("../nothing", folder.join("a b/link")).unwrap();
    let path = folder.to_str().unwrap();
    for (ours, theirs) in [
        (&[][..], &[][..]),
        (&["-w"], &["-w"]),
        (&["--hidden"], &["--hidden"]),
        (&["--cid-version", "1"], &["--cid-version=1"]),
        (&["--raw-leaves", "-s", "size-1000"], &["--raw-leaves", "--chunker=size-1000"]),
        (&["--layout", "trickle", "--inline"], &["--trickle", "--inline"]),
        (&["--preserve-mode", "--preserve-mtime"], &["--preserve-mode", "--preserve-mtime"]),
    ] {
        let daemon = one.ipfs.ipfs(&[&["add", "-r", "-Q", "--pin=false"], theirs, &[path]].concat()).unwrap();
        let added =
            text(one.ctl_output(&[&["add", "-r", "-Q", "--no-pin"], ours, &[path]].concat()).unwrap());
        assert_eq!(added, daemon.trim(), "{ours:?}");
    }

    let shown = text(one.ctl_output(&["add", "-r", "--name", "site", "--wait", path]).unwrap());
    let root = shown.lines().last().unwrap().split(' ').nth(1).unwrap().to_owned();
    assert!(
        shown.contains(" site/a b/100% + é.txt\n") && shown.ends_with(&format!("added {root} site")),
        "{shown}"
    );
    assert!(one.pinned("recursive").unwrap().contains(&root));
    let cid: Cid = root.parse().unwrap();
    assert_eq!(one.client.allocation(&cid).await.unwrap().options.name, "site");

    let car = one.path("site.car");
    one.ipfs.export_car(&root, &car).unwrap();
    let from_car = text(one.ctl_output(&["add", "--format", "car", "-Q", car.to_str().unwrap()]).unwrap());
    assert_eq!(from_car, root);

    // `cluster-ctl` accepts the output of `ipfs pin ls` as a list of CIDs to pin.
    one.unpin(&cid).await.unwrap();
    one.until_tracked(&cid, TrackerStatus::Unpinned).await.unwrap();
    let list = one.path("pins");
    fs::write(&list, format!("{root} recursive\n")).unwrap();
    assert_eq!(
        text(one.ctl_output(&["pin", "add", "--from", list.to_str().unwrap()]).unwrap()),
        "pinned 1, failed 0"
    );
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
}
