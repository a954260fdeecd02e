//! Restricts trust before a follower gets the secret (reference/trust.md#opening-and-closing).

use super::invitations::InvitationService;
use crate::{PeerQuery, PeerSettings};
use cluster_core::{
    PeerId,
    ports::cluster_api::ApiError,
    tables::{OnlyListedTrusted, Restriction, Rows, Trusted, Voucher, Write},
    trust::Trust,
};
use futures_util::future::join_all;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{sleep, timeout};

const CONFIRM_LIMIT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);

const EARLIER_BACKUPS: &str = "The secret decrypts the backups that were made so far without --recipient or a passphrase. If others \
                               may get one, run `secret rotate` and `secret retire`, and only publish a token from after that.";

const LATER_BACKUPS: &str = "From now on, `backup` encrypts to the identities of the writers, not to the secret. Keep a copy of \
                             identity.json off this machine, or give --recipient.";

impl InvitationService {
    /// Lists the writers that this peer knows of, running or not.
    pub(super) async fn writers(&self) -> Result<BTreeSet<PeerId>, ApiError> {
        let mut writers = self.roster.known_writers(self.tables.pinset.holders().await?);
        writers.retain(|peer| !self.roster.is_visitor(peer));
        Ok(writers)
    }

    /// Has all writers stop trusting whoever has the secret. Returns what the operator should know.
    pub(super) async fn restrict(&self, force: bool) -> Result<Vec<String>, ApiError> {
        let (roster, trust, writers) = (&self.roster, &self.tables.trust, self.writers().await?);
        let running = roster.running();
        let (foreign, ours): (Vec<_>, Vec<_>) = writers
            .iter()
            .copied()
            .partition(|peer| *peer != roster.local && roster.runs_earlier_release(peer));
        let mut notes = Vec::from_iter(foreign.iter().map(|peer| {
            format!(
                "{} is a Go peer or runs an older release. If its trusted_peers is \"*\", a follower can change the pinset \
                 through it.",
                roster.name_of(peer)
            )
        }));
        if trust.rows().get::<OnlyListedTrusted>(&()) == Some(Restriction::Confirmed) {
            return Ok(notes);
        }

        // The restriction cannot be undone, so a command that is sure to fail must not write it.
        let is_off = |peer: &&PeerId| !running.contains(peer) && !roster.state(peer).is_present();
        self.check_confirmed(&Vec::from_iter(ours.iter().filter(is_off).copied()), force)?;
        if trust.effective() == Trust::Everyone {
            notes.push(
                "Until now, the cluster trusted every peer that has the secret. From now on it trusts the peers that it \
                 knows, and those that join with the token of `peers invite`."
                    .to_owned(),
            );
        }
        let mark = |state| Write::put::<OnlyListedTrusted>(&(), &state);
        let restrict = |known: &Rows| {
            let unvouched = writers.iter().filter(|peer| !known.has::<Trusted>(peer));
            let vouchers = unvouched.map(|peer| Write::put::<Trusted>(peer, &Voucher::of_opening()));
            Ok(vouchers.chain([mark(Restriction::Pending)]).collect())
        };
        self.tables.write(restrict).await?;

        let confirmed =
            join_all(ours.iter().map(|peer| timeout(CONFIRM_LIMIT, self.until_restricted(*peer)))).await;
        let missing = Vec::from_iter(
            ours.iter().zip(confirmed).filter(|(_, waited)| waited.is_err()).map(|(peer, _)| *peer),
        );
        notes.extend(self.check_confirmed(&missing, force)?);
        self.tables.write(|_: &Rows| Ok(vec![mark(Restriction::Confirmed)])).await?;
        notes.extend(self.keyring.iter().flat_map(|_| [EARLIER_BACKUPS, LATER_BACKUPS].map(str::to_owned)));
        Ok(notes)
    }

    /// The write has not told a peer that was just connecting.
    async fn until_restricted(&self, peer: PeerId) {
        while !self.has_stored_restriction(peer).await {
            sleep(RETRY_DELAY).await;
            self.tables.exchange_with(vec![peer]).await;
        }
    }

    async fn has_stored_restriction(&self, peer: PeerId) -> bool {
        let settings =
            PeerQuery::Settings.ask::<PeerSettings>(self.roster.local, &*self.roster.calls(peer)).await;
        // A Go peer that has just joined has sent no ping yet.
        self.roster.is_go_peer(&peer)
            || settings.is_ok_and(|theirs| theirs.trusted.is_some() && !theirs.has_unsaved_trust)
    }

    /// Returns a warning if the `missing` writers are to be passed over.
    fn check_confirmed(&self, missing: &[PeerId], force: bool) -> Result<Option<String>, ApiError> {
        let problem = format!(
            "these writers have not confirmed the restriction of trust, and until they do, they trust whoever has the secret: {}",
            self.roster.names_of(missing)
        );
        match (missing, force) {
            ([], _) => Ok(None),
            (_, true) => Ok(Some(format!("Warning: {problem}. Start them only while another writer runs."))),
            (_, false) => Err(ApiError::Impossible {
                what: "give the secret to followers",
                cause: format!("{problem}. Start them, remove them with `peers rm --forget`, or add --force"),
            }),
        }
    }
}
