//! Describes what a peer is doing about a pin that it has not completed.

use crate::{
    relative_time::{short, short_span},
    text::{amount, si_size},
};
use cluster_client::api_types::{FetchProgress, GlobalPinInfo, PinActivity};

/// After so many seconds without data, that is said in place of the rate.
const STALL_SECONDS: i64 = 10;

/// Returns the name of a peer in `info`, or else `id` itself.
pub(crate) fn name_in<'a>(info: &'a GlobalPinInfo, id: &'a str) -> &'a str {
    let named = info.peers().find(|(peer, on)| peer.as_str() == id && !on.peername.is_empty());
    named.map_or(id, |(_, on)| &on.peername)
}

/// Formats a running attempt: `12 MB of 80 MB, 3.1 MB/s from alpha, beta`.
pub(crate) fn fetch_line(fetch: &FetchProgress, info: &GlobalPinInfo, now: i64) -> String {
    let mut line = fetch.bytes.map_or_else(|| amount(fetch.blocks, ("block", "blocks")), si_size);
    if let Some(total) = fetch.total_bytes {
        line += &format!(" of {}", si_size(total));
    }
    let rate = fetch.bytes_per_second.filter(|rate| *rate > 0);
    if let Some(rate) = rate {
        line += &format!(", {}/s", si_size(rate));
    }
    if !fetch.sources.is_empty() {
        let sources = Vec::from_iter(fetch.sources.iter().map(|source| name_in(info, source)));
        line += &format!(" from {}", sources.join(", "));
    }
    let idle = now - fetch.last_data.unix_seconds();
    if rate.is_none() && idle >= STALL_SECONDS {
        line += &format!(", nothing for {}", short_span(idle));
    }
    line
}

/// Returns a line for each thing that `activity` says. `shown_error` is not repeated.
pub(crate) fn lines(
    activity: &PinActivity,
    info: &GlobalPinInfo,
    shown_error: &str,
    now: i64,
) -> Vec<String> {
    let fetch = activity.progress.as_ref().map(|fetch| format!("fetched {}", fetch_line(fetch, info, now)));
    let error = (!activity.last_error.is_empty() && activity.last_error != shown_error).then(|| {
        let when = activity.failed_at.map(|at| format!(" {}", short(at.unix_seconds().min(now), now)));
        format!("the last attempt failed{}: {}", when.unwrap_or_default(), activity.last_error)
    });
    let next = activity.next_attempt.map(|at| match at.unix_seconds() {
        at if at > now => format!("next attempt {}", short(at, now)),
        _ => "the next attempt is due".to_owned(),
    });
    [fetch, error, next].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_client::api_types::VerbosePinInfo;
    use serde_json::json;

    fn described(activity: &serde_json::Value, shown_error: &str) -> Vec<String> {
        let status = json!({"peer_map": {"A": {"peername": "alpha"}}, "activity": {"A": activity}});
        let VerbosePinInfo { info, activity, .. } = serde_json::from_value(status).unwrap();
        lines(activity.values().next().unwrap(), &info, shown_error, 600)
    }

    #[test]
    fn a_fetch_says_how_it_is_doing() {
        let running = json!({"progress": {
            "bytes": 12_000_000, "total_bytes": 80_000_000, "bytes_per_second": 3_100_000,
            "sources": ["A", "https://gateway.example"], "last_data": "1970-01-01T00:10:00Z",
        }});
        assert_eq!(
            described(&running, ""),
            ["fetched 12 MB of 80 MB, 3.1 MB/s from alpha, https://gateway.example"]
        );
        let retry = json!({
            "progress": {"blocks": 1, "last_data": "1970-01-01T00:09:20Z"},
            "last_error": "nobody has it", "failed_at": "1970-01-01T00:05:00Z",
        });
        assert_eq!(
            described(&retry, ""),
            ["fetched 1 block, nothing for 40s", "the last attempt failed 5m ago: nobody has it"]
        );
        let failed = json!({"last_error": "nobody has it", "next_attempt": "1970-01-01T00:10:30Z"});
        assert_eq!(described(&failed, "nobody has it"), ["next attempt in 30s"]);
    }
}
