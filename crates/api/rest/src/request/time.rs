//! Reads the parameters `since` and `until`.

use crate::errors::{RestError, bad_request};
use cluster_api_server::query::Query;
use cluster_api_types::Timestamp;
use cluster_core::go_duration;
use cluster_runtime::now;

/// Reads a time, or an age such as `10m`, as milliseconds since 1970.
pub(crate) fn time(query: &Query<'_>, name: &str) -> Result<Option<u64>, RestError> {
    let Some(text) = query.get(name) else { return Ok(None) };
    if let Ok(age) = go_duration::parse(text) {
        return Ok(Some(now().0.saturating_sub(age.as_millis() as u64)));
    }
    let wrong = |_| {
        bad_request(format!(
            "{name} must be an age such as 10m or 2d, or a time such as 2026-01-31T12:00:00Z"
        ))
    };
    let time: Timestamp = text.parse().map_err(wrong)?;
    Ok(Some(
        u64::try_from(time.unix_seconds()).unwrap_or(0) * 1000 + u64::from(time.subsec_nanos() / 1_000_000),
    ))
}
