//! Parses the input of `state import` in constant memory. Accepts a stream of JSON objects (as written by `state
//! export`) or a JSON array (as written by `jq -s` and the REST API).

use crate::{StateError, StateImport};
use cluster_api_types::Pin as WirePin;
use cluster_config::Prepared;
use cluster_core::{
    Pin, PinDepth, PinKind, PinMode, pin::ReplicationError, pinset::plan::MAX_VALUE, text::TextReader,
};
use cluster_runtime::KeyedRow;
use serde::{
    Deserialize, Deserializer,
    de::{Error, SeqAccess, Visitor},
};
use std::{
    fmt,
    io::{BufRead, BufReader, Read},
};

/// Size of the read buffer, in bytes.
const BUFFER: usize = 64 * 1024;

/// Passes the key and the stored form of each pin to `take`, and returns the number of pins. Stops at the first invalid
/// pin, or the first error of `take`.
pub(crate) fn read(
    input: impl Read,
    prepared: &Prepared,
    options: &StateImport,
    take: impl FnMut(KeyedRow) -> Result<(), StateError>,
) -> Result<u64, StateError> {
    let mut input = BufReader::with_capacity(BUFFER, TextReader::new(input));
    let is_list = first_letter(&mut input) == Some(b'[');
    let mut objects = serde_json::Deserializer::from_reader(input);
    let mut reading = Reading { prepared, options, take, number: 0, placed_here: 0, failure: None };
    if !is_list {
        objects.into_iter().try_for_each(|object| reading.object(object))?;
    } else if let Err(error) = objects.deserialize_seq(&mut reading).and_then(|()| objects.end()) {
        reading.failure.take().map_or_else(|| reading.object(Err(error)), Err)?;
    }
    if reading.placed_here > 0 {
        tracing::warn!(
            target: "service", pins = reading.placed_here,
            "the input names no peers for some pins, so they are allocated to this peer alone. To let the cluster \
             choose the peers, give the file to `cluster-ctl pin add --from` once they all run"
        );
    }
    Ok(reading.number)
}

/// Peeks at the first non-whitespace byte of `input`. Ignores I/O errors, which the next read will report.
fn first_letter(input: &mut impl BufRead) -> Option<u8> {
    loop {
        let bytes = input.fill_buf().ok().filter(|bytes| !bytes.is_empty())?;
        if let Some(letter) = bytes.iter().find(|byte| !byte.is_ascii_whitespace()) {
            return Some(*letter);
        }
        let blank = bytes.len();
        input.consume(blank);
    }
}

/// A pin in the input. People and scripts leave out keys that an export always has.
#[derive(Deserialize)]
#[serde(expecting = "a pin")]
struct Written {
    #[serde(rename = "type")]
    kind: Option<String>,
    max_depth: Option<i32>,
    #[serde(flatten)]
    rest: WirePin,
}

impl Written {
    /// Returns the pin. Unless the input says otherwise, it is an ordinary pin of the whole content.
    fn complete(self) -> Result<WirePin, serde_json::Error> {
        let name = self.kind.as_deref().filter(|name| !name.is_empty()).unwrap_or(PinKind::Data.name());
        let kind = PinKind::from_name(name);
        if kind.name() != name {
            return Err(Error::custom(format!(
                "unknown type \"{name}\": an ordinary pin has the type \"pin\""
            )));
        }
        let is_whole = kind == PinKind::Data && self.rest.options.mode != PinMode::Direct;
        let depth = if is_whole { PinDepth::RECURSIVE } else { PinDepth::DIRECT };
        Ok(WirePin { kind, max_depth: self.max_depth.unwrap_or(depth.0), ..self.rest })
    }
}

struct Reading<'a, F> {
    prepared: &'a Prepared,
    options: &'a StateImport,
    take: F,
    /// Position in the input of the most recently read JSON object, starting at 1.
    number: u64,
    /// How many pins were allocated to this peer because the input names no other.
    placed_here: u64,
    /// Why a pin in a JSON array was not taken. The parser can only return errors of its own type.
    failure: Option<StateError>,
}

impl<F: FnMut(KeyedRow) -> Result<(), StateError>> Reading<'_, F> {
    fn object(&mut self, object: Result<Written, serde_json::Error>) -> Result<(), StateError> {
        self.number += 1;
        let number = self.number;
        let is_exported =
            object.as_ref().is_ok_and(|object| object.kind.is_some() && object.rest.allocations.is_some());
        let object =
            object.and_then(Written::complete).map_err(|source| StateError::Json { number, source })?;
        let mut pin = Pin::try_from(object).map_err(|source| StateError::Pin { number, source })?;
        adjust(&mut pin, self.options);
        if !is_exported && pin.kind == PinKind::Data && pin.allocations.is_empty() {
            self.place(&mut pin);
        }
        check(&pin).map_err(|source| StateError::Replication { number, source })?;
        let value = pin.encode();
        if value.len() > MAX_VALUE {
            return Err(StateError::TooLarge { number, size: value.len(), limit: MAX_VALUE });
        }
        (self.take)((pin.key(), value))
    }

    /// Sees to it that somebody holds a pin without allocations. No other peer is known while this one is stopped.
    fn place(&mut self, pin: &mut Pin) {
        let factors = &mut pin.options.replication;
        if (factors.min, factors.max) == (0, 0) {
            *factors = self.prepared.config.default_replication();
        }
        if !pin.is_everywhere() {
            pin.allocations.push(self.prepared.identity.id());
            self.placed_here += 1;
        }
    }
}

impl<'de, F: FnMut(KeyedRow) -> Result<(), StateError>> Visitor<'de> for &mut Reading<'_, F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of pins")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(object) = list.next_element()? {
            self.failure = self.object(Ok(object)).err();
            if self.failure.is_some() {
                return Err(A::Error::custom("nobody reads on"));
            }
        }
        Ok(())
    }
}

/// Overrides the pin's replication factors and allocations with any given on the command line.
fn adjust(pin: &mut Pin, options: &StateImport) {
    if options.replication_min > 0 {
        pin.options.replication.min = options.replication_min;
    }
    if options.replication_max > 0 {
        pin.options.replication.max = options.replication_max;
    }
    if !options.allocations.is_empty() {
        pin.allocations.clone_from(&options.allocations);
    }
    pin.options.user_allocations.clear();
}

/// Validates the replication factors. Both may be 0, which means that the input did not specify them.
fn check(pin: &Pin) -> Result<(), ReplicationError> {
    let factors = pin.options.replication;
    match (factors.min, factors.max) {
        (0, 0) => Ok(()),
        _ => factors.policy().map(|_| ()),
    }
}
