//! Asks one peer about several pins.

use crate::roster::Roster;
use cluster_core::{
    PeerId, PinKey,
    ports::{cluster_api::LocalPinStatus, rpc::CallError},
};
use futures_util::{StreamExt, TryStreamExt, stream};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum number of concurrent calls to a peer that answers for only one pin at a time.
const CALLS_AT_ONCE: usize = 32;

/// How long to wait for a peer that is no member. It is most likely dead, and would delay every request for statuses.
const ABSENT_LIMIT: Duration = Duration::from_secs(5);

/// What to ask of a peer about each pin.
#[derive(Clone, Copy)]
pub(crate) enum PinCall {
    /// The status, which the peer may check with its IPFS daemon.
    Status,
    /// The status as in a listing. One call is enough for all pins.
    ListedStatus,
    /// Retries the pin if it has failed, and returns the status.
    Recover,
}

type Answer = Result<LocalPinStatus, CallError>;

impl PinCall {
    /// Makes the call to one peer, and returns one answer for each of `keys`.
    pub(crate) async fn ask(self, roster: &Roster, peer: PeerId, keys: Vec<PinKey>) -> Vec<Answer> {
        let calls = roster.calls(peer);
        if matches!(self, Self::ListedStatus) && !keys.is_empty() && roster.is_rust_peer(&peer) {
            match calls.statuses_of(keys.clone()).try_concat().await {
                Ok(statuses) if statuses.len() == keys.len() => {
                    return statuses.into_iter().map(Ok).collect();
                }
                // The failure shows again for the pins that it affects.
                Ok(_) | Err(CallError::Failed { .. }) => {}
                Err(error) => return vec![Err(error); keys.len()],
            }
        }
        let count = keys.len();
        let running = keys.into_iter().map(|key| match self {
            Self::Status | Self::ListedStatus => calls.status(key),
            Self::Recover => calls.recover(key),
        });
        let mut running = stream::iter(running).buffered(CALLS_AT_ONCE);
        let mut answers = Vec::new();
        while let Some(answer) = running.next().await {
            // Do not wait for a peer that is down once for every pin.
            if let Err(CallError::Unreachable { .. } | CallError::Timeout { .. }) = answer {
                answers.resize(count, answer);
                break;
            }
            answers.push(answer);
        }
        answers
    }

    /// Like [`PinCall::ask`], for a peer that is no member. Even its refusal is an error, because a removed peer
    /// refuses calls, and nobody else would report on its pins.
    pub(crate) async fn ask_absent(self, roster: &Roster, peer: PeerId, keys: Vec<PinKey>) -> Vec<Answer> {
        let count = keys.len();
        let absent = |what: &str| CallError::Failed {
            message: if let Some(exclusion) = roster.exclusion() {
                exclusion.text().to_owned()
            } else {
                format!("the peer is down or has left the cluster: {what}")
            },
        };
        let plain = |error| match error {
            // The details are a list of old addresses, which would be repeated for every pin.
            CallError::Unreachable { .. } => absent("it cannot be reached"),
            error => absent(&error.to_string()),
        };
        match timeout(ABSENT_LIMIT, self.ask(roster, peer, keys)).await {
            Ok(answers) => answers.into_iter().map(|answer| answer.map_err(plain)).collect(),
            Err(_) => vec![Err(absent("it does not answer in time")); count],
        }
    }
}
