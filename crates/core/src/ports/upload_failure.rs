//! What a peer tells the client of a failed upload, so that it need not read the message
//! (reference/rest-api.md#retrying-an-upload).

use super::{
    add_api::CANNOT_ASSEMBLE,
    add_input_error::AddInputError,
    api_error::ApiError,
    consensus::{Rejection, SubmitError},
    ipfs_error::says_no_room,
};
use crate::ErrorKind;
use serde::{Deserialize, Serialize};

/// In each refusal of an announced size. That of a holder reaches this peer only as text.
const REFUSES_SIZE: &str = "the upload needs about";

/// Whether the same upload may succeed later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Retry {
    /// The failure is temporary: a peer is away or busy.
    Later,
    /// The transfer has failed for a cause that may or may not pass.
    FewTimes,
    /// Peers are lacking. That is temporary if an earlier attempt had them, which only the client knows.
    IfResuming,
    /// Waiting does not help, although the status may suggest so.
    #[serde(other)]
    Never,
}

/// What the client can change to make the upload succeed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Remedy {
    /// Blocks that it has left out are not stored after all.
    OfferAgain,
    /// There is no room for the size that it has announced, which may include what is stored.
    AnnounceLess,
    /// One of a later release.
    #[serde(other)]
    Unknown,
}

impl ApiError {
    /// Decides whether an upload that has failed with this error is worth repeating. `None` if its kind says that it is not.
    pub fn retry(&self) -> Option<Retry> {
        let sounds_temporary =
            matches!(self.kind(), ErrorKind::Busy | ErrorKind::Unavailable | ErrorKind::Timeout);
        match self {
            Self::PeerAway { has_left_meanwhile: true, .. } => Some(Retry::Later),
            Self::PeerAway { .. } => Some(Retry::IfResuming),
            _ if says_no_room(&self.to_string()) => sounds_temporary.then_some(Retry::Never),
            Self::TooFewCopies { is_holder_lost: false, .. } | Self::AddInput(AddInputError::Broken(_)) => {
                Some(Retry::FewTimes)
            }
            // A peer that has just started knows no holders yet, and its IPFS daemon may still be starting.
            Self::Submit(SubmitError::Rejected(Rejection::NotEnoughPeers { .. })) => Some(Retry::IfResuming),
            Self::Ipfs(_) => sounds_temporary.then_some(Retry::IfResuming),
            // Raft has lost its leader. It does no harm to pin the content twice.
            Self::Submit(SubmitError::Unknown { .. }) => Some(Retry::Later),
            _ => sounds_temporary.then_some(Retry::Later),
        }
    }

    /// Returns what the client of an upload that has failed with this error can do about it.
    pub fn remedy(&self) -> Option<Remedy> {
        let text = self.to_string();
        match self {
            Self::PeerAway { failure, .. } => failure.remedy(),
            _ if says_no_room(&text) => text.contains(REFUSES_SIZE).then_some(Remedy::AnnounceLess),
            Self::Impossible { what: CANNOT_ASSEMBLE, .. } => Some(Remedy::OfferAgain),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::ipfs_error::IpfsError;

    fn too_few_copies(cause: &str, is_holder_lost: bool) -> ApiError {
        ApiError::TooFewCopies { complete: 0, wanted: 1, cause: cause.to_owned(), is_holder_lost }
    }

    fn impossible(what: &'static str, cause: &str) -> ApiError {
        ApiError::Impossible { what, cause: cause.to_owned() }
    }

    #[test]
    fn only_what_can_pass_is_marked_for_a_retry() {
        let full = IpfsError::OverFollowerLimit.to_string();
        let no_place = || impossible("place a shard", &full);
        let away = |has_left_meanwhile| ApiError::PeerAway { failure: no_place().into(), has_left_meanwhile };
        let too_few_peers = Rejection::NotEnoughPeers { needed: 2, wanted: 2, available: 1 };
        for (error, expected) in [
            (ApiError::Stopping, Some(Retry::Later)),
            (ApiError::TooManyRequests { limit: 1 }, Some(Retry::Later)),
            (SubmitError::Unknown { cause: String::new() }.into(), Some(Retry::Later)),
            (too_few_copies("gone", true), Some(Retry::Later)),
            (away(true), Some(Retry::Later)),
            (too_few_copies("it failed", false), Some(Retry::FewTimes)),
            (AddInputError::Broken(String::new()).into(), Some(Retry::FewTimes)),
            (away(false), Some(Retry::IfResuming)),
            (SubmitError::Rejected(too_few_peers).into(), Some(Retry::IfResuming)),
            (too_few_copies(&full, true), Some(Retry::Never)),
            (no_place(), None),
            (AddInputError::Malformed(String::new()).into(), None),
            (ApiError::Denied(String::new()), None),
            (ApiError::FollowerMode, None),
        ] {
            assert_eq!(error.retry(), expected, "{error:?}");
        }
    }

    #[test]
    fn a_lack_of_room_is_not_taken_for_missing_blocks() {
        let too_large = IpfsError::TooLarge { needed: 2, room: 1 }.to_string();
        let full = IpfsError::OverFollowerLimit.to_string();
        assert_eq!(too_few_copies(&too_large, false).remedy(), Some(Remedy::AnnounceLess));
        assert_eq!(impossible(CANNOT_ASSEMBLE, "no peer has it").remedy(), Some(Remedy::OfferAgain));
        assert_eq!(impossible(CANNOT_ASSEMBLE, &full).remedy(), None);
    }
}
