//! The header `Range`.

use crate::error::GatewayError;
use std::ops::Range;

/// Returns the part of `size` bytes that `header` asks for; `None` for all. Of several ranges, the first that is within the
/// content counts. A header that cannot be read is ignored, as HTTP demands.
pub(crate) fn requested(header: &str, size: u64) -> Result<Option<Range<u64>>, GatewayError> {
    let Some(list) = header.trim().strip_prefix("bytes=").filter(|_| size > 0) else { return Ok(None) };
    let Some(ranges) = list.split(',').map(|text| one(text, size)).collect::<Option<Vec<_>>>() else {
        return Ok(None);
    };
    ranges.into_iter().find(|range| !range.is_empty()).map(Some).ok_or(GatewayError::Range { size })
}

fn one(text: &str, size: u64) -> Option<Range<u64>> {
    Some(match text.trim().split_once('-')? {
        ("", last_bytes) => size.saturating_sub(last_bytes.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => {
            let first: u64 = first.parse().ok()?;
            let last: u64 = last.parse().ok()?;
            (first <= last).then(|| first..size.min(last.saturating_add(1)))?
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_cut_to_the_content() {
        for (header, part) in [
            ("2-5", 2..6),
            ("2-", 2..10),
            ("-3", 7..10),
            ("-30", 0..10),
            ("8-99", 8..10),
            ("20-30, 1-1, 5-6", 1..2),
        ] {
            assert_eq!(requested(&format!("bytes={header}"), 10).unwrap(), Some(part), "{header}");
        }
        for ignored in ["", "lines=1-2", "bytes=5-2", "bytes=x-", "bytes=-"] {
            assert_eq!(requested(ignored, 10).unwrap(), None, "{ignored}");
        }
        assert!(requested("bytes=10-", 10).is_err() && requested("bytes=-0", 10).is_err());
        assert_eq!(requested("bytes=0-", 0).unwrap(), None);
    }
}
