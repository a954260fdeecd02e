//! Decides whether an upload that has failed is resumed (reference/cluster-ctl.md#resuming).

use cluster_client::{
    ClientError,
    api_types::core::{Backoff, ports::ipfs_connector::says_no_room, tenant::TOO_MANY_REQUESTS},
};
use std::time::{Duration, Instant};

/// How many attempts in a row may break off without getting further.
const MAX_VAIN_ATTEMPTS: u32 = 3;

const BACKOFF: Backoff = Backoff { first: Duration::from_millis(250), max: Duration::from_secs(4) };

#[derive(Default)]
pub(super) struct Retry {
    /// How long a peer may be away.
    patience: Duration,
    /// The bytes that the best attempt has handled.
    furthest: u64,
    /// The first failure since then.
    failed: Option<Instant>,
    failures: u32,
    vain_attempts: u32,
}

impl Retry {
    pub(super) fn new(patience: Duration) -> Self {
        Self { patience, ..Self::default() }
    }

    /// Returns the delay before the next attempt, after one that has handled `bytes` and failed `now`.
    pub(super) fn after(&mut self, error: &ClientError, bytes: u64, now: Instant) -> Option<Duration> {
        let (is_resuming, text) = (self.failed.is_some(), error.to_string());
        if bytes > self.furthest {
            *self = Self { furthest: bytes, ..Self::new(self.patience) };
        }
        let is_away = match error {
            // A wrong address is reported at once.
            ClientError::Transport { .. } if self.furthest == 0 || error.tls_problem().is_some() => {
                return None;
            }
            ClientError::Transport { .. } => error.contact_problem().is_some(),
            _ if says_no_room(&text) || self.furthest == 0 => return None,
            _ if text.contains("copies are complete") => text.contains("cannot reach the peer"),
            _ if text.contains("the peer is stopping") || matches!(error.code(), 502 | 504) => true,
            _ if text.starts_with(TOO_MANY_REQUESTS) => true,
            // A peer that has just started knows no holders yet.
            _ if is_resuming && (error.code() >= 500 || error.code() == 429) => true,
            _ if text.starts_with("the upload was interrupted") => false,
            _ => return None,
        };
        self.failures += 1;
        self.vain_attempts += u32::from(!is_away);
        let is_patient = now.duration_since(*self.failed.get_or_insert(now)) < self.patience;
        (is_patient && self.vain_attempts < MAX_VAIN_ATTEMPTS).then(|| BACKOFF.after(self.failures))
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

    fn server(code: i32, message: &str) -> ClientError {
        Error { code, message: message.to_owned() }.into()
    }

    #[test]
    fn what_cannot_heal_is_not_retried() {
        let full = "0 of 1 copies are complete (p: no space for more content)";
        for (error, bytes) in [
            (transport(ErrorKind::ConnectionRefused), 0),
            (server(403, "over quota"), 9),
            (server(500, "not enough peers to allocate CID"), 9),
            (server(503, full), 9),
        ] {
            assert_eq!(Retry::new(PATIENCE).after(&error, bytes, Instant::now()), None, "{error}");
        }
    }

    #[test]
    fn a_restart_is_awaited_for_a_minute() {
        let (mut retry, now) = (Retry::new(PATIENCE), Instant::now());
        assert!(retry.after(&transport(ErrorKind::ConnectionReset), 9, now).is_some());
        for _ in 0..9 {
            assert!(retry.after(&transport(ErrorKind::ConnectionRefused), 0, now).is_some());
        }
        assert!(retry.after(&server(500, "not enough peers to allocate CID"), 0, now).is_some());
        assert_eq!(retry.after(&transport(ErrorKind::ConnectionRefused), 0, now + PATIENCE), None);
    }

    #[test]
    fn broken_connections_are_retried_while_the_upload_gets_further() {
        let (mut retry, broken) = (Retry::new(PATIENCE), transport(ErrorKind::ConnectionReset));
        let retried =
            [1, 2, 3, 4, 5, 5, 5].map(|bytes| retry.after(&broken, bytes, Instant::now()).is_some());
        assert_eq!(retried, [true, true, true, true, true, true, false]);
    }
}
