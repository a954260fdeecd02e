//! Rotates the cluster secret (reference/trust.md#rotating-the-secret). A command changes only this peer's keyring. The job then
//! brings the keyring and the table in line, so a rotation goes on after a crash at any step.

mod notes;

use super::invitations::{InvitationService, newest_secret};
use crate::{PeerQuery, SyncStatus, Tables, job_failures::JobFailures, roster::Roster};
use cluster_core::{
    ClusterSecret, PeerId,
    keyring::{Keyring, Rotation},
    ports::{
        ConsistencyApi, SecretApi,
        cluster_api::{Answer, ApiError},
        rpc::CallError,
        secret_api::{RecipientState, RotateOptions, SecretStatus},
    },
    release::Release,
    secret::{Fingerprint, SecretKind},
    tables::{Invitations, Rows, SecretRotation, Write},
};
use cluster_runtime::{blocking, round};
use futures_util::future::join_all;
use std::{collections::BTreeSet, io, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};
use zeroize::Zeroizing;

const RETRY_DELAY: Duration = Duration::from_secs(1);
const ANSWER_LIMIT: Duration = Duration::from_secs(3);

/// How long `rotate` waits for the running recipients.
const INSTALL_LIMIT: Duration = Duration::from_secs(5);

/// Each accepted secret may cost a dial.
const MAX_ACCEPTED: usize = 8;

/// Keeps this peer's keyring up to date, and hands the new secret to its recipients.
pub struct SecretService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) invitations: Arc<InvitationService>,
    pub(crate) sync_status: Arc<SyncStatus>,
}

impl SecretService {
    /// Runs the job.
    pub async fn run(self: Arc<Self>) {
        let mut new_rows = self.roster.new_rows.subscribe();
        let failures = JobFailures::default();
        loop {
            let reconciled = round(Box::pin(self.reconcile())).await;
            let is_done = reconciled.is_ok()
                && self.invitations.keyring.iter().all(|keyring| keyring.missing().is_none());
            failures.report("follow the rotation of the cluster secret", reconciled);
            if is_done { _ = new_rows.changed().await } else { sleep(RETRY_DELAY).await }
        }
    }

    fn keyring(&self, what: &'static str) -> Result<&Arc<Keyring>, ApiError> {
        let cause = || "the cluster has none. Set cluster.secret on all peers, and restart them".to_owned();
        self.invitations.keyring.as_ref().ok_or_else(|| ApiError::Impossible { what, cause: cause() })
    }

    /// Makes a change of the keyring, and closes the connections that it no longer admits.
    async fn change(
        &self,
        change: impl FnOnce(&Keyring) -> io::Result<bool> + Send + 'static,
    ) -> Result<bool, ApiError> {
        const WHAT: &str = "write keyring.json";
        let keyring = self.keyring(WHAT)?.clone();
        let changed = blocking(move || change(&keyring)).await.map_err(|_| ApiError::Stopping)?;
        self.tables.network.enforce_keyring();
        changed.map_err(|error| ApiError::Impossible { what: WHAT, cause: error.to_string() })
    }

    async fn reconcile(&self) -> Result<(), ApiError> {
        let Some(keyring) = &self.invitations.keyring else { return Ok(()) };
        let published = self.roster.rows().get::<SecretRotation>(&());
        if let Some(newer) = published.clone().filter(|_| published > keyring.rotation()) {
            self.change(move |keyring| keyring.follow(newer)).await?;
        }
        if let Some(missing) = keyring.missing() {
            self.fetch(missing).await?;
        }
        match keyring.rotation() {
            Some(own) if Some(&own) > published.as_ref() && self.roster.check_may_write().is_ok() => {
                self.publish(own).await
            }
            _ => Ok(()),
        }
    }

    async fn fetch(&self, secret: Fingerprint) -> Result<(), ApiError> {
        let roster = &self.roster;
        let query = PeerQuery::Secret(secret);
        let mut writers = roster.reachable();
        writers.retain(|peer| *peer != roster.local && roster.is_writer(peer) && !roster.is_go_peer(peer));
        writers.sort_by_cached_key(|_| cluster_runtime::random());
        for writer in writers {
            let answer =
                timeout(ANSWER_LIMIT, query.ask::<Option<String>>(roster.local, &*roster.calls(writer)))
                    .await;
            if let Ok(Ok(Some(text))) = answer
                && let Ok(new) = ClusterSecret::parse_hex(&Zeroizing::new(text))
                && self.change(move |keyring| keyring.install(new)).await?
            {
                tracing::info!(target: "cluster", fingerprint = %secret, "installed the new cluster secret");
                break;
            }
        }
        Ok(())
    }

