//! Positions in the pinset's change feed, and their string representation.

use std::{fmt, str::FromStr};

/// A position in the change feed: just after the first `index` changes of batch `batch`. Batch numbers are local to a
/// store, so `history` identifies the store that issued the position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct EventPosition {
    /// The random ID of the store's change feed.
    pub history: u32,
    /// Sequence number of the write batch that this position falls in.
    pub batch: u64,
    /// How many changes in `batch` precede this position.
    pub index: u64,
}

impl EventPosition {
    /// Returns the position after all changes of a batch.
    pub fn end_of(history: u32, batch: u64) -> Self {
        Self { history, batch, index: u64::MAX }
    }
}

/// Formats the position as `<history>-<batch>-<index>`, with `history` in hexadecimal. `-<index>` is omitted if the
/// position is at the end of a batch.
impl fmt::Display for EventPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.index {
            u64::MAX => write!(f, "{:08x}-{}", self.history, self.batch),
            index => write!(f, "{:08x}-{}-{index}", self.history, self.batch),
        }
    }
}

/// The error returned when a string is not a valid [`EventPosition`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid event cursor: copy the cursor of an event (such as 0a1b2c3d-12-3), or use \"oldest\"")]
pub struct EventPositionError;

impl FromStr for EventPosition {
    type Err = EventPositionError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = |text: &str| match text.parse() {
            Ok(number) if text.bytes().all(|byte| byte.is_ascii_digit()) => Ok(number),
            _ => Err(EventPositionError),
        };
        let (history, place) = text.split_once('-').ok_or(EventPositionError)?;
        let is_hex = history.len() == 8 && history.bytes().all(|byte| byte.is_ascii_hexdigit());
        let history = u32::from_str_radix(history, 16).ok().filter(|_| is_hex).ok_or(EventPositionError)?;
        match place.split_once('-') {
            None => Ok(Self::end_of(history, number(place)?)),
            Some((batch, index)) => Ok(Self { history, batch: number(batch)?, index: number(index)? }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_read_as_they_are_written() {
        let within = EventPosition { history: 0xa0b, batch: 7, index: 3 };
        for position in [EventPosition::end_of(u32::MAX, 7), within, EventPosition::default()] {
            assert_eq!(position.to_string().parse(), Ok(position));
        }
        assert_eq!(within.to_string(), "00000a0b-7-3");
        assert!(within < EventPosition::end_of(0xa0b, 7));
        for text in [
            "",
            "x",
            "7",
            "00000a0b-",
            "00000a0b-+1",
            "0a0b-1",
            "00000a0b-1-",
            "00000a0b-1-2-3",
            "00000a0b-99999999999999999999",
        ] {
            assert_eq!(text.parse::<EventPosition>(), Err(EventPositionError), "{text}");
        }
    }
}
