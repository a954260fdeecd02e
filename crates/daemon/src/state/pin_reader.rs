//! Parses the input of `state import` in constant memory. Accepts a stream of JSON objects (as written by `state
//! export`) or a JSON array (as written by `jq -s` and the REST API).

use super::{StateError, StateImport};
use cluster_api_types::Pin as WirePin;
use cluster_core::{Pin, pin::ReplicationError, pinset::plan::MAX_VALUE, text::TextReader};
use cluster_runtime::KeyedRow;
use serde::{
    Deserializer,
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
pub(super) fn read(
    input: impl Read,
    options: &StateImport,
    take: impl FnMut(KeyedRow) -> Result<(), StateError>,
) -> Result<u64, StateError> {
    let mut input = BufReader::with_capacity(BUFFER, TextReader::new(input));
    let is_list = first_letter(&mut input) == Some(b'[');
    let mut objects = serde_json::Deserializer::from_reader(input);
    let mut reading = Reading { options, take, number: 0, failure: None };
    if !is_list {
        objects.into_iter().try_for_each(|object| reading.object(object))?;
    } else if let Err(error) = objects.deserialize_seq(&mut reading).and_then(|()| objects.end()) {
        reading.failure.take().map_or_else(|| reading.object(Err(error)), Err)?;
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

struct Reading<'a, F> {
    options: &'a StateImport,
    take: F,
    /// Position in the input of the most recently read JSON object, starting at 1.
    number: u64,
    /// Why a pin in a JSON array was not taken. The parser can only return errors of its own type.
    failure: Option<StateError>,
}

impl<F: FnMut(KeyedRow) -> Result<(), StateError>> Reading<'_, F> {
    fn object(&mut self, object: Result<WirePin, serde_json::Error>) -> Result<(), StateError> {
        self.number += 1;
        let number = self.number;
        let object = object.map_err(|source| StateError::Json { number, source })?;
        let mut pin = Pin::try_from(object).map_err(|source| StateError::Pin { number, source })?;
        adjust(&mut pin, self.options);
        check(&pin).map_err(|source| StateError::Replication { number, source })?;
        let value = pin.encode();
        if value.len() > MAX_VALUE {
            return Err(StateError::TooLarge { number, size: value.len(), limit: MAX_VALUE });
        }
        (self.take)((pin.key(), value))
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
