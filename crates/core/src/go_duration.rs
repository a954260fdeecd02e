//! Go's duration syntax (`5m0s`, `1h30m`, `200ms`), as used in configuration files, query strings and flags.

use std::time::Duration;

/// An error from parsing a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// The text is not a sequence of numbers with units.
    #[error("a duration must consist of numbers with units (ns, us, ms, s, m, h, d)")]
    Form,
    /// The duration is below zero.
    #[error("a duration cannot be negative")]
    Negative,
    /// The duration overflows Go's `time.Duration`.
    #[error("a duration cannot be longer than 292 years")]
    TooLong,
}

/// The maximum value of Go's `time.Duration`, which is an `i64` count of nanoseconds.
const LONGEST_NANOS: u128 = i64::MAX as u128;

// The client crate has been released with this name.
pub use parse as parse_with_days;

/// Parses a Go duration string such as `1h30m` or `1.5s`. Every number needs a unit, except for a plain `0`.
/// Unlike Go, it also takes days of 24 hours: `30d`.
///
/// # Errors
/// When `text` is malformed, out of range or negative. No setting accepts a negative duration.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    let (negative, mut rest) = match text.as_bytes().first() {
        Some(b'-') => (true, &text[1..]),
        Some(b'+') => (false, &text[1..]),
        _ => (false, text),
    };
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    if rest.is_empty() {
        return Err(DurationError::Form);
    }
    let mut nanos: u128 = 0;
    while !rest.is_empty() {
        let number_end = rest.find(|c: char| !c.is_ascii_digit() && c != '.').ok_or(DurationError::Form)?;
        let (number, tail) = rest.split_at(number_end);
        let unit_end = tail.find(|c: char| c.is_ascii_digit() || c == '.').unwrap_or(tail.len());
        let (unit, tail) = tail.split_at(unit_end);
        nanos = nanos.checked_add(part_nanos(number, unit)?).ok_or(DurationError::TooLong)?;
        rest = tail;
    }
    if nanos > LONGEST_NANOS {
        return Err(DurationError::TooLong);
    }
    if negative && nanos > 0 {
        return Err(DurationError::Negative);
    }
    u64::try_from(nanos).map(Duration::from_nanos).map_err(|_| DurationError::TooLong)
}

/// Converts one component of a duration, such as the `30m` in `1h30m`, to nanoseconds, rounding down.
fn part_nanos(number: &str, unit: &str) -> Result<u128, DurationError> {
    let scale: u128 = match unit {
        "ns" => 1,
        "us" | "µs" | "μs" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        "d" => 86_400_000_000_000,
        _ => return Err(DurationError::Form),
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return Err(DurationError::Form);
    }
    let whole: u128 = match whole {
        "" => 0,
        digits => digits.parse().map_err(|_| DurationError::TooLong)?,
    };
    let mut nanos = whole.checked_mul(scale).ok_or(DurationError::TooLong)?;
    // Ignore digits beyond 18 decimal places: even for days, the largest unit, they amount to less than 1 ns.
    let digits = &fraction[..fraction.len().min(18)];
    if !digits.is_empty() {
        let value: u128 = digits.parse().map_err(|_| DurationError::Form)?;
        nanos += value * scale / 10u128.pow(u32::try_from(digits.len()).unwrap_or(18));
    }
    Ok(nanos)
}

/// Formats a duration as Go does, such as `24h0m0s` or `200ms`.
pub fn print(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    if nanos == 0 {
        return "0s".to_owned();
    }
    if nanos < 1_000_000_000 {
        let (unit, scale) = match nanos {
            0..1_000 => ("ns", 1),
            1_000..1_000_000 => ("µs", 1_000),
            _ => ("ms", 1_000_000),
        };
        return format!("{}{unit}", decimal(nanos, scale));
    }
    let minute = 60_000_000_000;
    let minutes = nanos / minute;
    let seconds = decimal(nanos % minute, 1_000_000_000);
    match (minutes / 60, minutes % 60) {
        (0, 0) => format!("{seconds}s"),
        (0, m) => format!("{m}m{seconds}s"),
        (h, m) => format!("{h}h{m}m{seconds}s"),
    }
}

/// Like [`print`], but without the zeros at the end, for people: `30m`, not `30m0s`.
pub fn print_short(duration: Duration) -> String {
    let text = print(duration);
    let zeros = ["h0m0s", "m0s"].into_iter().find(|end| text.ends_with(end)).map_or(0, |end| end.len() - 1);
    text[..text.len() - zeros].to_owned()
}

/// Formats `nanos / scale` as a decimal number without trailing zeros.
fn decimal(nanos: u128, scale: u128) -> String {
    let whole = nanos / scale;
    let fraction = nanos % scale;
    if fraction == 0 {
        return whole.to_string();
    }
    let width = scale.to_string().len() - 1;
    let digits = format!("{fraction:0width$}");
    format!("{whole}.{}", digits.trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_is_read_and_printed_canonically() {
        for (text, canonical) in [
            ("5m0s", "5m0s"),
            ("5m", "5m0s"),
            ("1h30m", "1h30m0s"),
            ("24h", "24h0m0s"),
            ("30d", "720h0m0s"),
            ("1.5d2h", "38h0m0s"),
            ("86400s", "24h0m0s"),
            ("0", "0s"),
            ("+0", "0s"),
            ("-0s", "0s"),
            ("0s", "0s"),
            ("200ms", "200ms"),
            ("1.5s", "1.5s"),
            (".5m", "30s"),
            ("1.s", "1s"),
            ("1500us", "1.5ms"),
            ("10µs", "10µs"),
            ("10μs", "10µs"),
            ("999ns", "999ns"),
            ("1m1.050s", "1m1.05s"),
            ("+3s", "3s"),
            ("2562047h47m16.854775807s", "2562047h47m16.854775807s"),
        ] {
            let parsed = parse(text).unwrap_or_else(|e| panic!("{text}: {e}"));
            assert_eq!(print(parsed), canonical, "{text}");
            assert_eq!(parse(canonical), Ok(parsed));
        }
    }

    #[test]
    fn what_is_no_duration_is_refused() {
        use DurationError::{Form, Negative, TooLong};
        for (text, error) in [
            ("", Form),
            ("-", Form),
            ("5", Form),
            ("s", Form),
            (".s", Form),
            ("1.2.3s", Form),
            ("5 m", Form),
            ("5w", Form),
            ("5m 3s", Form),
            ("5S", Form),
            ("--5s", Form),
            ("-5s", Negative),
            ("2562048h", TooLong),
            ("99999999999999999999999999999999999999999h", TooLong),
        ] {
            assert_eq!(parse(text), Err(error), "{text}");
        }
    }
}
