//! Decides whether an upload that has failed is resumed (reference/cluster-ctl.md#resuming).

use cluster_client::{
    ClientError,
    api_types::core::{Backoff, ports::upload_failure::Retry},
};
use std::time::{Duration, Instant};

/// How many attempts in a row may break off without getting further.
const MAX_VAIN_ATTEMPTS: u32 = 3;

const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(4) };

#[derive(Default)]
pub(super) struct Retries {
    /// How long a peer may be away.
    patience: Duration,
    /// The bytes that the best attempt has handled.
    furthest: u64,
    /// The first failure since then.
    failed: Option<Instant>,
    failures: u32,
    vain_attempts: u32,
    /// Whether an attempt has been repeated.
    is_resuming: bool,
}

impl Retries {
    pub(super) fn new(patience: Duration) -> Self {
        Self { patience, ..Self::default() }
    }

    /// Returns the delay before the next attempt, after one that has handled `bytes` and failed `now`.
    pub(super) fn retry_after(&mut self, error: &ClientError, bytes: u64, now: Instant) -> Option<Duration> {
        if bytes > self.furthest {
            *self = Self { furthest: bytes, is_resuming: self.is_resuming, ..Self::new(self.patience) };
        }
        let is_away = match mark_of(error) {
            // There is nothing to resume, and a wrong address is reported at once.
            _ if self.furthest == 0 => return None,
            Retry::Later => true,
            Retry::IfResuming if self.is_resuming => true,
            Retry::FewTimes => false,
            Retry::IfResuming | Retry::Never => return None,
        };
        self.is_resuming = true;
        self.failures += 1;
        self.vain_attempts += u32::from(!is_away);
        let is_patient = now.duration_since(*self.failed.get_or_insert(now)) < self.patience;
        (is_patient && self.vain_attempts < MAX_VAIN_ATTEMPTS).then(|| BACKOFF.after(self.failures))
    }
}

/// Returns the peer's mark, or what stands in for it if the failure is that of the connection or of a proxy.
fn mark_of(error: &ClientError) -> Retry {
    match error {
        ClientError::Server(error) => error.retry.unwrap_or(match error.code {
            429 | 502..=504 => Retry::Later,
            _ => Retry::Never,
        }),
        ClientError::Transport { .. } if error.tls_problem().is_some() => Retry::Never,
        ClientError::Transport { .. } if error.contact_problem().is_some() => Retry::Later,
        ClientError::Transport { .. } => Retry::FewTimes,
        _ => Retry::Never,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_client::{Host, TransportError, api_types::Error};
    use std::io::{self, ErrorKind};

    const PATIENCE: Duration = Duration::from_secs(60);

    fn transport(kind: ErrorKind) -> ClientError {
        let host = Host::parse("/ip4/127.0.0.1/tcp/1").unwrap();
        ClientError::Transport { host, source: TransportError::new(io::Error::from(kind)) }
    }

    fn server(code: i32, retry: Option<Retry>) -> ClientError {
        Error { retry, ..Error::new(code, "the peer is stopping".to_owned()) }.into()
    }

    #[test]
    fn what_cannot_heal_is_not_retried() {
        for (error, bytes) in [
            (transport(ErrorKind::ConnectionRefused), 0),
            (server(403, None), 9),
            (server(500, None), 9),
            (server(500, Some(Retry::IfResuming)), 9),
            (server(503, Some(Retry::Never)), 9),
        ] {
            assert_eq!(Retries::new(PATIENCE).retry_after(&error, bytes, Instant::now()), None, "{error:?}");
        }
    }

    #[test]
    fn the_mark_or_else_the_status_decides_how_often_to_retry() {
        for (error, expected) in [
            (server(412, Some(Retry::Later)), 9),
            (server(503, Some(Retry::FewTimes)), 2),
            (server(429, None), 9),
            (server(503, None), 9),
        ] {
            let mut attempts = Retries::new(PATIENCE);
            let retries = (0..9).map_while(|_| attempts.retry_after(&error, 9, Instant::now())).count();
            assert_eq!(retries, expected, "{error:?}");
        }
    }

    #[test]
    fn a_restart_is_awaited_for_a_minute() {
        let mut attempts = Retries::new(PATIENCE);
        let now = Instant::now();
        assert!(attempts.retry_after(&transport(ErrorKind::ConnectionReset), 9, now).is_some());
        for _ in 0..9 {
            assert!(attempts.retry_after(&transport(ErrorKind::ConnectionRefused), 0, now).is_some());
        }
        assert!(attempts.retry_after(&server(500, Some(Retry::IfResuming)), 0, now).is_some());
        assert_eq!(attempts.retry_after(&transport(ErrorKind::ConnectionRefused), 0, now + PATIENCE), None);
    }

    #[test]
    fn broken_connections_are_retried_while_the_upload_gets_further() {
        let mut attempts = Retries::new(PATIENCE);
        let broken = transport(ErrorKind::ConnectionReset);
        let retried =
            [1, 2, 3, 4, 5, 5, 5].map(|bytes| attempts.retry_after(&broken, bytes, Instant::now()).is_some());
        assert_eq!(retried, [true, true, true, true, true, true, false]);
    }
}
