//! The access log: Apache's Common Log Format, one line per request (reference/rest-api.md#server).

pub(crate) mod file;

use super::api_name::ApiName;
use cluster_api_types::Timestamp;
use file::AccessLogFile;
use http::{Method, StatusCode, Uri, Version, request::Parts};
use std::{
    net::IpAddr,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// A line of the access log. It collects its data while the request runs, and is written when it is dropped.
#[derive(Debug)]
pub(crate) struct AccessLog {
    name: ApiName,
    remote: IpAddr,
    began: i64,
    method: Method,
    uri: Uri,
    version: Version,
    pub(crate) status: StatusCode,
    pub(crate) bytes: u64,
    file: Option<Arc<AccessLogFile>>,
}

impl AccessLog {
    /// Starts an entry for the access log file or, if none is configured, for the peer's log. Returns `None` if there
    /// is no file and the log level would filter the entry out.
    pub(crate) fn start(
        name: ApiName,
        file: Option<&Arc<AccessLogFile>>,
        remote: IpAddr,
        head: &Parts,
    ) -> Option<Box<Self>> {
        if file.is_none() && !name.logs_requests() {
            return None;
        }
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Some(Box::new(Self {
            name,
            remote,
            began: i64::try_from(since.as_secs()).unwrap_or(0),
            method: head.method.clone(),
            uri: head.uri.clone(),
            version: head.version,
            status: client_closed_request(),
            bytes: 0,
            file: file.cloned(),
        }))
    }

    fn line(&self) -> String {
        let Self { remote, method, uri, version, bytes, .. } = self;
        let status = self.status.as_u16();
        // HTTP/2 requests include scheme and host, but tools that read this log format expect only the path.
        let target = match uri.path_and_query() {
            Some(path) if *version == Version::HTTP_2 => path.as_str(),
            _ => &uri.to_string(),
        };
        // The user is omitted, as in Go IPFS Cluster.
        format!("{remote} - - [{}] \"{method} {target} {version:?}\" {status} {bytes}", time(self.began))
    }
}

/// Returns status 499, which logs and metrics show when the client disconnected before it got a response.
pub(crate) fn client_closed_request() -> StatusCode {
    const GONE: u16 = 499;
    StatusCode::from_u16(GONE).unwrap_or(StatusCode::REQUEST_TIMEOUT)
}

impl Drop for AccessLog {
    fn drop(&mut self) {
        match &self.file {
            Some(file) => file.push(&self.line()),
            None => self.name.log_request(&self.line()),
        }
    }
}

/// Formats a time like `31/Jan/2026:10:20:30 +0000`.
fn time(unix_seconds: i64) -> String {
    let text = Timestamp::from_unix(unix_seconds, 0).date_and_time();
    let part = |range: std::ops::Range<usize>| text.get(range).unwrap_or_default();
    let month: usize = part(5..7).parse().unwrap_or(1);
    let month = MONTHS.get(month.wrapping_sub(1)).copied().unwrap_or_default();
    format!("{}/{month}/{}:{} +0000", part(8..10), part(0..4), part(11..19))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_in_the_common_format() {
        let mut log = AccessLog {
            name: ApiName::Rest,
            remote: [127, 0, 0, 1].into(),
            began: 1_769_854_830,
            method: Method::POST,
            uri: Uri::from_static("/pins/ipfs/bafkqaaa?name=x"),
            version: Version::HTTP_11,
            status: StatusCode::OK,
            bytes: 7,
            file: None,
        };
        log.bytes += 5;
        assert_eq!(
            log.line(),
            "127.0.0.1 - - [31/Jan/2026:10:20:30 +0000] \"POST /pins/ipfs/bafkqaaa?name=x HTTP/1.1\" 200 12"
        );
        log.uri = Uri::from_static("https://127.0.0.1:9094/id?x=y");
        log.version = Version::HTTP_2;
        assert!(log.line().contains("\"POST /id?x=y HTTP/2.0\" 200 12"), "{}", log.line());
    }
}
