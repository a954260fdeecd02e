//! Restricts trust and replaces the secret before a follower gets it (reference/trust.md#opening-and-closing).

use super::{invitations::InvitationService, secrets::SecretService};
use crate::{PeerQuery, PeerSettings, Tables, roster::Roster};
use cluster_core::{
    PeerId,
    ports::{
        InvitationApi,
        cluster_api::{Answer, ApiError},
        membership_api::Invited,
    },
    release::Release,
    tables::{OnlyListedTrusted, Restriction, Rows, Trusted, Voucher, Write},
    trust::Trust,
};
use futures_util::future::join_all;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const CONFIRM_LIMIT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);

const NEW_SECRET: &str = "Followers get a new cluster secret, because the earlier one decrypts backups. It is in each peer's \
                          keyring.json; keep a copy with `secret export`. Earlier invitations no longer work.";

const LATER_BACKUPS: &str = "From now on, `backup` encrypts to the identities of the writers, not to the secret. Keep a copy of \
                             identity.json off this machine, or give --recipient.";

/// Makes invitations, and opens the cluster before the first one for a follower.
pub(crate) struct Opening {
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) invitations: Arc<InvitationService>,
    pub(crate) secrets: Arc<SecretService>,
}

impl InvitationApi for Opening {
    fn invite(&self, follower: bool, force: bool) -> Answer<'_, Invited> {
        Box::pin(async move {
            self.invitations.check(follower).await?;
            let notes = if follower { Box::pin(self.open(force)).await? } else { Vec::new() };
            let mut invited = self.invitations.make(follower).await?;
            invited.notes.extend(notes);
            Ok(invited)
        })
    }
}

impl Opening {
    /// Restricts trust, and then replaces a secret that has been private. Returns what the operator should know.
    async fn open(&self, force: bool) -> Result<Vec<String>, ApiError> {
        let rows = self.roster.rows();
        let is_restricted = rows.get::<OnlyListedTrusted>(&()) == Some(Restriction::Confirmed);
        let is_private = self.invitations.keyring.iter().any(|keyring| !rows.publishes(&keyring.current()));
        if is_restricted && !is_private {
            return Ok(Vec::new());
        }
        let writers = self.secrets.all_writers().await?;
        let mut notes = Vec::new();
        if is_private {
            notes.extend(self.check_go_peers(&writers, force)?);
            self.roster.require(Release::PREVIOUS).await?;
        }
        if !is_restricted {
            notes.extend(self.restrict(&writers, force).await?);
        }
        if is_private {
            notes.extend([NEW_SECRET, LATER_BACKUPS].map(str::to_owned));
            notes.extend(Box::pin(self.secrets.rotate_to_public()).await?);
        }
        // Last, because from then on a secret without a kind counts as published.
        if !is_restricted {
            self.tables.write(|_: &Rows| Ok(vec![mark(Restriction::Confirmed)])).await?;
        }
        Ok(notes)
    }

    /// Returns a warning if peers that cannot fetch a new secret are to be passed over.
    fn check_go_peers(&self, writers: &BTreeSet<PeerId>, force: bool) -> Result<Option<String>, ApiError> {
        let mut peers = Vec::from_iter(writers.union(&self.roster.known_followers()).copied());
        peers.retain(|peer| *peer != self.roster.local && self.roster.pings_like_go(peer));
        let problem = format!(
            "followers get a new cluster secret, which these Go peers cannot fetch: {}. They stay in the cluster with the old one, \
             where followers cannot reach them. One that is trusted now stays so, even if it only follows",
            self.roster.names_of(&peers)
        );
        match (peers.is_empty(), force) {
            (true, _) => Ok(None),
            (false, true) => Ok(Some(format!(
                "Warning: {problem}. Before you give one the new secret, replace any \"*\" in its trusted_peers."
            ))),
            (false, false) => Err(ApiError::Impossible {
                what: "give the secret to followers",
                cause: format!(
                    "{problem}. Migrate them, remove them with `peers rm --forget`, or add --force"
                ),
            }),
        }
    }

    /// Has all writers stop trusting whoever has the secret.
    async fn restrict(&self, writers: &BTreeSet<PeerId>, force: bool) -> Result<Vec<String>, ApiError> {
        let roster = &self.roster;
        let trust = &self.tables.trust;
        let running = roster.running();
        let has_tables = |peer: &PeerId| *peer == roster.local || !roster.pings_like_go(peer);
        let ours = Vec::from_iter(writers.iter().copied().filter(has_tables));
        let mut notes = Vec::new();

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

fn mark(state: Restriction) -> Write {
    Write::put::<OnlyListedTrusted>(&(), &state)
}