    async fn publish(&self, rotation: Rotation) -> Result<(), ApiError> {
        let write = |known: &Rows| {
            // The invitations that are pending have the old secret, and their passes may have leaked with it.
            let is_new = known.get::<SecretRotation>(&()).is_none_or(|last| last.secret != rotation.secret);
            let cancelled =
                known.keys::<Invitations>().filter(|_| is_new).map(|key| Write::delete::<Invitations>(&key));
            Ok(cancelled.chain([Write::put::<SecretRotation>(&(), &rotation)]).collect())
        };
        self.tables.write(write).await
    }

    /// Answers [`PeerQuery::Secret`].
    pub(super) fn give(
        &self,
        to: &PeerId,
        wanted: Fingerprint,
    ) -> Result<Option<Zeroizing<String>>, CallError> {
        let Some(keyring) = &self.invitations.keyring else { return Ok(None) };
        match keyring.rotation().filter(|rotation| rotation.secret == wanted) {
            Some(rotation) if rotation.includes(to) && self.roster.is_admitted(to) => {
                Ok(Some(keyring.current())
                    .filter(|secret| secret.fingerprint() == wanted)
                    .map(|secret| secret.expose_hex()))
            }
            Some(_) => Err(CallError::Refused { method: "Cluster.Ask" }),
            None => Ok(None),
        }
    }

    /// Lists the writers that this peer or another one knows of, running or not.
    pub(super) async fn all_writers(&self) -> Result<BTreeSet<PeerId>, ApiError> {
        let mut writers = self.invitations.writers().await?;
        writers.extend(Box::pin(self.sync_status.writers_known_to_others()).await);
        Ok(writers)
    }

    /// The writers, and the operator's own followers, which are trusted.
    async fn recipients(&self) -> Result<BTreeSet<PeerId>, ApiError> {
        let roster = &self.roster;
        if roster.is_raft {
            return Ok(roster.members().into_iter().collect());
        }
        let followers = roster.known_followers().into_iter().filter(|peer| roster.is_trusted(peer));
        let witnessed = roster.witnessed().into_iter().filter(|peer| roster.is_trusted(peer));
        let mut recipients = self.all_writers().await?;
        recipients.extend(followers.chain(witnessed).filter(|peer| !roster.is_shut_out(peer)));
        Ok(recipients)
    }

    async fn state_of(&self, peer: PeerId, secret: Fingerprint) -> RecipientState {
        let roster = &self.roster;
        if roster.is_foreign(&peer) {
            let is_configured = self.tables.network.uses_current_secret(&peer);
            return if is_configured { RecipientState::Installed } else { RecipientState::Manual };
        }
        let calls = roster.calls(peer);
        match timeout(ANSWER_LIMIT, PeerQuery::SecretInUse.ask::<Option<Fingerprint>>(roster.local, &*calls))
            .await
        {
            Ok(Ok(theirs)) if theirs == Some(secret) => RecipientState::Installed,
            Ok(Ok(_)) => RecipientState::Pending,
            _ => RecipientState::Silent,
        }
    }

    /// Checks what would keep a change of the keyring from being published, and catches up with the other writers.
    async fn prepare(&self, what: &'static str) -> Result<&Arc<Keyring>, ApiError> {
        let keyring = self.keyring(what)?;
        self.roster.may_write().await?;
        self.roster.require(Release::PREVIOUS).await?;
        match self.roster.is_raft {
            true => self.tables.pinset.read_barrier().await?,
            false => self.tables.compare().await,
        }
        self.tables.reload().await?;
        self.reconcile().await.map(|()| keyring)
    }

