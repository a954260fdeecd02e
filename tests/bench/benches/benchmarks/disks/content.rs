//! Files that follow from a seed. They are streamed and compared in large pieces, which is cheap in a debug build too.

use anyhow::{Context, Result, ensure};
use cluster_client::api_types::AddedOutput;
use cluster_testkit::{content::random_bytes, dice::Dice, http::Connection, peer::TestPeer};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    sync::LazyLock,
};

pub(crate) const MIB: usize = 1 << 20;
const CHUNK: usize = 256 << 10;
const BOUNDARY: &str = "9f86d081884c7d659a2f";

#[derive(Clone, Copy)]
pub(crate) struct Content {
    pub(crate) seed: u64,
    pub(crate) size: usize,
}

/// A file that the cluster has acknowledged.
pub(crate) struct Upload {
    pub(crate) cid: String,
    pub(crate) content: Content,
}

impl Content {
    /// Most files are small, and most bytes are in large ones. The mean is half a mebibyte.
    pub(crate) fn mixed(dice: &mut Dice) -> Self {
        let limit = match dice.below(100) {
            0..80 => 64 << 10,
            80..98 => 2 * MIB,
            _ => 32 * MIB,
        };
        Self { seed: dice.next_u64(), size: 16 + dice.index(limit) }
    }

    /// Each begins with the seed and its offset, so that no two are the same block.
    pub(crate) fn chunks(self) -> impl Iterator<Item = Vec<u8>> {
        static FILLER: LazyLock<Vec<u8>> = LazyLock::new(|| random_bytes(0, CHUNK));
        (0..self.size).step_by(CHUNK).map(move |offset| {
            let length = CHUNK.min(self.size - offset);
            let mut chunk = [&self.seed.to_le_bytes(), &offset.to_le_bytes(), &FILLER[..length]].concat();
            chunk.truncate(length);
            chunk
        })
    }

    pub(crate) fn upload(self, peer: &TestPeer, token: Option<&str>) -> Result<Upload> {
        let mut form = format!(
            "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"file\"\r\n\r\n"
        )
        .into_bytes();
        self.chunks().for_each(|chunk| form.extend_from_slice(&chunk));
        write!(form, "\r\n--{BOUNDARY}--\r\n")?;
        let answer = request(peer, token, "POST", "/add?stream-channels=false&cid-version=1", &form)?;
        let added =
            serde_json::from_slice::<Vec<AddedOutput>>(&answer)?.pop().context("nothing was added")?;
        Ok(Upload { cid: added.cid.to_string(), content: self })
    }

    /// Reads `path` through the gateway, and fails unless it is this content.
    pub(crate) fn compare(self, peer: &TestPeer, path: &str) -> Result<()> {
        let mut stream = TcpStream::connect(("127.0.0.1", peer.ipfs.gateway))?;
        stream.set_read_timeout(Some(peer.limit))?;
        stream.write_all(
            format!("GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n").as_bytes(),
        )?;
        let mut stream = BufReader::new(stream);
        let mut head = String::new();
        let mut piece = vec![0; CHUNK];
        while stream.read_line(&mut head)? > "\r\n".len() {}
        ensure!(
            head.starts_with("HTTP/1.1 200"),
            "{path}: {head:.12}: {}",
            std::io::read_to_string(stream)?.trim()
        );
        for (number, chunk) in self.chunks().enumerate() {
            stream
                .read_exact(&mut piece[..chunk.len()])
                .with_context(|| format!("{path}: chunk {number}"))?;
            ensure!(piece.starts_with(&chunk), "{path}: chunk {number} differs");
        }
        ensure!(stream.read(&mut piece)? == 0, "{path} is too long");
        Ok(())
    }
}

impl Upload {
    pub(crate) fn read_back(&self, peer: &TestPeer) -> Result<()> {
        self.content.compare(peer, &format!("/ipfs/{}", self.cid))
    }

    pub(crate) fn unpin(&self, peer: &TestPeer, token: Option<&str>) -> Result<()> {
        request(peer, token, "DELETE", &format!("/pins/{}", self.cid), &[]).map(drop)
    }
}

fn request(peer: &TestPeer, token: Option<&str>, method: &str, path: &str, form: &[u8]) -> Result<Vec<u8>> {
    let mut headers = vec![("Content-Type", format!("multipart/form-data; boundary={BOUNDARY}"))];
    headers.extend(token.map(|token| ("Authorization", format!("Bearer {token}"))));
    let answer =
        Connection::open_to(peer.peer.socket()?)?.request_with_headers(method, path, &headers, form)?;
    ensure!(answer.status == 200, "{path}: {}", String::from_utf8_lossy(&answer.body).trim());
    Ok(answer.body)
}
