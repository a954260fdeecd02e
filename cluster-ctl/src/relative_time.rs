//! Formats times relative to now, such as "2 hours ago" (reference/cluster-ctl.md#text-output).

use std::time::{SystemTime, UNIX_EPOCH};

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const WEEK: i64 = 7 * DAY;
const MONTH: i64 = 30 * DAY;
const YEAR: i64 = 12 * MONTH;
const LONG: i64 = 37 * YEAR;

pub(crate) fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| i64::try_from(d.as_secs()).unwrap_or(i64::MAX))
}

/// Formats `then` relative to `now`, such as "2 hours ago". Both are Unix times in seconds.
pub(crate) fn relative(then: i64, now: i64) -> String {
    let suffix = if then <= now { "ago" } else { "from now" };
    let distance = then.abs_diff(now).try_into().unwrap_or(i64::MAX);
    let one = |text: &str| format!("{text} {suffix}");
    let many = |unit: i64, name: &str| format!("{} {name} {suffix}", distance / unit);
    match distance {
        ..1 => "now".to_owned(),
        1 => one("1 second"),
        2..MINUTE => many(1, "seconds"),
        MINUTE..120 => one("1 minute"),
        120..HOUR => many(MINUTE, "minutes"),
        HOUR..7200 => one("1 hour"),
        7200..DAY => many(HOUR, "hours"),
        DAY..172_800 => one("1 day"),
        172_800..WEEK => many(DAY, "days"),
        WEEK..1_209_600 => one("1 week"),
        1_209_600..MONTH => many(WEEK, "weeks"),
        MONTH..5_184_000 => one("1 month"),
        5_184_000..YEAR => many(MONTH, "months"),
        YEAR..46_656_000 => one("1 year"),
        46_656_000..93_312_000 => one("2 years"),
        93_312_000..LONG => many(YEAR, "years"),
        _ => one("a long while"),
    }
}

/// Formats `then` relative to `now` for a table, such as "2h ago" or "in 30d".
pub(crate) fn short(then: i64, now: i64) -> String {
    let span = short_span(then.saturating_sub(now).saturating_abs());
    if then <= now { format!("{span} ago") } else { format!("in {span}") }
}

/// Formats a number of seconds, such as "90s" or "2h".
pub(crate) fn short_span(seconds: i64) -> String {
    let units = [(YEAR, 'y'), (DAY, 'd'), (HOUR, 'h'), (MINUTE, 'm')];
    let (unit, letter) = units.into_iter().find(|(unit, _)| seconds >= 2 * unit).unwrap_or((1, 's'));
    format!("{}{letter}", seconds / unit)
}

#[cfg(test)]
mod tests {
    use super::{DAY, HOUR, YEAR, relative, short};

    #[test]
    fn each_step() {
        for (distance, text) in [
            (0, "now"),
            (1, "1 second from now"),
            (59, "59 seconds from now"),
            (60, "1 minute from now"),
            (150, "2 minutes from now"),
            (HOUR, "1 hour from now"),
            (5 * HOUR, "5 hours from now"),
            (DAY, "1 day from now"),
            (6 * DAY, "6 days from now"),
            (8 * DAY, "1 week from now"),
            (29 * DAY, "4 weeks from now"),
            (31 * DAY, "1 month from now"),
            (300 * DAY, "10 months from now"),
            (YEAR, "1 year from now"),
            (2 * YEAR, "2 years from now"),
            (5 * YEAR, "5 years from now"),
            (50 * YEAR, "a long while from now"),
        ] {
            assert_eq!(relative(1_000 + distance, 1_000), text);
        }
        assert_eq!(relative(0, 90), "1 minute ago");
        assert_eq!([short(0, 90), short(0, 47 * HOUR), short(30 * DAY, 0)], ["90s ago", "47h ago", "in 30d"]);
    }
}