    /// Like [`Self::replace`], but fails if a silent writer may go on trusting the old secret.
    async fn replace_everywhere(
        &self,
        what: &'static str,
        recipients: BTreeSet<PeerId>,
    ) -> Result<SecretStatus, ApiError> {
        let roster = &self.roster;
        let exposure = self.sync_status.exposure_to_old_secret(&recipients).await;
        if !exposure.silent.is_empty() {
            let cause = format!(
                "a silent writer that still runs would go on trusting the old secret. Not known to be off: {}. Reconnect each, \
                 or make sure that it is off and add --force",
                roster.names_of(&exposure.silent)
            );
            return Err(ApiError::Impossible { what, cause });
        }
        let status = self.replace(what, SecretKind::Private, recipients, false).await?;

        let silent = status
            .recipients
            .iter()
            .filter(|(.., state)| *state == RecipientState::Silent)
            .map(|(peer, ..)| *peer);
        let is_exposed = |peer: &PeerId| roster.is_writer(peer) && !exposure.harmless.contains(peer);
        let lost = Vec::from_iter(silent.filter(is_exposed));
        if lost.is_empty() {
            return Ok(status);
        }
        let cause = format!(
            "it has begun, but a writer has gone silent meanwhile, and may still trust the old secret: {}. Reconnect or stop it. \
             The rotation goes on by itself: see `secret status`",
            roster.names_of(&lost)
        );
        Err(ApiError::Impossible { what: "finish the rotation", cause })
    }

    /// Rotates to a new secret, and waits for the running `recipients`.
    async fn replace(
        &self,
        what: &'static str,
        kind: SecretKind,
        recipients: BTreeSet<PeerId>,
        with_followers: bool,
    ) -> Result<SecretStatus, ApiError> {
        if self.keyring(what)?.accepted().len() >= MAX_ACCEPTED {
            let cause = "too many old secrets are still accepted: run `secret retire` first".to_owned();
            return Err(ApiError::Impossible { what, cause });
        }
        let new = ClusterSecret::from_bytes(rand::random()).marked(kind);
        let after = self.roster.rows().get::<SecretRotation>(&()).map_or(0, |last| last.generation);
        self.change(move |keyring| keyring.rotate(new, after, recipients, with_followers)).await?;
        self.finish(what).await?;

        let began = Instant::now();
        let mut status = self.status().await?;
        while status.recipients.iter().any(|(.., state)| *state == RecipientState::Pending)
            && began.elapsed() < INSTALL_LIMIT
        {
            sleep(Duration::from_millis(100)).await;
            status = self.status().await?;
        }
        Ok(status)
    }

    /// Fails if a silent writer is no recipient of `rotation`. Until the old secret is retired, another rotation can include it.
    async fn check_nobody_left_out(&self, what: &'static str, rotation: &Rotation) -> Result<(), ApiError> {
        let roster = &self.roster;
        let mut left_out = self.recipients().await?;
        left_out.retain(|peer| {
            *peer != roster.local && !rotation.includes(peer) && !roster.state(peer).is_present()
        });
        if left_out.is_empty() {
            return Ok(());
        }
        let cause = format!(
            "these silent peers were not known when the secret was rotated, and may be locked out: {}. Start one that has \
             joined since then, include an older one with `secret rotate --force`, or add --force",
            roster.names_of(&left_out)
        );
        Err(ApiError::Impossible { what, cause })
    }

    /// Replaces a private secret by one for followers. The peers that are known keep their place. Returns what is left to do.
    pub(super) async fn rotate_to_public(&self) -> Result<Vec<String>, ApiError> {
        const WHAT: &str = "make a secret for followers";
        self.prepare(WHAT).await?;
        let mut recipients = self.recipients().await?;
        recipients.extend(self.roster.known_followers());
        let status = self.replace(WHAT, SecretKind::Public, recipients, false).await?;
        let all_have_it = status.recipients.iter().all(|(.., state)| *state == RecipientState::Installed);
        Ok(if all_have_it { self.retire(true).await?.notes } else { status.notes })
    }

    /// Publishes a change of the keyring. If that fails, the job keeps trying.
    async fn finish(&self, what: &'static str) -> Result<(), ApiError> {
        let published = self.reconcile().await;
        self.roster.new_rows.send_replace(());
        published.map_err(|error| ApiError::Impossible {
            what,
            cause: format!("{error}. It has begun on this peer, and goes on by itself: see `secret status`"),
        })
    }
}

