//! The known reasons why a host cannot be reached, so that callers can suggest a remedy for each.

use std::{error::Error, io};

/// Why a host was not reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub enum ContactProblem {
    /// Nothing listens at the address or socket.
    Refused,
    /// The host name does not resolve.
    UnknownName,
    /// There was no response in time.
    TimedOut,
    /// This system has no route to the address.
    Unreachable,
}

impl ContactProblem {
    /// Searches the source chain of `error` for a recognized connection failure.
    pub(crate) fn find(error: &(dyn Error + 'static)) -> Option<Self> {
        let mut next = Some(error);
        while let Some(error) = next {
            if error.downcast_ref::<reqwest::Error>().is_some_and(reqwest::Error::is_timeout) {
                return Some(Self::TimedOut);
            }
            // Match on the message, because the error types for unresolvable and invalid names are private.
            if matches!(error.to_string().as_str(), "dns error" | "invalid dns name") {
                return Some(Self::UnknownName);
            }
            let found = error.downcast_ref::<io::Error>().and_then(|error| Self::of(error.kind()));
            if found.is_some() {
                return found;
            }
            next = error.source();
        }
        None
    }

    fn of(kind: io::ErrorKind) -> Option<Self> {
        match kind {
            // `NotFound`: the Unix socket does not exist in the file system.
            io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound => Some(Self::Refused),
            io::ErrorKind::TimedOut => Some(Self::TimedOut),
            io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => Some(Self::Unreachable),
            _ => None,
        }
    }
}
