//! Checks of the certificates for HTTPS.

use super::Report;
use crate::daemon::HttpsSettings;
use cluster_core::{go_duration, text::plain};
use cluster_runtime::now;
use std::time::Duration;

impl Report {
    pub(super) fn check_certificates(&mut self, https: &HttpsSettings) {
        let now = now();
        for status in https.statuses().iter().filter(|status| https.is_overdue(status, now)) {
            let span = |millis: u64| go_duration::print_short(Duration::from_secs(millis / 1000));
            let (names, until) = (&status.names, status.validity.map(|validity| validity.until.0));
            let state = match until {
                // A file that cannot be read is a problem of the start. And a peer that never ran has ordered nothing.
                None if https.is_from_files() || (status.failure.is_none() && !self.running) => continue,
                None => format!("there is no certificate for {names} yet"),
                Some(until) if until <= now.0 => {
                    format!("the certificate ({names}) expired {} ago", span(now.0 - until))
                }
                Some(until) => format!(
                    "the certificate ({names}) is not renewed, and expires in {}",
                    span(until - now.0)
                ),
            };
            let remedy = match &status.failure {
                _ if https.is_from_files() => "replace the files: the peer reads them again by itself",
                _ if !self.running => "start the peer",
                Some(_) => {
                    "see that the name leads to this peer, and that port 80 is open; for a wildcard, try \
                     api.https.dns_command. The peer keeps trying, and does so at once after a restart"
                }
                None => "the order is under way: ask again in a minute",
            };
            let failure = status.failure.as_ref().map(|failure| format!(": {}", plain(failure)));
            self.found("certificate", state + &failure.unwrap_or_default(), remedy);
        }
    }
}
