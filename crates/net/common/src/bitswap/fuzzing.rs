//! The fuzz target for Bitswap.

use super::{
    dialect::Dialect,
    frame::FrameReader,
    message::{MAX_MESSAGE, Message, any_cid},
};
use crate::fuzzing::stream::run;
use futures_util::{future::ready, io::Cursor};

/// Parses `bytes` both as a single message and as a stream of length-prefixed messages.
pub fn messages(bytes: &[u8]) {
    one(bytes);
    let mut reader = FrameReader::new(Cursor::new(bytes));
    run(async {
        while let Ok(Some((frame, ()))) = reader.next(|_| ready(())).await {
            one(&frame);
        }
    });
}

fn one(bytes: &[u8]) {
    let Ok(mut message) = Message::decode(bytes) else { return };
    let blocks = Message::decode_with(bytes, any_cid).map(|message| message.blocks).unwrap_or_default();
    assert!(blocks.iter().all(|(cid, data)| cluster_unixfs::cid_format::matches(cid, data) == Some(true)));
    message.foreign = 0;
    message.skipped = 0;
    let frame = message.clone().encode(Dialect::Current);
    // Skip the varint length prefix.
    let start = frame.iter().take_while(|byte| **byte >= 0x80).count() + 1;
    let body = frame.get(start..).unwrap_or_default();
    // Re-encoding adds a CID prefix to bitswap 1.0 blocks, which can push the message over the size limit.
    if body.len() <= MAX_MESSAGE {
        assert_eq!(Message::decode(body).as_ref(), Ok(&message));
    }
    for dialect in [Dialect::Oldest, Dialect::Current] {
        assert!(!message.clone().encode(dialect).is_empty());
    }
}
