//! Fuzz targets for the sources of peer addresses: identify, mDNS and the peerstore file.

use super::{
    address_book::{AddressBook, MAX_ADDRESSES},
    mdns::message as multicast,
    peerstore,
    routing::{self, without_peer},
};
use cluster_core::{Multiaddr, PeerId};
use prost::encoding::decode_varint;

/// Runs the addresses in an identify message through the host's filtering and address book. The message is parsed with
/// `listed_addresses` instead of libp2p's parser.
pub(crate) fn identify(bytes: &[u8]) {
    let Some(listed) = listed_addresses(bytes) else { return };
    let peer = peer(1);
    for on_this_machine in [false, true] {
        let mut addresses = routing::usable(&listed, on_this_machine);
        addresses.truncate(MAX_ADDRESSES);
        let mut book = AddressBook::default();
        book.set_advertised(peer, &addresses);
        let _ = book.identified(&peer, on_this_machine);
        let known = book.addresses_of(&peer);
        assert!(known.len() <= MAX_ADDRESSES, "{known:?}");
        for address in &addresses {
            let _ = (routing::is_public(address), routing::is_relayed(address), without_peer(address));
        }
        let _ = book.dial_addresses(&peer);
        check_round_trip(&book);
    }
}

/// Reads an mDNS packet, and stores the addresses of the peers that it names.
pub(crate) fn mdns(bytes: &[u8]) {
    let content = multicast::read(bytes);
    for (peer, addresses) in content.peers {
        let mut book = AddressBook::default();
        book.set_advertised(peer, &addresses);
        check_round_trip(&book);
    }
}

/// Reads a peerstore file, which people may have edited.
pub(crate) fn peerstore(bytes: &[u8]) {
    let mut book = AddressBook::default();
    for (peer, address) in peerstore::parse(&String::from_utf8_lossy(bytes)) {
        book.add_addresses(peer, &[address], 0, false);
    }
    check_round_trip(&book);
}

/// Formats `book` as a peerstore file, and checks that every line parses back.
fn check_round_trip(book: &AddressBook) {
    let text = peerstore::format(book, &peer(2), &[]);
    let mut again = AddressBook::default();
    let read = peerstore::parse(&text);
    assert_eq!(read.len(), text.lines().count(), "{text}");
    for (peer, address) in read {
        again.add_addresses(peer, &[address], 0, false);
    }
}

fn peer(number: u8) -> PeerId {
    let hash = multihash::Multihash::wrap(0x12, &[number; 32]).unwrap_or_default();
    PeerId::from_multihash(hash).unwrap_or_else(|_| PeerId::random())
}

/// Extracts the addresses (field 2) from an identify message, which begins with its length.
fn listed_addresses(mut bytes: &[u8]) -> Option<Vec<Multiaddr>> {
    decode_varint(&mut bytes).ok()?;
    let mut addresses = Vec::new();
    while !bytes.is_empty() {
        let key = decode_varint(&mut bytes).ok()?;
        if key & 7 != 2 {
            return None;
        }
        let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
        let (value, rest) = bytes.split_at_checked(length)?;
        bytes = rest;
        if key >> 3 == 2 {
            addresses.extend(Multiaddr::try_from(value.to_vec()).ok());
        }
    }
    Some(addresses)
}

/// Reads the bytes as each message of circuit relay v2.
pub(crate) fn relay(bytes: &[u8]) {
    use super::relay::message::{Hop, Stop, read};
    cluster_net_common::fuzzing::stream::run(async {
        if let Ok(hop) = read::<Hop>(&mut { bytes }).await {
            _ = (hop.peer.map(|peer| peer.id()), hop.reservation.map(|granted| granted.addresses()));
        }
        _ = read::<Stop>(&mut { bytes }).await.map(|stop| stop.peer.map(|peer| peer.id()));
    });
}
