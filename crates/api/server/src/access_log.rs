//! The access log: Apache's Common Log Format, one line per request (reference/rest-api.md#server).

pub(crate) mod file;

use http::{Version, request::Parts};
use std::{borrow::Cow, fmt::Write as _, net::IpAddr};
use time::OffsetDateTime;

/// The bytes of a whole line without its target, at most. Growing the line would take longer than writing it.
const AROUND_TARGET: usize = 128;

/// Returns the line for a request, without the status and the size of the response.
pub(crate) fn request(remote: IpAddr, time: OffsetDateTime, head: &Parts) -> String {
    let Parts { method, uri, version, .. } = head;
    let (year, month, day) = time.to_calendar_date();
    let (hour, minute, second) = time.to_hms();
    // HTTP/2 requests include scheme and host, but tools that read this log format expect only the path.
    let target = match uri.path_and_query() {
        Some(path) if *version == Version::HTTP_2 || uri.authority().is_none() => path.as_str(),
        _ => &uri.to_string(),
    };
    let target = without_secret(target);
    let mut line = String::with_capacity(target.len() + AROUND_TARGET);
    // The user is omitted, as in Go IPFS Cluster.
    _ = write!(line, "{remote} - - [{day:02}/{month:.3}/{year}:{hour:02}:{minute:02}:{second:02} +0000] ");
    _ = write!(line, "\"{method} {target} {version:?}\"");
    line
}

/// Kubo's command line repeats its password or token in the query.
fn without_secret(target: &str) -> Cow<'_, str> {
    let Some((before, rest)) = target.split_once("api-auth=") else { return target.into() };
    format!("{before}api-auth=hidden{}", rest.find('&').map_or("", |end| &rest[end..])).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_in_the_common_format() {
        let line = |uri: &str, version| {
            let (head, ()) = http::Request::post(uri).version(version).body(()).unwrap().into_parts();
            request([127, 0, 0, 1].into(), OffsetDateTime::from_unix_timestamp(1_769_854_830).unwrap(), &head)
        };
        assert_eq!(
            line("/pins/ipfs/bafkqaaa?name=x", Version::HTTP_11),
            "127.0.0.1 - - [31/Jan/2026:10:20:30 +0000] \"POST /pins/ipfs/bafkqaaa?name=x HTTP/1.1\""
        );
        assert!(
            line("/cat?api-auth=basic%3Aa%3Ab&arg=c", Version::HTTP_11).contains("?api-auth=hidden&arg=c ")
        );
        let http2 = line("https://127.0.0.1:9094/id?x=y", Version::HTTP_2);
        assert!(http2.ends_with("\"POST /id?x=y HTTP/2.0\""), "{http2}");
    }
}
