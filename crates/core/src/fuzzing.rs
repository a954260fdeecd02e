//! Fuzz targets for the parsers of data from other peers. Any panic is a bug.

use crate::{
    Pin, PinKey,
    naming::Name,
    tables::{
        Change, Row,
        comparing::{Answer, Question},
    },
};

/// A fuzz target's name and entry point.
pub type Target = (&'static str, fn(&[u8]));

/// All fuzz targets in this crate.
pub const TARGETS: [Target; 2] = [("pin", pin), ("tables", tables)];

/// Fuzzes the decoders for the messages about tables, which any peer may send.
pub fn tables(bytes: &[u8]) {
    if let Some(question) = Question::decode(bytes) {
        assert!(question.rows.includes(&question.rows.vouchers(|_| true, |_| true)));
        assert_eq!(Question::decode(&question.encode()), Some(question));
    }
    if let Some(answer) = Answer::decode(bytes) {
        assert_eq!(Answer::decode(&answer.encode()), Some(answer));
    }
    if let Some(name) = Name::decode(bytes) {
        assert_eq!(Name::decode(&name.encode()), Some(name));
    }
    if let Some(change) = Change::decode(bytes) {
        assert_eq!(Change::decode(&change.encode()), Some(change));
    }
}

/// Fuzzes the decoder for pins that arrive in other peers' CRDT deltas (internals/wire-protocol.md#pins-as-values).
pub fn pin(bytes: &[u8]) {
    let Ok(key) = PinKey::from_datastore_key("/AFKQAAA") else { return };
    let _ = Pin::decode_lossy(&key, bytes);
    if let Ok(pin) = Pin::decode(&key, bytes) {
        // `written` may differ from the input, since unknown fields are dropped. A second round trip must reproduce
        // `written` exactly.
        let written = pin.encode();
        let again = Pin::decode(&key, &written).map(|pin| pin.encode());
        assert_eq!(again.ok().as_ref(), Some(&written), "encoding and decoding changed the pin");
    }
}
