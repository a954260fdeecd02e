//! What the commands share about sharded roots (reference/shards.md).

use crate::{
    failure::Failure,
    session::Session,
    table::Row,
    text::{Text, amount},
};
use cluster_client::api_types::{
    PeerText, Shard, ShardSummary,
    core::byte_size::{BadSize, ByteSize},
};
use indicatif::BinaryBytes;
use std::io::{self, Write};

pub(crate) fn parse_size(text: &str) -> Result<u64, BadSize> {
    text.parse().map(ByteSize::bytes)
}

/// Refuses a Go peer, which would store the content whole, or in its unfinished form.
pub(crate) async fn require_support(session: &Session) -> Result<(), Failure> {
    match session.client.knows_shards().await? {
        true => Ok(()),
        false => Err(Failure::client("", cluster_transfer::UploadError::CannotShard)),
    }
}

/// Warns if shards save no space, which with the default factors they do not.
pub(crate) fn check_factor(session: &mut Session, replication_min: i32) {
    if replication_min < 0 {
        session.output.note(
            &"warning: with a replication factor of -1, every peer stores all shards. To spread them, give \
                              one such as --replication 2, also with `pin edit`",
        );
    }
}

/// Formats `24 shards, 150 MiB, 22 with their minimum of copies`.
pub(crate) fn summary(shards: &ShardSummary) -> String {
    let count = amount(shards.total, ("shard", "shards"));
    let bytes = BinaryBytes(shards.bytes);
    match shards {
        _ if shards.splitting => format!("being cut into shards: {count} so far, {bytes}"),
        _ if shards.complete < shards.total => {
            format!("{count}, {bytes}, {} with their minimum of copies", shards.complete)
        }
        _ => format!(
            "{count}, {bytes}, each with at least {}",
            amount(shards.fewest_copies, ("copy", "copies"))
        ),
    }
}

impl Text for Shard {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        let Self { cid, kind, size, holders, pinned, .. } = self;
        let peers = Vec::from_iter(holders.iter().map(PeerText::as_str)).join(" ");
        let size = BinaryBytes(*size);
        let copies = pinned.len();
        writeln!(out, "{cid} | {} | {size} | Copies: {copies} | Allocations: [{peers}]", kind.to_uppercase())
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::default()
                .identifier("CID", &self.cid)
                .whole("KIND", &self.kind)
                .size("SIZE", self.size)
                .whole("COPIES", format!("{}/{}", self.pinned.len(), self.holders.len()))
                .peers("HOLDERS", self.holders.iter().map(PeerText::as_str)),
        ]
    }
}
