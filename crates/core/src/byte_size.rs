//! Sizes with a unit: `96MiB`, `1GB`, `4096`.

use std::fmt;

/// A number of bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ByteSize(pub(crate) u64);

/// Unit suffixes and their sizes in bytes. A size is displayed in the first unit that divides it evenly.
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
        let (unit, scale) = (units.get(power as usize).unwrap_or(&""), u128::from(base.pow(power)));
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

    /// Parses an integer with an optional, case-insensitive unit. Returns `None` for anything else.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let split = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
        let (number, unit) = text.split_at(split);
        let unit = unit.trim();
        let scale = match unit {
            "" => 1,
            _ => UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit))?.1,
        };
        number.parse::<u64>().ok()?.checked_mul(scale).map(Self)
    }
}

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (unit, scale) = UNITS
            .into_iter()
            .find(|(_, scale)| self.0 >= *scale && self.0.is_multiple_of(*scale))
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
        ] {
            let size = ByteSize::parse(text).unwrap();
            assert_eq!(size.bytes(), bytes, "{text}");
            assert_eq!(size.to_string(), printed);
            assert_eq!(ByteSize::parse(printed), Some(size));
        }
        for bad in ["", "MiB", "-1MiB", "1.5GiB", "1XB", "99999999999TiB"] {
            assert_eq!(ByteSize::parse(bad), None, "{bad}");
        }
    }
}
