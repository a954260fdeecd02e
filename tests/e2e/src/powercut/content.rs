//! The content that clients add to a peer with an embedded node, and the check that it is all there.

use anyhow::{Result, ensure};
use cluster_testkit::{
    content::{FileBlocks, random_bytes},
    dice::Dice,
    http::Connection,
};

const CHUNK: usize = 2048;

/// How many different chunks the files share. With so few, adds often need a block that has just become garbage.
const SHARED_CHUNKS: u64 = 200;

/// Makes a new file, and returns its CID and its bytes.
pub(super) fn new_file(dice: &mut Dice) -> Result<(String, Vec<u8>)> {
    let mut bytes = random_bytes(dice.next_u64(), CHUNK);
    for _ in 0..dice.below(8) {
        bytes.extend(random_bytes(dice.below(SHARED_CHUNKS), CHUNK));
    }
    Ok((FileBlocks::of(&bytes, CHUNK)?.root.to_string(), bytes))
}

/// Sends a request to add `bytes`. The status of the response comes only when all is done, and the peer then closes the
/// connection.
pub(super) fn send_add(connection: &mut Connection, options: &str, bytes: &[u8]) -> Result<()> {
    send_file(connection, &format!("/add?stream-channels=false&chunker=size-{CHUNK}&{options}"), bytes)
}

/// Stores a file without a pin, one block after the other.
pub(super) fn put_blocks(proxy: u16, bytes: &[u8]) -> Result<()> {
    for block in FileBlocks::of(bytes, CHUNK)?.blocks {
        let mut connection = Connection::open(proxy)?;
        send_file(&mut connection, "/api/v0/block/put", &block.data)?;
        read_success(&mut connection)?;
    }
    Ok(())
}

pub(super) fn read_success(connection: &mut Connection) -> Result<()> {
    let status = connection.read_status()?;
    let response = connection.read_rest(status)?;
    ensure!(status == 200, "storing without a pin: {status} {}", String::from_utf8_lossy(&response.body));
    Ok(())
}

fn send_file(connection: &mut Connection, path: &str, bytes: &[u8]) -> Result<()> {
    let part = "--border\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\
                Content-Type: application/octet-stream\r\n\r\n";
    let form = [part.as_bytes(), bytes, b"\r\n--border--\r\n"].concat();
    connection.send_as(
        "POST",
        path,
        &[("Content-Type", "multipart/form-data; boundary=border".to_owned())],
        &form,
    )
}

pub(super) fn collect_garbage(connection: &mut Connection) -> Result<()> {
    let response = connection.request("POST", "/ipfs/gc?local=true")?;
    let said = String::from_utf8_lossy(&response.body);
    ensure!(
        response.status == 200 && !said.contains("embedded IPFS node"),
        "collecting garbage: {} {said}",
        response.status
    );
    Ok(())
}

/// Collects garbage, and then checks that the gateway has the right bytes for each of `cids`.
pub(super) fn check<'a>(rest: u16, gateway: u16, cids: impl Iterator<Item = &'a String>) -> Result<()> {
    collect_garbage(&mut Connection::open(rest)?)?;
    let mut gateway = Connection::open(gateway)?;
    for cid in cids {
        let file = gateway.request("GET", &format!("/ipfs/{cid}"))?;
        ensure!(
            FileBlocks::of(&file.body, CHUNK)?.root.to_string() == *cid,
            "{cid} is pinned, but reads as status {}",
            file.status
        );
    }
    Ok(())
}
