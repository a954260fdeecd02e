//! Regression tests for problems with adding files that users have reported in other cluster software.

use cluster_client::{Cid, TrackerStatus};
use cluster_testkit::{
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    peer::{TestPeer, port_in},
};
use serde_json::Value;
use std::{fs, time::SystemTime};

/// Sends files as `curl -F file=@…` does.
fn upload(port: u16, path: &str, files: &[(&str, &[u8])]) -> Response {
    let mut form = Vec::new();
    for (name, content) in files {
        let head = format!("--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{name}\"\r\n");
        form.extend([head.as_bytes(), b"Content-Type: text/plain\r\n\r\n", content, b"\r\n"].concat());
    }
    form.extend(b"--b--\r\n");
    let headers = [("Content-Type", "multipart/form-data; boundary=b".to_owned())];
    Connection::open(port).unwrap().request_with_headers("POST", path, &headers, &form).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_file_of_an_add_can_be_read_after_a_garbage_collection() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let rest = port_in(&one.peer, "CLUSTER_RESTAPI_HTTPLISTENMULTIADDRESS").unwrap();
    let files: [(&str, &[u8]); 2] = [("two words.txt", b"one"), ("other & more.txt", b"two")];

    // The answer comes as a stream of lines, or as one JSON array for clients that cannot read a stream.
    let lines = upload(rest, "/add?expire-in=1h", &files);
    let lines: Vec<Value> =
        serde_json::Deserializer::from_slice(&lines.body).into_iter().map(Result::unwrap).collect();
    let whole = upload(rest, "/add?stream-channels=false&cid-version=1", &files);
    assert_eq!((whole.status, whole.stream_error), (200, None));
    let whole: Vec<Value> = serde_json::from_slice(&whole.body).unwrap();

    one.ipfs.ipfs(&["repo", "gc"]).unwrap();
    for added in [&lines, &whole] {
        assert_eq!(added.len(), files.len(), "{added:?}");
        for (entry, (name, content)) in added.iter().zip(files) {
            assert_eq!(entry["name"], name);
            assert_eq!(entry["allocations"], serde_json::json!([one.peer.id()]));
            let read = one.ipfs.ipfs(&["cat", entry["cid"].as_str().unwrap()]).unwrap();
            assert_eq!(read.as_bytes(), content);
        }
    }
    let cid: Cid = lines[0]["cid"].as_str().unwrap().parse().unwrap();
    let expiry = one.client.allocation(&cid).await.unwrap().options.expire_at.unix_seconds();
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
    assert!((3_500..=3_600).contains(&(expiry - now as i64)), "{expiry} {now}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_can_add_a_car_file_in_several_parts() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let builder = Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap();
    let site = one.path("site");
    fs::create_dir(&site).unwrap();
    fs::write(site.join("index.html"), "<h1>site</h1>").unwrap();
    fs::write(site.join("zip"), "zip").unwrap();
    let root =
        builder.ipfs(&["add", "-rQ", "--cid-version=1", site.to_str().unwrap()]).unwrap().trim().to_owned();
    let cid = root.parse().unwrap();
    let file = one.path("site.car");
    builder.export_car(&root, &file).unwrap();
    let car = fs::read(&file).unwrap();
    let add = |content: &[u8]| {
        fs::write(&file, content).unwrap();
        let name = "owner/repo/4f2a1c";
        let added = one
            .ctl_output(&["add", "--format=car", "--local", "--name", name, "-Q", file.to_str().unwrap()])
            .unwrap();
        assert!(added.status.success(), "{added:?}");
        assert_eq!(String::from_utf8(added.stdout).unwrap().trim(), root);
    };

    // Some tools split a DAG over several CAR files with the same root. So first upload the CAR without its last block,
    // which holds three bytes of content.
    add(&car[..car.len() - 40]);
    let info = one.status(&cid).await.unwrap();
    assert!(info.status != TrackerStatus::Pinned, "{info:?}");
    add(&car);
    one.until_tracked(&cid, TrackerStatus::Pinned).await.unwrap();
    assert_eq!(one.client.allocation(&cid).await.unwrap().options.name, "owner/repo/4f2a1c");
    assert_eq!(one.ipfs.ipfs(&["--offline", "cat", &format!("{root}/zip")]).unwrap(), "zip");
}

#[test]
fn a_script_for_kubos_rpc_works_with_the_proxy() {
    let one = TestPeer::with_kubo(&[]).unwrap();
    let proxy = port_in(&one.peer, "CLUSTER_IPFSPROXY_LISTENMULTIADDRESS").unwrap();
    let call = |path: &str| Connection::open(proxy).unwrap().request("POST", path).unwrap();
    assert_eq!(call("/api/v0/version").status, 200);
    let added = upload(proxy, "/api/v0/add?cid-version=1&pin=true", &[("photo 1.jpg", b"photo")]);
    let added: Value = serde_json::from_slice(&added.body).unwrap();
    assert_eq!((&added["Name"], &added["Size"]), (&"photo 1.jpg".into(), &"5".into()));
    let cid = added["Hash"].as_str().unwrap();

    let listed = || -> Value { serde_json::from_slice(&call("/api/v0/pin/ls").body).unwrap() };
    assert_eq!(listed()["Keys"][cid]["Type"], "recursive");
    let removed: Value = serde_json::from_slice(&call(&format!("/api/v0/pin/rm?arg={cid}")).body).unwrap();
    assert_eq!(removed, serde_json::json!({ "Pins": [cid] }));
    assert_eq!(listed()["Keys"].get(cid), None);
}