impl SecretApi for SecretService {
    fn status(&self) -> Answer<'_, SecretStatus> {
        Box::pin(async move {
            let roster = &self.roster;
            let keyring = self.keyring("describe the secret")?;
            let rotation = keyring.rotation();
            let fingerprint =
                rotation.as_ref().map_or_else(|| keyring.current().fingerprint(), |rotation| rotation.secret);
            let peers = rotation
                .iter()
                .flat_map(|rotation| &rotation.recipients)
                .filter(|peer| roster.is_admitted(peer));
            let describe = |&peer| async move {
                (peer, roster.last_ping(&peer).peername, self.state_of(peer, fingerprint).await)
            };
            let asked = Vec::from_iter(peers.map(describe));
            let mut status = SecretStatus {
                fingerprint,
                generation: rotation.as_ref().map_or(0, |rotation| rotation.generation),
                accepts_old: rotation.as_ref().is_some_and(|rotation| !rotation.is_retired),
                with_followers: rotation.as_ref().is_some_and(|rotation| rotation.with_followers),
                recipients: join_all(asked).await,
                notes: Vec::new(),
            };
            status.notes = notes::of_progress(&status);
            Ok(status)
        })
    }

    fn rotate(&self, options: RotateOptions) -> Answer<'_, SecretStatus> {
        const WHAT: &str = "rotate the secret";
        let RotateOptions { with_followers, force } = options;
        Box::pin(async move {
            let refuse = |cause: &str| Err(ApiError::Impossible { what: WHAT, cause: cause.to_owned() });
            let keyring = self.prepare(WHAT).await?;
            if with_followers && !self.tables.trust.is_restricted() {
                return refuse(
                    "--followers gives the new secret to anybody, so it needs a cluster that is open to followers",
                );
            } else if with_followers
                && keyring.rotation().is_some_and(|last| !last.is_retired && !last.with_followers)
            {
                return refuse(
                    "--followers would admit the peers that the last rotation has excluded: run `secret retire` first",
                );
            }

            let recipients = self.recipients().await?;
            let left_out = self.roster.known_followers().difference(&recipients).count();
            let kind = if with_followers { SecretKind::Public } else { SecretKind::Private };
            // A member of Raft admits nobody without the majority.
            let secret_grants_trust = !self.roster.is_raft && !self.tables.trust.is_restricted();
            let mut status = match secret_grants_trust && !force {
                true => Box::pin(self.replace_everywhere(WHAT, recipients)).await?,
                false => self.replace(WHAT, kind, recipients, with_followers).await?,
            };
            status.notes.extend(notes::of_rotation(
                &self.roster,
                &self.tables.trust,
                with_followers,
                left_out,
            ));
            Ok(status)
        })
    }

    fn retire(&self, force: bool) -> Answer<'_, SecretStatus> {
        const WHAT: &str = "retire the old secret";
        Box::pin(async move {
            let refuse = |cause: String| Err(ApiError::Impossible { what: WHAT, cause });
            let keyring = self.prepare(WHAT).await?;
            let Some(rotation) = keyring.rotation() else {
                return refuse("there is none: run `secret rotate` first".to_owned());
            };
            newest_secret(keyring, WHAT)?;
            let mut status = self.status().await?;
            let lacking = status.recipients.iter().filter(|(.., state)| *state != RecipientState::Installed);
            let lacking = self.roster.names_of(lacking.map(|(peer, ..)| peer));
            if status.accepts_old && !lacking.is_empty() && !force {
                return refuse(format!(
                    "these peers have not confirmed the new one, and would be locked out: {lacking}. See `secret status`, or add --force"
                ));
            }
            if status.accepts_old && !force {
                Box::pin(self.check_nobody_left_out(WHAT, &rotation)).await?;
            }
            self.change(move |keyring| keyring.follow(Rotation { is_retired: true, ..rotation })).await?;
            self.finish(WHAT).await?;
            status.accepts_old = false;
            status.notes = notes::of_progress(&status);
            Ok(status)
        })
    }

    fn export(&self) -> Answer<'_, ClusterSecret> {
        const WHAT: &str = "export the secret";
        Box::pin(async move { newest_secret(self.keyring(WHAT)?, WHAT) })
    }
}
