//! Checks of the certificates for HTTPS.

use super::Report;
use crate::daemon::HttpsSettings;
use cluster_core::go_duration;
use cluster_runtime::now;
use rustix::fs::{Access, access};
use std::time::Duration;

impl Report {
    pub(super) fn check_certificates(&mut self, https: &HttpsSettings) {
        for name in https.uncovered_names() {
            let cause = format!("api.https.ssl_cert_file is not for {name}");
            self.found(
                "certificate",
                cause,
                "use another certificate, or take the name out of api.https.domains",
            );
        }
        if let Some(program) = https
            .dns_command()
            .filter(|program| !program.is_file() || access(*program, Access::EXEC_OK).is_err())
        {
            let cause = format!("api.https.dns_command ({}) cannot be run", program.display());
            self.found("certificate", cause, "give the path of an executable file, without arguments");
        }
        let now = now();
        for status in https
            .statuses()
            .iter()
            .chain(&https.statuses_of_sites())
            .filter(|status| status.failure.is_some() || https.is_overdue(status, now))
        {
            let span = |millis: u64| match millis / 86_400_000 {
                days @ 2.. => format!("{days} days"),
                _ => go_duration::print_short(Duration::from_secs(millis / 1000)),
            };
            let names = &status.names;
            let until = status.validity.map(|validity| validity.until.0);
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
                Some((_, remedy)) => &format!(
                    "{remedy}. The peer keeps trying; `cluster-ctl health certificates --retry` ends its backoff"
                ),
                None => "the order is under way: ask again in a minute",
            };
            let failure = status.failure.as_ref().map(|(cause, _)| format!(": {cause}"));
            self.found("certificate", state + &failure.unwrap_or_default(), remedy);
        }
    }
}
