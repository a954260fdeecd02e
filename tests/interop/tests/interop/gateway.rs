//! Tests the gateway. Kubo's gateway, with the same content, is the oracle.

use cluster_testkit::{
    content::random_bytes,
    http::Response,
    peer::{Holder, TestPeer},
};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
};

const RAW: (&str, &str) = ("Accept", "application/vnd.ipld.raw");

/// The headers that must be equal to Kubo's.
const COMPARED: [&str; 8] = [
    "content-type",
    "content-range",
    "content-disposition",
    "content-location",
    "cache-control",
    "x-ipfs-roots",
    "location",
    "etag",
];

fn header<'a>(response: &'a Response, name: &str) -> Option<&'a str> {
    response.headers.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
}

/// Adds a site to `kubo`, and returns the CIDs of the site and of a dag-cbor document that links to it.
fn add_site(kubo: &TestPeer) -> (String, String) {
    let site = kubo.path("site");
    let ipfs = kubo.ipfs.kubo.as_ref().unwrap();
    for folder in ["ą ę/empty", "with-index", "sharded"] {
        fs::create_dir_all(site.join(folder)).unwrap();
    }
    fs::write(site.join("random.bin"), random_bytes(1, 20_000)).unwrap();
    fs::write(site.join("zeros"), [0; 20_000]).unwrap();
    fs::write(site.join("nothing.txt"), "").unwrap();
    fs::write(site.join("ą ę/text"), "plain text\n").unwrap();
    fs::write(site.join("ą ę/<img src=x onerror=alert(1)>\"&.txt"), "tiny").unwrap();
    fs::write(site.join("with-index/index.html"), "<!DOCTYPE html><p>hello").unwrap();
    std::os::unix::fs::symlink("zeros", site.join("link")).unwrap();
    (0..60).for_each(|number| {
        fs::write(site.join(format!("sharded/{number}")), random_bytes(number, 50)).unwrap()
    });
    let options = "add -rQ --cid-version=1 --chunker=size-1000 --max-file-links=4 --max-directory-links=20 --max-hamt-fanout=8 --inline --inline-limit=8";
    let site = ipfs.ipfs(&[options.split(' ').collect(), vec![site.to_str().unwrap()]].concat()).unwrap();
    fs::write(kubo.path("document"), format!(r#"{{"a": {{"site": {{"/": "{site}"}}}}, "b": 1}}"#)).unwrap();
    let document = ipfs.ipfs(&["dag", "put", kubo.path("document").to_str().unwrap()]).unwrap();
    (site, document)
}

#[test]
fn the_gateway_answers_as_kubos_does() {
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let kubo = node.add_peer(Holder::Kubo, &[]).unwrap();
    let (site, document) = add_site(&kubo);
    // The node has nothing yet, so this comes from the other peer, and is not stored.
    assert!(node.get(&format!("/ipfs/{site}/zeros"), &[]).unwrap().body == [0; 20_000]);
    assert_eq!(
        node.get(&format!("/ipfs/{site}/zeros"), &[("Cache-Control", "only-if-cached")]).unwrap().status,
        412
    );
    node.ctl(&["pin", "add", "--no-status", &document]).unwrap();
    node.until_pinned(&document).unwrap();

    let mut differences = Vec::new();
    let mut compare = |path: &str, headers: &[(&str, &str)]| {
        let path = format!("/ipfs/{}", path.replace("SITE", &site).replace("DOC", &document));
        let get = |peer: &TestPeer| peer.get(&path, headers).expect(&path);
        let ours = get(&node);
        let theirs = get(&kubo);
        let mut differs = |what: &str, ours: String, theirs: String| {
            differences.extend(
                (ours != theirs).then(|| format!("{path} {headers:?}: {what}: {ours}, not {theirs}")),
            );
        };
        differs("status", ours.status.to_string(), theirs.status.to_string());
        let is_car = header(&theirs, "content-type").is_some_and(|kind| kind.contains("ipld.car"));
        // The texts of errors and redirects, and the ETags of CAR files, are up to each gateway.
        for name in COMPARED
            .into_iter()
            .filter(|name| (theirs.status < 300 && !(is_car && *name == "etag")) || *name == "location")
        {
            // Kubo does not encode the path in `Content-Location`.
            let value = |response| format!("{:?}", header(response, name)).replace("ą ę", "%C4%85%20%C4%99");
            differs(name, value(&ours), value(&theirs));
        }
        if theirs.status < 300 && ours.body != theirs.body {
            differs("body", format!("{} other bytes", ours.body.len()), theirs.body.len().to_string());
        }
    };
    let files = [
        "SITE/random.bin",
        "SITE/zeros",
        "SITE/nothing.txt",
        "SITE/%C4%85%20%C4%99/text",
        "SITE/sharded/17",
        "SITE/link",
    ];
    let others = [
        "SITE/with-index/",
        "SITE/with-index",
        "SITE/absent",
        "SITE/sharded/absent",
        "SITE/sharded/17/below",
        "DOC",
        "DOC/a/site/zeros",
        "nonsense",
    ];
    for path in files.into_iter().chain(others) {
        compare(path, &[]);
        compare(path, &[RAW]);
        compare(path, &[("If-None-Match", "*")]);
    }
    for range in ["0-0", "999-3001", "19990-", "-10", "15000-99999", "20000-"] {
        compare("SITE/random.bin", &[("Range", &format!("bytes={range}"))]);
    }
    compare("SITE/random.bin", &[("Range", "bytes=5-9"), RAW]);
    for query in [
        "filename=%C3%A4+b.txt",
        "download=true&filename=a.pdf",
        "format=raw&filename=a.bin",
        "format=webp&width=300",
    ] {
        compare(&format!("SITE/zeros?{query}"), &[]);
    }
    for path in [
        "SITE",
        "SITE/random.bin",
        "SITE/zeros",
        "SITE/sharded",
        "SITE/sharded/17",
        "SITE/link",
        "DOC",
        "DOC/a/site/zeros",
    ] {
        for scope in ["block", "entity", "all"] {
            compare(&format!("{path}?format=car&dag-scope={scope}"), &[]);
        }
        compare(path, &[("Accept", "application/vnd.ipld.car; version=1; order=dfs; dups=y")]);
    }
    for bytes in ["0:*", "0:0", "1500:4000", "-1500:*", "3000:-3000", "-99999:100", "9:1", "x"] {
        compare(&format!("SITE/random.bin?format=car&dag-scope=entity&entity-bytes={bytes}"), &[]);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));

    // Kubo is no oracle here: it breaks off the first response.
    let stale_range = [("Range", "bytes=5-9"), ("If-Range", "\"other\"")];
    let whole = node.get(&format!("/ipfs/{site}/zeros"), &stale_range).unwrap();
    assert_eq!((whole.status, whole.body.len()), (200, 20_000));

    assert_eq!(node.get("/ipfs/bafkqaaa/below", &[]).unwrap().status, 404);

    let page = node.get(&format!("/ipfs/{site}/%C4%85%20%C4%99/"), &[]).unwrap();
    let text = String::from_utf8_lossy(&page.body);
    assert!(
        text.contains(">&lt;img src=x onerror=alert(1)&gt;\"&amp;.txt</a>") && !text.contains("<img"),
        "{text}"
    );
    let again = node
        .get(&format!("/ipfs/{site}/%C4%85%20%C4%99/"), &[("If-None-Match", header(&page, "etag").unwrap())]);
    assert_eq!(again.unwrap().status, 304);
    let sharded = String::from_utf8(node.get(&format!("/ipfs/{site}/sharded/"), &[]).unwrap().body).unwrap();
    assert!(
        (0..60).all(|number| sharded.contains(&format!("/sharded/{number}\">{number}</a>"))),
        "{sharded}"
    );

    let mut stream = TcpStream::connect(("127.0.0.1", node.ipfs.gateway)).unwrap();
    write!(stream, "HEAD /ipfs/{site}/zeros HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    let mut head = String::new();
    stream.read_to_string(&mut head).unwrap();
    assert!(head.contains("Content-Length: 20000\r\n") && head.ends_with("\r\n\r\n"), "{head}");
}

#[test]
fn a_file_without_a_name_has_the_type_that_kubo_gives_it() {
    let node = TestPeer::start(Holder::Node, &[]).unwrap();
    let kubo = node.add_peer(Holder::Kubo, &[]).unwrap();
    let texts: [&[u8]; 26] = [
        b"",
        b"BMW makes cars, and no images\n",
        b"Gr\xfc\xdfe\n",
        b"\xff\xfeh\0i\0",
        b"\x1b[1mbold\x1b[0m\n",
        b"\xef\xbb\xbf<!DOCTYPE html><p>",
        b"\n <div class=a>",
        b"<bold>",
        b"<!-- by hand --><svg xmlns='http://www.w3.org/2000/svg'/>",
        b"<?xml version='1.0'?><svg/>",
        b"<?xml version='1.0'?><rss/>",
        b"<?xml version='1.0'?><a/>",
        b" [1, {\"type\": \"Point\"}]\n",
        b"{\"a\": [",
        b"{\"a\": 1}\n{\"a\": 2}\n",
        b"{\"a\": {}, \"type\": \"Feature\", \"bbox\": [1]}",
        b"{\"bbox\": [1], \"type\": \"Feature\"}",
        b"{\"asset\": {\"generator\": \"x\", \"version\": \"2.0\"}}",
        b"a,b\n\"1,5\",2\n",
        b"a\tb\n1\t2\n",
        b"Well, yes.\nNo.\n",
        b"WEBVTT\n\n",
        b"1\r\n00:00:01,000 --> 00:00:02,000\r\nhello\r\n",
        b"#EXTM3U\n",
        b"#!/usr/bin/env python3\n",
        b"%PDF-1.7\n",
    ];
    let ogg = |codec: &[u8]| [&b"OggS"[..], &[0; 24], codec].concat();
    let signatures: [&[u8]; 21] = [
        b"\0\0\0\x18ftypisom",
        b"\0\0\0\x18ftypiso9",
        b"\0\0\0\x18ftypM4A ",
        b"\0\0\0\x18ftypheic",
        b"\0\0\0\x18ftypavif",
        b"\0\0\0\x14ftypqt  ",
        b"\x1a\x45\xdf\xa3\x9f\x42\x82\x84webm",
        b"\x1a\x45\xdf\xa3\xa3\x42\x82\x88matroska",
        &ogg(b"OpusHead"),
        &ogg(b"\x80theora"),
        b"RIFF\0\0\0\0WAVE",
        b"RIFF\0\0\0\0WEBP",
        b"fLaC\0\0\0\x22",
        b"\xff\xf3\x40",
        b"\xff\xd8\xff\xe0",
        b"\x89PNG\r\n\x1a\n",
        b"\0\0\x01\0\x01",
        b"wOF2",
        b"glTF\x02",
        b"PK\x03\x04",
        b"\x07\x07",
    ];
    let long_json = format!("[{}0]", "-1.5e3, \"text\", ".repeat(500)).into_bytes();
    let binaries = signatures.iter().map(|start| [*start, &[0; 5000]].concat());
    let files: Vec<_> = texts.iter().map(|text| text.to_vec()).chain(binaries).chain([long_json]).collect();
    fs::create_dir(kubo.path("files")).unwrap();
    files
        .iter()
        .enumerate()
        .for_each(|(number, file)| fs::write(kubo.path(&format!("files/{number}")), file).unwrap());
    let root = kubo.add(&kubo.path("files"), &["--chunker", "size-1000"]).unwrap();
    node.until_pinned(&root).unwrap();
    for (number, file) in files.iter().enumerate() {
        let path = format!("/ipfs/{root}/{number}");
        let kind = |response: &Response| {
            header(response, "content-type").unwrap().split(';').next().unwrap().to_owned()
        };
        let theirs = kind(&kubo.get(&path, &[]).unwrap());
        // Safari begins a video with the first of these ranges.
        for (range, bytes) in [("", 0..file.len()), ("bytes=0-1", 0..2), ("bytes=2-3", 2..4)] {
            let ours = node.get(&path, &[("Range", range)]).unwrap();
            assert_eq!(kind(&ours), theirs, "{range} of {:.40}", file.escape_ascii().to_string());
            assert!(ours.body == file.get(bytes).unwrap_or_default(), "{range} of {number}");
        }
    }
}
