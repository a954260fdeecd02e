//! Times as the API writes them: RFC 3339 with as many fractional digits as needed.

use cluster_core::{UnixMillis, UnixSeconds};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{fmt, str::FromStr};
use time::{OffsetDateTime, UtcOffset, format_description::well_known::Rfc3339, macros::format_description};

/// Go's zero time, the start of year 1, in seconds since the Unix epoch.
const ZERO_SECONDS: i64 = -62_135_596_800;

/// The first and the last second that RFC 3339 can express, in the years 0 and 9999.
const FIRST_SECOND: i64 = -62_167_219_200;
const LAST_SECOND: i64 = 253_402_300_799;

/// Length of the longest text: `9999-12-31T23:59:59.999999999+23:59`.
const MAX_TEXT: usize = 35;

/// A timestamp that preserves the UTC offset it was parsed with. The default is Go's zero time, `0001-01-01T00:00:00Z`,
/// which means "unset".
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Timestamp {
    seconds: i64,
    nanos: u32,
    offset_minutes: i16,
}

/// The text is not a time in the format of RFC 3339.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("\"{0}\" is not an RFC 3339 time such as 2026-01-31T10:20:30Z")]
pub struct TimestampError(String);

impl Timestamp {
    /// Go's zero time.
    pub const ZERO: Self = Self { seconds: ZERO_SECONDS, nanos: 0, offset_minutes: 0 };

    /// Creates a UTC time from seconds since the Unix epoch and nanoseconds below 1,000,000,000.
    pub fn from_unix(seconds: i64, nanos: u32) -> Self {
        Self { seconds, nanos: nanos.min(999_999_999), offset_minutes: 0 }
    }

    /// Returns whether this is Go's zero time (the start of year 1), which means "not set".
    pub fn is_zero(self) -> bool {
        self.seconds == ZERO_SECONDS && self.nanos == 0
    }

    /// Returns the seconds since the Unix epoch, negative before it.
    pub fn unix_seconds(self) -> i64 {
        self.seconds
    }

    /// Returns the nanoseconds past the second.
    pub fn subsec_nanos(self) -> u32 {
        self.nanos
    }

    /// Returns the time in whole seconds, as pins store it. The Unix epoch and earlier times, such
    /// as the zero time, become `None`: a stored pin cannot express them (internals/wire-protocol.md#pins-as-values).
    pub fn stored(self) -> Option<UnixSeconds> {
        u64::try_from(self.seconds).ok().filter(|s| *s != 0).map(UnixSeconds)
    }

    /// Formats the time as `YYYY-MM-DD HH:MM:SS`, using the timestamp's own UTC offset
    /// (reference/cluster-ctl.md#text-output).
    pub fn date_and_time(self) -> String {
        self.local()
            .format(format_description!("[year]-[month]-[day] [hour]:[minute]:[second]"))
            .unwrap_or_default()
    }

    /// Calls `take` with the timestamp's text, which is ASCII.
    pub(crate) fn with_text<T>(self, take: impl FnOnce(&[u8]) -> T) -> T {
        let mut text = [0; MAX_TEXT];
        let mut free = &mut text[..];
        // This cannot fail: the year has four digits.
        let _ = self.local().format_into(&mut free, &Rfc3339);
        let length = MAX_TEXT - free.len();
        take(&text[..length])
    }

    /// Returns the time at its own offset, within the years that RFC 3339 can express.
    fn local(self) -> OffsetDateTime {
        let offset = i32::from(self.offset_minutes) * 60;
        let seconds = self.seconds.saturating_add(offset.into()).clamp(FIRST_SECOND, LAST_SECOND);
        OffsetDateTime::from_unix_timestamp(seconds)
            .and_then(|time| time.replace_nanosecond(self.nanos))
            .and_then(|time| Ok(time.replace_offset(UtcOffset::from_whole_seconds(offset)?)))
            .unwrap_or(OffsetDateTime::UNIX_EPOCH)
    }
}

impl Default for Timestamp {
    fn default() -> Self {
        Self::ZERO
    }
}

impl From<UnixSeconds> for Timestamp {
    fn from(time: UnixSeconds) -> Self {
        Self::from_unix(i64::try_from(time.0).unwrap_or(i64::MAX / 2).min(LAST_SECOND), 0)
    }
}

impl From<Option<UnixSeconds>> for Timestamp {
    fn from(time: Option<UnixSeconds>) -> Self {
        time.map_or(Self::ZERO, Self::from)
    }
}

impl From<UnixMillis> for Timestamp {
    fn from(time: UnixMillis) -> Self {
        Self { nanos: (time.0 % 1000) as u32 * 1_000_000, ..Self::from(time.seconds()) }
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.with_text(|text| f.write_str(str::from_utf8(text).unwrap_or_default()))
    }
}

impl FromStr for Timestamp {
    type Err = TimestampError;

    fn from_str(text: &str) -> Result<Self, TimestampError> {
        // Unlike `time`, Go accepts a comma before the fraction, but no leap second and no space in place of the `T`.
        let is_for_go = matches!(text.get(10..11), Some("T" | "t")) && text.get(17..19) != Some("60");
        let dotted = text.contains(',').then(|| text.replace(',', "."));
        match OffsetDateTime::parse(dotted.as_deref().unwrap_or(text), &Rfc3339) {
            Ok(time) if is_for_go => Ok(Self {
                seconds: time.unix_timestamp(),
                nanos: time.nanosecond(),
                offset_minutes: time.offset().whole_minutes(),
            }),
            _ => Err(TimestampError(text.to_owned())),
        }
    }
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.with_text(|text| serializer.serialize_str(str::from_utf8(text).unwrap_or_default()))
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error as _;
        let Some(text) = Option::<std::borrow::Cow<'de, str>>::deserialize(deserializer)? else {
            return Ok(Self::ZERO);
        };
        text.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests;
