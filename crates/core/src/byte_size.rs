//! Sizes and rates with a unit: `96MiB`, `1.5TB`, `50G`, `100Mbit/s` (reference/configuration.md#sizes-and-rates).

use std::{fmt, str::FromStr};

/// A number of bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ByteSize(pub(crate) u64);

/// Unit suffixes and their sizes in bytes. A size is displayed in the largest unit that divides it evenly.
const UNITS: [(&str, u64); 9] = [
    ("TiB", 1 << 40),
    ("GiB", 1 << 30),
    ("MiB", 1 << 20),
    ("KiB", 1 << 10),
    ("TB", 1_000_000_000_000),
    ("GB", 1_000_000_000),
    ("MB", 1_000_000),
    ("KB", 1_000),
    ("B", 1),
];

impl ByteSize {
    /// Formats a size for people, in the kind of unit in which `limit` was given: decimal units if that is a round
    /// decimal number such as 400 MB, and otherwise binary ones.
    pub fn readable(bytes: u64, limit: u64) -> String {
        let is_decimal =
            limit > 0 && limit.is_multiple_of(10u64.pow(limit.ilog10().saturating_sub(2).max(3)));
        let (base, units) = if is_decimal {
            (1000u64, ["B", "kB", "MB", "GB", "TB", "PB", "EB"])
        } else {
            (1024, ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"])
        };
        let power = bytes.max(1).ilog(base);
        let unit = units.get(power as usize).unwrap_or(&"");
        let scale = u128::from(base.pow(power));
        let hundredths = (u128::from(bytes) * 100 + scale / 2) / scale;
        match (hundredths / 100, hundredths % 100) {
            (whole, 0) if is_decimal || power == 0 => format!("{whole} {unit}"),
            (whole, fraction) => format!("{whole}.{fraction:02} {unit}"),
        }
    }

    /// Creates a size of `count` MiB.
    pub const fn mebibytes(count: u64) -> Self {
        Self(count << 20)
    }

    /// Returns the size in bytes.
    pub fn bytes(self) -> u64 {
        self.0
    }

    /// Like [`str::parse`], without the cause of a failure.
    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }

    /// Parses a rate, and returns the bytes of one second. `Mb`, `Mbit` and `Mbps` are bits.
    ///
    /// # Errors
    /// [`BadSize`].
    pub fn parse_rate(text: &str) -> Result<Self, BadSize> {
        let text = text.trim();
        let (amount, has_ps) = match ["/s", "/sec", "ps"].into_iter().find_map(|end| text.strip_suffix(end)) {
            Some(amount) => (amount, !text.contains('/')),
            None => (text, false),
        };
        // Whoever writes all in lower case, as in `10mb`, does not tell `b` from `B`.
        let tells_case = amount.contains(char::is_uppercase);
        let lower = amount.to_lowercase();
        let bits = lower.strip_suffix("bit").or(lower.strip_suffix("bits"));
        let rate = match bits.or(amount.strip_suffix('b').filter(|_| tells_case || has_ps)) {
            Some(bits) => bits.parse().map(|Self(bits)| Self(bits.div_ceil(8))),
            None => amount.parse(),
        };
        rate.map_err(|error| if error == BadSize::Malformed { BadSize::MalformedRate } else { error })
    }
}

/// Why a text is no size or rate. It says what is expected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadSize {
    /// It has a comma.
    #[error("a number without a comma, which may separate decimals or thousands: write 1.5GB or 1500MB")]
    Comma,
    /// It is malformed, or too large.
    #[error("a number with a unit, such as 500MB, 1.5TB or 96MiB")]
    Malformed,
    /// The same of a rate.
    #[error("a rate per second, such as 10MB, 512KiB/s or 100Mbit")]
    MalformedRate,
}

impl FromStr for ByteSize {
    type Err = BadSize;

    /// `G` is `GB` and `Gi` is `GiB`, as in Kubernetes. Case does not matter, and parts of a byte are dropped.
    fn from_str(text: &str) -> Result<Self, BadSize> {
        let text = text.trim().to_ascii_lowercase();
        let (number, unit) =
            text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()));
        let read = || {
            let unit = unit.trim_start();
            let unit =
                ["bytes", "byte", "b"].into_iter().find_map(|end| unit.strip_suffix(end)).unwrap_or(unit);
            let (prefix, base) = unit
                .strip_suffix('i')
                .filter(|rest| !rest.is_empty())
                .map_or((unit, 1000_u128), |rest| (rest, 1024));
            let (_, power) = ["", "k", "m", "g", "t", "p", "e"]
                .into_iter()
                .zip(0..)
                .find(|(known, _)| *known == prefix)?;
            let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
            let digits: u128 =
                [whole, fraction].concat().parse().ok().filter(|_| power > 0 || fraction.is_empty())?;
            let bytes = digits.checked_mul(base.pow(power))?
                / 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
            // 0 often means "no limit".
            bytes.try_into().ok().filter(|bytes| *bytes > 0 || digits == 0).map(Self)
        };
        read().ok_or(if unit.starts_with(',') { BadSize::Comma } else { BadSize::Malformed })
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, scale) = UNITS
            .into_iter()
            .filter(|(_, scale)| self.0 >= *scale && self.0.is_multiple_of(*scale))
            .max_by_key(|(_, scale)| *scale)
            .unwrap_or(("B", 1));
        write!(f, "{}{unit}", self.0 / scale)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_shown_in_the_unit_in_which_it_was_given() {
        for (bytes, limit, shown) in [
            (400_000_000, 400_000_000, "400 MB"),
            (1_234_567, 400_000_000, "1.23 MB"),
            (1 << 30, 1 << 30, "1.00 GiB"),
            (0, 0, "0 B"),
        ] {
            assert_eq!(ByteSize::readable(bytes, limit), shown);
        }
    }

    #[test]
    fn sizes_round_trip_through_their_shortest_form() {
        for (text, bytes, printed) in [
            ("96MiB", 96 << 20, "96MiB"),
            ("1024 kib", 1 << 20, "1MiB"),
            ("1gb", 1_000_000_000, "1GB"),
            ("4097", 4097, "4097B"),
            ("0", 0, "0B"),
            ("1.5TB", 1_500_000_000_000, "1500GB"),
            ("50G", 50_000_000_000, "50GB"),
            ("500Gi", 500 << 30, "500GiB"),
            (".5 MiB", 512 << 10, "512KiB"),
            ("10Mb", 10_000_000, "10MB"),
        ] {
            let size = ByteSize::parse(text).unwrap();
            assert_eq!(size.bytes(), bytes, "{text}");
            assert_eq!(size.to_string(), printed);
            assert_eq!(ByteSize::parse(printed), Some(size));
        }
        for bad in ["", "MiB", "-1MiB", "1.5", "1.2.3GB", "1iB", "1XB", "0.0001kB", "99999999999TiB"] {
            assert_eq!(bad.parse::<ByteSize>(), Err(BadSize::Malformed), "{bad}");
        }
        assert_eq!("1,5TB".parse::<ByteSize>(), Err(BadSize::Comma));
    }

    #[test]
    fn a_rate_is_in_bits_if_its_unit_says_so() {
        for text in [
            "80Mb", "80Mb/s", "80 Mbps", "80mbps", "80Mbit/s", "80mbit", "0.08Gbit", "10MB", "10MB/s",
            "10MBps", "10mb", "10mb/s", "10M",
        ] {
            assert_eq!(ByteSize::parse_rate(text), Ok(ByteSize(10_000_000)), "{text}");
        }
        assert_eq!(ByteSize::parse_rate("10MB/h"), Err(BadSize::MalformedRate));
    }
}
