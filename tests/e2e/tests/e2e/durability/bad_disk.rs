//! Peers on a full disk and with damaged files. No acknowledged pin may be lost, and the error must name the cause and
//! the remedy.
#![cfg(target_os = "linux")]

use cluster_client::{Cid, Client, api_types::PinOptions};
use cluster_testkit::{
    cids::ipfs_path,
    cluster::Cluster,
    files::files_below,
    peer::{TestPeer, client_of},
    service::Service,
    small_disk::SmallDisk,
};
use sha2::{Digest, Sha256};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const LIMIT: Duration = Duration::from_secs(60);

/// These tests are about the store, so there is no IPFS daemon.
fn start(base: Option<&Path>) -> TestPeer<()> {
    <Cluster>::new(&[]).unwrap().make_in(base, (), &[]).unwrap().started().unwrap()
}

fn cid(number: u64) -> Cid {
    let digest = Sha256::digest(number.to_be_bytes());
    Cid::try_from([&[1, 0x55, 0x12, 32], digest.as_slice()].concat()).unwrap()
}

/// Pins a CID with a long name, to fill the disk sooner. Returns the status code of a failure.
async fn pin(client: &Client, number: u64) -> Result<(), i32> {
    let name = format!("{number} ").repeat(300);
    let path = ipfs_path(&cid(number)).unwrap();
    let pinned = client.pin(&path, &PinOptions { name, ..PinOptions::default() }).await;
    pinned.map(|_| ()).map_err(|error| error.code())
}

async fn all_there(client: &Client, acknowledged: &[u64]) {
    for number in acknowledged {
        let pin = client.allocation(&cid(*number)).await;
        assert!(pin.is_ok(), "pin {number} was acknowledged but is lost: {pin:?}");
    }
}

/// Sends a request line and returns the whole answer as text.
fn raw(peer: &Service, request: &str) -> String {
    let mut stream = TcpStream::connect(peer.socket().unwrap()).unwrap();
    write!(stream, "{request} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[tokio::test]
#[ignore = "needs root"]
async fn on_a_full_disk_writes_fail_and_reads_work_until_there_is_space() {
    let disk = SmallDisk::mount(160).unwrap();
    let TestPeer { peer, .. } = &mut start(Some(&disk.folder().join("peer")));
    let api = client_of(peer).unwrap();
    let mut acknowledged = Vec::new();
    for number in 0..20 {
        pin(&api, number).await.unwrap();
        acknowledged.push(number);
    }
    disk.fill(512 * 1024).unwrap();
    let mut number = 1000;
    let refusal = loop {
        match pin(&api, number).await {
            Ok(()) => acknowledged.push(number),
            Err(code) => break code,
        }
        number += 1;
        assert!(number < 200_000, "the disk never filled up");
    };
    // The first write to hit the full disk has an unknown outcome (500). Later writes are refused up front (429).
    assert!(refusal == 500 || refusal == 429, "{refusal}");
    assert_eq!(pin(&api, 1_000_000).await, Err(429));
    let answer = raw(peer, &format!("POST /pins/ipfs/{}", cid(1_000_001)));
    let head = answer.to_ascii_lowercase();
    assert!(head.starts_with("http/1.1 429") && head.contains("retry-after: "), "{answer}");
    assert!(
        answer.contains("disk") || answer.contains("space"),
        "the answer does not name the cause: {answer}"
    );
    all_there(&api, &acknowledged).await;

    disk.free().unwrap();
    let deadline = Instant::now() + LIMIT;
    while let Err(code) = pin(&api, 2_000_000).await {
        assert!(code == 429 && Instant::now() < deadline, "{code}\n{}", peer.log_text());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    acknowledged.push(2_000_000);
    all_there(&api, &acknowledged).await;
    peer.kill().unwrap();
    peer.start().unwrap();
    all_there(&client_of(peer).unwrap(), &acknowledged).await;
    peer.stop().unwrap();
    peer.run(&["state", "check"]).unwrap();
}

#[tokio::test]
async fn the_error_names_a_damaged_file_and_the_remedy() {
    let TestPeer { peer, .. } = &mut start(None);
    let api = client_of(peer).unwrap();
    for number in 0..200 {
        pin(&api, number).await.unwrap();
    }
    peer.stop().unwrap();
    let table = largest_table(&peer.base().join("store"));
    let whole = fs::read(&table).unwrap();
    let cut = &whole[..whole.len() / 2];
    fs::write(&table, cut).unwrap();

    let output = peer.command(&["daemon"]).unwrap();
    let error = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{error}");
    let last = error.trim_end().lines().last().unwrap_or_default();
    assert!(last.starts_with("error ") && last.contains("damaged"), "{error}");
    assert!(last.contains(table.to_str().unwrap()), "the error does not name {}: {error}", table.display());
    assert!(last.contains("restore a backup"), "the error does not name the remedy: {error}");
    assert_eq!(fs::read(&table).unwrap(), cut);

    // With one corrupt byte in the table file, the peer still serves intact pins. Damaged pins yield 500, not 404.
    let mut changed = whole.clone();
    changed[whole.len() / 2] ^= 0x55;
    fs::write(&table, &changed).unwrap();
    peer.start().unwrap();
    let api = client_of(peer).unwrap();
    for number in 0..200 {
        let code = api.allocation(&cid(number)).await.map_or_else(|error| error.code(), |_| 200);
        assert!(code == 200 || code == 500, "pin {number}: {code}");
    }
    peer.kill().unwrap();

    // After the undamaged file is restored, the peer works again.
    fs::write(&table, &whole).unwrap();
    peer.start().unwrap();
    all_there(&client_of(peer).unwrap(), &(0..200).collect::<Vec<_>>()).await;
}

fn largest_table(folder: &Path) -> PathBuf {
    let is_table = |path: &PathBuf| path.parent().is_some_and(|parent| parent.ends_with("tables"));
    let tables = files_below(folder).unwrap().into_iter().filter(is_table);
    tables.max_by_key(|path| path.metadata().unwrap().len()).unwrap()
}
