//! Parses `--chunker` strings, with the same limits and error messages as Kubo.

use super::{Chunker, Kind, MAX_CHUNK, rabin::WINDOW};
use std::str::FromStr;

/// An error from parsing a chunker string. The messages match Kubo's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChunkerError {
    /// There is no chunker with this name.
    #[error("unrecognized chunker option: {0}")]
    Unknown(String),
    /// Parameters are missing, or there are too many.
    #[error("{0}")]
    Format(&'static str),
    /// A parameter is not a number.
    #[error("strconv.Atoi: parsing {text:?}: {cause}")]
    Number {
        /// The parameter.
        text: String,
        /// Why the parameter cannot be parsed as a number.
        cause: &'static str,
    },
    /// The chunk size is not positive.
    #[error("chunker size must be greater than 0")]
    Empty,
    /// The requested chunk size is too large to fit in a block.
    #[error("chunker parameters may not exceed the maximum chunk size of {MAX_CHUNK}")]
    TooLong,
    /// The minimum chunk size is smaller than the Rabin fingerprint's window.
    #[error("rabin min must be greater than 16")]
    RabinMin,
}

impl FromStr for Chunker {
    type Err = ChunkerError;

    fn from_str(text: &str) -> Result<Self, ChunkerError> {
        let parts: Vec<&str> = text.split('-').collect();
        match (parts[0], &parts[1..]) {
            ("" | "default", []) => Ok(Self::default()),
            ("size", [size]) => match number(size)? {
                ..=0 => Err(ChunkerError::Empty),
                size => limited(size).map(|size| Self(Kind::Size(size))),
            },
            ("size", _) => {
                Err(ChunkerError::Format("incorrect chunker string format (expected size-{size})"))
            }
            ("buzhash", _) => Ok(Self(Kind::Buzhash)),
            ("rabin", []) => rabin_around(256 << 10),
            ("rabin", [average]) => {
                let average = number(average)?;
                // Compute the maximum size in `f32`, as Kubo does, so that exactly the same values are rejected.
                limited((average as f32 * 1.5) as i64)?;
                rabin_around(usize::try_from(average).map_err(|_| ChunkerError::RabinMin)?)
            }
            ("rabin", [min, average, max]) => rabin(min, average, max),
            ("rabin", _) => Err(ChunkerError::Format(
                "incorrect format (expected 'rabin' 'rabin-[avg]' or 'rabin-[min]-[avg]-[max]'",
            )),
            _ => Err(ChunkerError::Unknown(text.to_owned())),
        }
    }
}

/// Builds a Rabin chunker whose minimum and maximum sizes are derived from `average`. Fails if the minimum is below the
/// window size; Kubo accepts that, but then never splits a file.
fn rabin_around(average: usize) -> Result<Chunker, ChunkerError> {
    if average / 3 < WINDOW {
        return Err(ChunkerError::RabinMin);
    }
    Ok(Chunker(Kind::Rabin { min: average / 3, average, max: average + average / 2 }))
}

fn rabin(min: &str, average: &str, max: &str) -> Result<Chunker, ChunkerError> {
    let min = labelled(min, "min", "first label must be min")?;
    if min < WINDOW as i64 {
        return Err(ChunkerError::RabinMin);
    }
    let average = labelled(average, "avg", "second label must be avg")?;
    let max = labelled(max, "max", "final label must be max")?;
    if min >= average {
        return Err(ChunkerError::Format("incorrect format: rabin-min must be smaller than rabin-avg"));
    }
    if average >= max {
        return Err(ChunkerError::Format("incorrect format: rabin-avg must be smaller than rabin-max"));
    }
    Ok(Chunker(Kind::Rabin { min: limited(min)?, average: limited(average)?, max: limited(max)? }))
}

/// Reads a number with or without its label, as in `min:16` or `16`.
fn labelled(part: &str, label: &str, wrong: &'static str) -> Result<i64, ChunkerError> {
    match part.split_once(':') {
        Some((other, _)) if other != label => Err(ChunkerError::Format(wrong)),
        Some(_) => number(part.rsplit(':').next().unwrap_or(part)),
        None => number(part),
    }
}

fn number(text: &str) -> Result<i64, ChunkerError> {
    text.parse().map_err(|error: std::num::ParseIntError| {
        use std::num::IntErrorKind::{NegOverflow, PosOverflow};
        let is_long = matches!(error.kind(), PosOverflow | NegOverflow);
        let cause = if is_long { "value out of range" } else { "invalid syntax" };
        ChunkerError::Number { text: text.to_owned(), cause }
    })
}

fn limited(size: i64) -> Result<usize, ChunkerError> {
    usize::try_from(size).ok().filter(|size| *size <= MAX_CHUNK).ok_or(ChunkerError::TooLong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_taken_and_refused_as_kubo_does() {
        let max = MAX_CHUNK;
        for good in [
            "",
            "default",
            "size-1",
            "size-2096896",
            "buzhash",
            "buzhash-9",
            "rabin",
            "rabin-48",
            "rabin-1397930",
            "rabin-16-17-18",
            "rabin-min:16-avg:1024-max:2096896",
        ] {
            assert!(good.parse::<Chunker>().is_ok(), "{good}");
        }
        for (bad, text) in [
            ("nope-1", "unrecognized chunker option: nope-1".to_owned()),
            ("size", "incorrect chunker string format (expected size-{size})".to_owned()),
            ("size-0", "chunker size must be greater than 0".to_owned()),
            ("size-x", "strconv.Atoi: parsing \"x\": invalid syntax".to_owned()),
            ("size-99999999999999999999", {
                "strconv.Atoi: parsing \"99999999999999999999\": value out of range".to_owned()
            }),
            ("size-2096897", format!("chunker parameters may not exceed the maximum chunk size of {max}")),
            ("rabin-1397932", format!("chunker parameters may not exceed the maximum chunk size of {max}")),
            ("rabin-15-20-30", "rabin min must be greater than 16".to_owned()),
            ("rabin-16-16-30", "incorrect format: rabin-min must be smaller than rabin-avg".to_owned()),
            ("rabin-16-30-30", "incorrect format: rabin-avg must be smaller than rabin-max".to_owned()),
            ("rabin-max:16-17-18", "first label must be min".to_owned()),
            ("rabin-1-2", {
                "incorrect format (expected 'rabin' 'rabin-[avg]' or 'rabin-[min]-[avg]-[max]'".to_owned()
            }),
        ] {
            assert_eq!(bad.parse::<Chunker>().unwrap_err().to_string(), text, "{bad}");
        }
    }
}
