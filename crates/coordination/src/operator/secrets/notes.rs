//! What the commands about the secret tell the operator.

use crate::roster::Roster;
use cluster_core::{
    ports::secret_api::{RecipientState, SecretStatus},
    trust::TrustSet,
};

const BY_HAND: &str = "write the secret to a file with `secret export`, and configure it there";

/// Says what is left to do.
pub(super) fn of_progress(status: &SecretStatus) -> Vec<String> {
    let has = |wanted| status.recipients.iter().any(|(.., state)| *state == wanted);
    let is_unfinished = has(RecipientState::Silent) || has(RecipientState::Pending);
    let notes = [
        has(RecipientState::Manual).then(|| {
            format!("A Go peer cannot fetch the secret, and admits anybody with the old one: {BY_HAND}.")
        }),
        is_unfinished.then(|| match status.accepts_old {
            true => "A peer that is off fetches the secret when it is back. If it runs 0.6.0, upgrade it before you start it: that release \
                     trusts the old secret until then.".to_owned(),
            false => {
                format!("If a peer was off during the whole rotation, it can no longer connect: {BY_HAND}.")
            }
        }),
        status
            .accepts_old
            .then(|| "Once all have it, `secret retire` ends the use of the old secret.".to_owned()),
    ];
    notes.into_iter().flatten().collect()
}

/// Says what a rotation does not protect. `left_out` counts the followers that are no recipients.
pub(super) fn of_rotation(
    roster: &Roster,
    trust: &TrustSet,
    with_followers: bool,
    left_out: usize,
) -> Vec<String> {
    let notes = [
        (
            with_followers,
            "Whoever has the old secret gets the new one, so this excludes nobody. Followers that run Go, or \
             that are off until `secret retire`, need a new invitation.",
        ),
        (
            !with_followers && (left_out > 0 || roster.is_collaborative()),
            "Followers that are not trusted are disconnected, and need a new invitation. They keep their content.",
        ),
        (
            !trust.is_restricted() && trust.named().is_empty(),
            "Whoever has connected with the old secret may be among the recipients. If one is not yours, remove it with `peers rm \
             --forget`, and rotate again.",
        ),
        (
            true,
            "A removed writer still knows the keys of names and any passwords that it had, and the old secret still decrypts \
             earlier backups.",
        ),
        (
            true,
            "The new secret is in each peer's keyring.json, and in no configuration. Keep a copy off these machines with `secret \
             export`: a restore elsewhere needs it, or an identity.json.",
        ),
    ];
    notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| note.to_owned()).collect()
}
