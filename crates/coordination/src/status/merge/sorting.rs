//! Sorts the statuses of a member by key, because Go peers send theirs in no order.

use crate::pinset_reader::external_sort::sorted;
use cluster_core::{
    Multiaddr, PeerId, Pin, PinKey, TrackerStatus, UnixMillis,
    pinset::{RowReader, RowWriter},
    ports::{
        BoxStream,
        cluster_api::{LocalPinStatus, PinStatusOnPeer},
        rpc::CallError,
    },
};
use futures_util::TryStreamExt;
use std::{io, path::PathBuf};

const VERSION: u8 = 1;

/// A stream of pin statuses from one cluster member, in pages.
pub(crate) type Statuses = BoxStream<'static, Result<Vec<LocalPinStatus>, CallError>>;

/// Reads all of `statuses`, and returns them in key order. Also returns the error that ended them, if any.
pub(super) async fn in_key_order(statuses: Statuses, scratch: PathBuf) -> (Statuses, Option<CallError>) {
    let rows = statuses.map_ok(|page| page.iter().map(|status| (status.pin.key(), encode(status))).collect());
    let (rows, failure) = sorted(rows, scratch, file_error).await;
    (Box::pin(rows.map_ok(|page| page.iter().filter_map(|(key, row)| decode(key, row)).collect())), failure)
}

fn file_error(error: io::Error) -> CallError {
    CallError::Failed { message: format!("cannot sort the statuses in temporary files: {error}") }
}

fn encode(status: &LocalPinStatus) -> Vec<u8> {
    let LocalPinStatus { pin, created, on_peer } = status;
    let addresses = &on_peer.ipfs_peer_addresses;
    let mut row = RowWriter::new(VERSION)
        .bytes(&pin.encode())
        .int(created.0)
        .bytes(&on_peer.peer.to_bytes())
        .bytes(on_peer.peername.as_bytes())
        .bytes(&on_peer.ipfs_peer_id.map(|id| id.to_bytes()).unwrap_or_default())
        .int(u64::from(on_peer.status.bit()))
        .int(on_peer.timestamp.0)
        .bytes(on_peer.error.as_bytes())
        .int(u64::from(on_peer.attempt_count))
        .byte(u8::from(on_peer.priority_pin))
        .bytes(on_peer.surplus.as_bytes())
        .int(addresses.len() as u64);
    for address in addresses.iter() {
        row = row.bytes(&address.to_vec());
    }
    row.finish()
}

fn decode(key: &PinKey, row: &[u8]) -> Option<LocalPinStatus> {
    let mut reader = RowReader::new(row, VERSION)?;
    let pin = Pin::decode_lossy(key, reader.bytes()?);
    let created = UnixMillis(reader.int()?);
    let peer = PeerId::from_bytes(reader.bytes()?).ok()?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let peername = text(reader.bytes()?);
    let ipfs_peer_id = PeerId::from_bytes(reader.bytes()?).ok();
    let bit = reader.int()?;
    let status = TrackerStatus::ALL.into_iter().find(|status| u64::from(status.bit()) == bit);
    let timestamp = UnixMillis(reader.int()?);
    let error = text(reader.bytes()?);
    let attempt_count = u32::try_from(reader.int()?).ok()?;
    let priority_pin = reader.byte()? != 0;
    let surplus = text(reader.bytes()?);
    let count = reader.int()?;
    let ipfs_peer_addresses =
        (0..count).map(|_| Multiaddr::try_from(reader.bytes()?.to_vec()).ok()).collect::<Option<_>>()?;
    let on_peer = PinStatusOnPeer {
        peer,
        peername: peername.into(),
        ipfs_peer_id,
        ipfs_peer_addresses,
        status: status.unwrap_or(TrackerStatus::Undefined),
        timestamp,
        error,
        attempt_count,
        priority_pin,
        surplus,
        // Only the answers of Go peers are sorted, and they say nothing of these.
        size: 0,
        verified: None,
        activity: None,
    };
    Some(LocalPinStatus { pin, created, on_peer })
}
