//! Writes long lists of statuses as lines of JSON.

use crate::{TextCache, Timestamp, json::to_compact};
use cluster_core::{
    UnixMillis,
    ports::cluster_api::{GlobalPinStatus, PinStatusOnPeer},
    with_cid_text,
};
use serde::Serialize;
use std::sync::Arc;

/// Writes the same bytes as [`GlobalPinInfo`](crate::GlobalPinInfo), but faster. Most of a line describes the peers and
/// their IPFS daemons, and is the same in every line. This text is made once and then copied.
#[derive(Debug, Default)]
pub struct StatusLines {
    texts: TextCache,
    /// One for each peer that the list has named so far, sorted by the text of the peer ID.
    peers: Vec<Described>,
}

/// The beginning of a peer's entry in `peer_map`, up to its status.
#[derive(Debug)]
struct Described {
    /// The status from which `text` was made.
    source: PinStatusOnPeer,
    text: Vec<u8>,
}

impl Described {
    fn new(status: &PinStatusOnPeer, texts: &mut TextCache) -> Self {
        let mut text = Vec::new();
        push(&mut text, "", &texts.peer(&status.peer));
        push(&mut text, r#":{"peername":"#, &&*status.peername);
        if let Some(id) = &status.ipfs_peer_id {
            push(&mut text, r#","ipfs_peer_id":"#, &texts.peer(id));
        }
        if !status.ipfs_peer_addresses.is_empty() {
            push(&mut text, r#","ipfs_peer_addresses":"#, &texts.addresses(&status.ipfs_peer_addresses));
        }
        Self { source: status.clone(), text }
    }

    fn fits(&self, status: &PinStatusOnPeer) -> bool {
        self.source.peer == status.peer
            && same(&self.source.peername, &status.peername)
            && self.source.ipfs_peer_id == status.ipfs_peer_id
            && same(&self.source.ipfs_peer_addresses, &status.ipfs_peer_addresses)
    }
}

/// `Arc` compares strings and slices by their contents, even if they are shared.
fn same<T: PartialEq + ?Sized>(a: &Arc<T>, b: &Arc<T>) -> bool {
    Arc::ptr_eq(a, b) || a == b
}

impl StatusLines {
    /// Appends the line of one pin. Its peers must be sorted by the text of their IDs.
    pub fn push(&mut self, status: &GlobalPinStatus, out: &mut Vec<u8>) {
        let pin = &status.pin;
        let options = &status.pin.options;
        with_cid_text(&pin.cid, |cid| push_plain(out, r#"{"cid":"#, cid.as_bytes()));
        push(out, r#","name":"#, &options.name);
        push(out, r#","allocations":"#, &self.texts.peers(&pin.allocations));
        push(out, r#","origins":"#, &self.texts.addresses(&options.origins));
        push_time(out, r#","created":"#, status.created);
        push(out, r#","metadata":"#, &Some(&options.metadata).filter(|metadata| !metadata.is_empty()));
        out.extend_from_slice(br#","peer_map":{"#);
        for (number, on_peer) in status.peers.iter().enumerate() {
            if number > 0 {
                out.push(b',');
            }
            out.extend_from_slice(self.description(on_peer, number));
            push_plain(out, r#","status":"#, on_peer.status.name().as_bytes());
            push_time(out, r#","timestamp":"#, on_peer.timestamp);
            push(out, r#","error":"#, &on_peer.error);
            push(out, r#","attempt_count":"#, &on_peer.attempt_count);
            push(out, r#","priority_pin":"#, &on_peer.priority_pin);
            if !on_peer.surplus.is_empty() {
                push(out, r#","surplus":"#, &on_peer.surplus);
            }
            out.push(b'}');
        }
        out.extend_from_slice(b"}}\n");
    }

    /// Returns the beginning of a peer's entry. `number` is the peer's place in its line: if the line names all peers,
    /// that is also its place in `peers`.
    fn description(&mut self, status: &PinStatusOnPeer, number: usize) -> &[u8] {
        let found = (number..self.peers.len()).find(|at| self.peers[*at].fits(status));
        let at = found.unwrap_or_else(|| {
            let new = Described::new(status, &mut self.texts);
            self.peers.retain(|known| known.source.peer != status.peer);
            let at = self.peers.partition_point(|known| known.text < new.text);
            self.peers.insert(at, new);
            at
        });
        &self.peers[at].text
    }
}

fn push(out: &mut Vec<u8>, before: &str, value: &impl Serialize) {
    out.extend_from_slice(before.as_bytes());
    // This cannot fail: all values here have a JSON form.
    let _ = to_compact(value, out);
}

/// Like [`push`], for a string in which no character needs an escape.
fn push_plain(out: &mut Vec<u8>, before: &str, text: &[u8]) {
    for part in [before.as_bytes(), b"\"", text, b"\""] {
        out.extend_from_slice(part);
    }
}

fn push_time(out: &mut Vec<u8>, before: &str, time: UnixMillis) {
    Timestamp::from(time).with_text(|text| push_plain(out, before, text));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{GlobalPinInfo, json::to_line};
    use cluster_core::{PeerId, Pin, TrackerStatus};

    #[test]
    fn lines_equal_those_of_the_struct_while_peers_come_go_and_change() {
        let mut ids = [(); 3].map(|()| PeerId::random());
        ids.sort_by_key(|id| id.to_base58());
        let cids = ["bafkqaaa", "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"];
        let mut lines = StatusLines::default();
        for number in 0..256_u32 {
            let bit = |place: usize| number >> place & 1 == 1;
            let text = |place| if bit(place) { "<\"é\n" } else { "" }.to_owned();
            let addresses = |place| Vec::from_iter(bit(place).then(|| "/dns/a&b/tcp/1".parse().unwrap()));
            let mut pin = Pin::new(cids[usize::from(bit(0))].parse().unwrap());
            pin.allocations.extend(bit(6).then_some(ids[0]));
            pin.options.metadata.extend(bit(7).then(|| (text(7), text(6))));
            pin.options.name = text(6);
            pin.options.origins = addresses(7);
            let peers = (0..3).filter(|place| bit(*place)).map(|place| PinStatusOnPeer {
                peer: ids[place],
                peername: text(3 + place).into(),
                ipfs_peer_id: bit(3 + (place + 1) % 3).then_some(ids[0]),
                ipfs_peer_addresses: addresses(3 + (place + 2) % 3).into(),
                status: if bit(6) { TrackerStatus::PinError } else { TrackerStatus::Pinned },
                timestamp: UnixMillis(u64::from(number) * 1_234_567),
                error: text(6),
                attempt_count: number,
                priority_pin: bit(7),
                surplus: text(5),
                size: 0,
                verified: None,
                activity: None,
            });
            let status =
                GlobalPinStatus { pin, created: UnixMillis(1000), peers: peers.collect(), shards: None };
            let mut written = Vec::new();
            let mut expected = Vec::new();
            lines.push(&status, &mut written);
            to_line(&GlobalPinInfo::from(&status), &mut expected).unwrap();
            assert_eq!(String::from_utf8(written), String::from_utf8(expected));
        }
        assert_eq!(lines.peers.len(), 3);
    }
}
