//! Writes msgpack as Go peers do (internals/wire-protocol.md#msgpack).
//!
//! rmp-serde cannot write these forms: it gives bytes the type `bin`, texts of 32 to 255 bytes `str8`, and positive
//! numbers an unsigned type. The recorded calls and metrics of Go peers would no longer match byte for byte.

use cid::CidGeneric;
use cluster_core::{Multiaddr, PeerId, UnixMillis};
use rmp::{Marker, encode};
use std::collections::BTreeMap;

/// Writes msgpack in the old format that Go peers write. Writing to a `Vec` cannot fail, so rmp's results are ignored.
#[derive(Debug, Default)]
pub(super) struct Encoder {
    out: Vec<u8>,
}

impl Encoder {
    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.out
    }

    /// Returns the bytes written so far.
    pub(super) fn bytes(&self) -> &[u8] {
        &self.out
    }

    /// Removes the written bytes, but keeps the memory for the next ones.
    pub(super) fn clear(&mut self) {
        self.out.clear();
    }

    /// Appends values that are already encoded.
    pub(super) fn encoded(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    pub(super) fn nil(&mut self) {
        _ = encode::write_nil(&mut self.out);
    }

    pub(super) fn flag(&mut self, value: bool) {
        _ = encode::write_bool(&mut self.out, value);
    }

    pub(super) fn int(&mut self, value: i64) {
        _ = match value {
            ..0x80 => encode::write_sint(&mut self.out, value).map(drop),
            0x80..0x8000 => encode::write_i16(&mut self.out, value as i16),
            0x8000..0x8000_0000 => encode::write_i32(&mut self.out, value as i32),
            _ => encode::write_i64(&mut self.out, value),
        };
    }

    pub(super) fn uint(&mut self, value: u64) {
        _ = encode::write_uint(&mut self.out, value);
    }

    /// Writes text or bytes.
    pub(super) fn raw(&mut self, bytes: &[u8]) {
        match bytes.len() {
            length @ 32..=255 => self.out.extend([Marker::Str16.to_u8(), 0, length as u8]),
            length => _ = encode::write_str_len(&mut self.out, length as u32),
        }
        self.out.extend_from_slice(bytes);
    }

    /// Writes the header of an array. The caller must write the elements after it.
    pub(super) fn array(&mut self, length: usize) {
        _ = encode::write_array_len(&mut self.out, length as u32);
    }

    /// Writes the header of a map. The caller must write the keys and values after it.
    pub(super) fn map(&mut self, length: usize) {
        _ = encode::write_map_len(&mut self.out, length as u32);
    }

    /// Writes a struct: a map of the fields that `write` adds.
    pub(super) fn structure(&mut self, write: impl FnOnce(&mut Fields<'_>)) {
        let at = self.out.len();
        self.map(0);
        let mut fields = Fields { to: self, count: 0 };
        write(&mut fields);
        let count = fields.count;
        if count <= 15 {
            self.out[at] = Marker::FixMap(count).to_u8();
        } else {
            self.out.splice(at..=at, [Marker::Map16.to_u8(), 0, count]);
        }
    }

    pub(super) fn peers(&mut self, peers: &[PeerId]) {
        self.array(peers.len());
        for peer in peers {
            self.raw(&peer.to_bytes());
        }
    }

    /// Writes a time: the bytes of msgpack's timestamp, but as a string, because the old format has no extensions.
    pub(super) fn time(&mut self, at: UnixMillis) {
        let seconds = at.0 / 1000;
        let nanos = (at.0 % 1000) * 1_000_000;
        match u32::try_from(seconds) {
            Ok(seconds) if nanos == 0 => self.raw(&seconds.to_be_bytes()),
            _ if seconds < 1 << 34 => self.raw(&((nanos << 34) | seconds).to_be_bytes()),
            _ => {
                let mut payload = [0; 12];
                payload[..4].copy_from_slice(&u32::try_from(nanos).unwrap_or_default().to_be_bytes());
                payload[4..].copy_from_slice(&seconds.to_be_bytes());
                self.raw(&payload);
            }
        }
    }
}

/// Adds the fields of a struct. Zero and empty fields are left out, as in Go.
#[derive(Debug)]
pub(super) struct Fields<'a> {
    to: &'a mut Encoder,
    count: u8,
}

impl Fields<'_> {
    /// Adds the key of a field. The caller must write exactly one value after it, which may be zero or empty.
    pub(super) fn value(&mut self, key: &str) -> &mut Encoder {
        self.count += 1;
        self.to.raw(key.as_bytes());
        self.to
    }

    pub(super) fn text(&mut self, key: &str, text: &str) {
        if !text.is_empty() {
            self.value(key).raw(text.as_bytes());
        }
    }

    pub(super) fn int(&mut self, key: &str, number: i64) {
        if number != 0 {
            self.value(key).int(number);
        }
    }

    pub(super) fn uint(&mut self, key: &str, number: u64) {
        if number != 0 {
            self.value(key).uint(number);
        }
    }

    pub(super) fn flag(&mut self, key: &str, value: bool) {
        if value {
            self.value(key).flag(true);
        }
    }

    pub(super) fn cid<const S: usize>(&mut self, key: &str, cid: Option<&CidGeneric<S>>) {
        if let Some(cid) = cid {
            self.value(key).raw(&cid.to_bytes());
        }
    }

    pub(super) fn peer(&mut self, key: &str, peer: Option<&PeerId>) {
        if let Some(peer) = peer {
            self.value(key).raw(&peer.to_bytes());
        }
    }

    pub(super) fn peers(&mut self, key: &str, peers: &[PeerId]) {
        if !peers.is_empty() {
            self.value(key).peers(peers);
        }
    }

    pub(super) fn addresses(&mut self, key: &str, addresses: &[Multiaddr]) {
        if !addresses.is_empty() {
            let to = self.value(key);
            to.array(addresses.len());
            for address in addresses {
                to.raw(address.as_ref());
            }
        }
    }

    pub(super) fn time(&mut self, key: &str, at: UnixMillis) {
        if at.0 != 0 {
            self.value(key).time(at);
        }
    }

    pub(super) fn texts(&mut self, key: &str, texts: &BTreeMap<String, String>) {
        if !texts.is_empty() {
            let to = self.value(key);
            to.map(texts.len());
            for (name, text) in texts {
                to.raw(name.as_bytes());
                to.raw(text.as_bytes());
            }
        }
    }
}

#[cfg(test)]
mod tests;
