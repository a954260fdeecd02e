//! The fuzz target for Raft's stream protocol.

use super::{
    client_stream,
    drops::RaftDrops,
    frame::{FrameReader, write_frame},
    lane::Lane,
    server_stream,
};
use cluster_core::{
    PeerId,
    ports::{
        BoxFuture, RaftAnswers,
        raft::{MAX_RAFT_MESSAGE, RaftLane, RaftRefusal},
    },
};
use cluster_net_common::fuzzing::stream::{FuzzedStream, run};
use futures_util::{FutureExt, io::Cursor};

/// Number of requests that the client has sent before the fuzzer's bytes arrive as answers.
const SENT_REQUESTS: usize = 8;

/// Feeds the bytes to the frame decoder, to the server as requests, and to the client as responses.
pub(crate) fn frames(bytes: &[u8]) {
    let whole = read(bytes);
    run(requests(bytes, whole));
    run(answers(bytes));
}

/// Parses frames and checks that they re-encode to the same bytes. Returns the frame count.
fn read(bytes: &[u8]) -> usize {
    let mut reader = FrameReader::new(Cursor::new(bytes));
    let mut again = Vec::new();
    let mut count = 0;
    let reading = async {
        while let Ok(Some(header)) = reader.header().await {
            assert!(header.length <= MAX_RAFT_MESSAGE);
            let Ok(body) = reader.body(header.length).await else { break };
            write_frame(&mut again, header.number, header.kind, &body);
            count += 1;
        }
    };
    assert!(reading.now_or_never().is_some());
    assert!(bytes.starts_with(&again));
    count
}

async fn requests(bytes: &[u8], frames: usize) {
    let stream = FuzzedStream::new(bytes);
    let drops = RaftDrops::default();
    let written = stream.written.clone();
    let _ = server_stream::serve(&Echo, PeerId::random(), RaftLane::Log, Box::pin(stream), &drops).await;
    let written = written.lock();
    assert!(read(&written) <= frames);
}

async fn answers(bytes: &[u8]) {
    let lane = Lane::new(RaftLane::Log);
    let now = tokio::time::Instant::now();
    let queued: Vec<_> = (0..SENT_REQUESTS).filter_map(|_| lane.push(vec![7], now).ok()).collect();
    lane.fill(&mut Vec::new());
    let _ = client_stream::read_answers(&lane, Cursor::new(bytes)).await;
    lane.ended("the end".to_owned(), now);
    for mut request in queued {
        assert!(request.answer.try_recv().is_ok());
    }
}

/// Answers each request with its own bytes.
struct Echo;

impl RaftAnswers for Echo {
    fn admit(&self, _: &PeerId) -> Result<(), RaftRefusal> {
        Ok(())
    }

    fn answer(&self, _: PeerId, request: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(std::future::ready(request))
    }
}

#[cfg(test)]
mod seeds {
    use super::*;
    use crate::raft::frame::Kind;
    use std::path::PathBuf;

    /// Returns the fuzzer's seed corpus as `(name, bytes)` pairs.
    fn all() -> Vec<(&'static str, Vec<u8>)> {
        let frames = |frames: &[(u64, Kind, &[u8])]| {
            let mut bytes = Vec::new();
            for (number, kind, body) in frames {
                write_frame(&mut bytes, *number, *kind, body);
            }
            bytes
        };
        vec![
            ("request", frames(&[(1, Kind::Request, b"ask")])),
            ("requests", frames(&[(1, Kind::Request, b""), (2, Kind::Request, &[7; 100])])),
            ("answers", frames(&[(2, Kind::Answer, b"two"), (1, Kind::Answer, b"")])),
            ("refusal", frames(&[(3, Kind::NotMember, b""), (4, Kind::Answer, b"four")])),
            ("twice", frames(&[(1, Kind::Request, b"a"), (1, Kind::Request, b"b")])),
            ("too-long", [&[0xff; 4][..], &[0; 9]].concat()),
        ]
    }

    fn file(name: &str) -> PathBuf {
        [env!("CARGO_MANIFEST_DIR"), "../../../tests/fuzz/corpus/raft_frames", name].iter().collect()
    }

    /// Peers of different versions must understand each other, so these bytes must not change. Another format needs
    /// another protocol name.
    #[test]
    fn the_format_of_frames_has_not_changed() {
        for (name, bytes) in all() {
            assert_eq!(std::fs::read(file(name)).unwrap(), bytes, "{name}");
        }
    }

    #[test]
    fn damaged_frames_are_refused_or_are_valid_frames() {
        let corpus: Vec<Vec<u8>> = all().into_iter().map(|(_, bytes)| bytes).collect();
        (0..2000).for_each(|seed| frames(&crate::rpc::mutation::mutated(&corpus, seed)));
    }

    #[test]
    #[ignore = "helper: writes the seeds into the corpus"]
    fn write_the_seeds() {
        for (name, bytes) in all() {
            let file = file(name);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, bytes).unwrap();
        }
    }
}
