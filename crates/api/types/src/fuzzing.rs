//! Entry points for the fuzzer: functions that read JSON from other programs. A panic in them means a bug.
#![allow(clippy::expect_used, reason = "a panic is how a fuzz target reports a bug")]

use crate::{BulkChange, Event, GlobalPinInfo, Id, Pin, json};
use cluster_core::Pin as CorePin;
use serde::{Serialize, de::DeserializeOwned};

/// A fuzz target: its name and the function that reads the bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All fuzz targets.
pub const TARGETS: [Target; 2] = [("import", import), ("lines", lines)];

/// Reads a line of an export. If it is a valid pin, exporting and reading it again must not change it.
pub fn import(bytes: &[u8]) {
    let Ok(wire) = json::from_slice::<Pin>(bytes) else { return };
    let Ok(pin) = CorePin::try_from(wire) else { return };
    let mut line = Vec::new();
    json::to_line(&Pin::from(&pin), &mut line).expect("a pin can be written");
    let again = json::from_slice::<Pin>(&line).map(CorePin::try_from);
    assert!(
        matches!(&again, Ok(Ok(read)) if *read == pin),
        "the pin changes when it is exported and read again: {pin:?}"
    );
}

/// Parses `bytes` as each of the object types that a client reads from streamed responses.
pub fn lines(bytes: &[u8]) {
    settles::<GlobalPinInfo>(bytes);
    settles::<Id>(bytes);
    settles::<Event>(bytes);
    let _ = BulkChange::parse(bytes);
}

/// Checks that a JSON round trip is idempotent: the first may normalize the value, but a second must not change it.
fn settles<T: Serialize + DeserializeOwned>(bytes: &[u8]) {
    let Ok(first) = json::from_slice::<T>(bytes) else { return };
    let again = |value: &T| {
        let mut line = Vec::new();
        json::to_line(value, &mut line).expect("it can be written");
        let read = json::from_slice::<T>(&line).expect("what was written can be read");
        (line, read)
    };
    let (_, second) = again(&first);
    let (written, third) = again(&second);
    assert_eq!(written, again(&third).0);
}
