//! The job that checks followers in turn, and the table of what it has found (reference/followers.md#spot-checks).

use super::{
    sample::{SAMPLE_SIZE, Sampler, ShareReport},
    spot_check::{check_pin, pick},
};
use crate::{
    MetricsBoard, PeerQuery,
    pinset_reader::PinsetReader,
    roster::{Roster, peer_query::is_unknown},
};
use cluster_core::{
    PeerId, PinKey, TrackerStatus,
    pinset::read::TrackedCursor,
    ports::{
        BoxFuture,
        cluster_api::ApiError,
        follower_api::{CheckResult, FollowerInfo, FollowersReport},
        rpc::CallError,
    },
};
use cluster_fetch::ContentReader;
use cluster_runtime::{now, round};
use cluster_unixfs::cid_format::inlined;
use futures_util::{TryStreamExt, future::join_all};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// The budget of all checks together: one in this time, and so many bytes a second.
const CHECK_EVERY: Duration = Duration::from_secs(1);
const CHECK_RATE: f64 = 32.0 * 1024.0;
const CHECK_LIMIT: Duration = Duration::from_secs(20);
/// After a failure, a follower must pass so many checks. Otherwise one that lacks half its share would look well half the time.
const PROBATION: u8 = 10;
/// A check also asks about so many pins outside the sample, which a follower could foresee.
const OTHER_PINS: usize = 16;
/// A listing first asks so many followers for their shares, for this long.
const REFRESHED: usize = 32;
const REFRESH_LIMIT: Duration = Duration::from_secs(2);
const MAX_FOLLOWERS: usize = 4096;
const FORGET_AFTER: Duration = Duration::from_hours(7 * 24);
/// Followers choose their names and their errors.
const MAX_TEXT: usize = 200;

/// Finds out what followers really hold.
pub struct SpotChecker {
    pub(crate) roster: Arc<Roster>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) metrics: MetricsBoard,
    pub(crate) content: Arc<ContentReader>,
    pub(crate) sampler: Arc<Sampler>,
    /// No follower is checked more often.
    pub(crate) interval: Duration,
    pub(crate) followers: Mutex<BTreeMap<PeerId, Follower>>,
}

#[derive(Default)]
pub(crate) struct Follower {
    info: FollowerInfo,
    /// The fingerprints of the sampled pins that it claims, sorted.
    held: Box<[u32]>,
    asked: Option<Instant>,
    turn: Option<Instant>,
    passes_needed: u8,
}

impl Follower {
    fn is_checkable(&self) -> bool {
        self.info.is_online && !self.info.is_go
    }

    fn note(&mut self, result: CheckResult) {
        self.passes_needed = match result {
            CheckResult::Failed(_) => PROBATION,
            CheckResult::Passed => self.passes_needed.saturating_sub(1),
            _ => self.passes_needed,
        };
        if result != CheckResult::Unchecked {
            self.info.checked_at = Some(now());
        }
        if self.passes_needed == 0 || matches!(result, CheckResult::Failed(_)) {
            self.info.result = result;
        }
    }
}

impl SpotChecker {
    /// Runs the job.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut position = None;
            loop {
                let Some(peer) = round(async { self.next_turn() }).await else {
                    sleep(CHECK_EVERY.max(self.interval / 8)).await;
                    continue;
                };
                let mut received = 0;
                let result = match timeout(CHECK_LIMIT, self.check(peer, &mut position, &mut received)).await
                {
                    Ok(result) => result.unwrap_or_else(|error| {
                        CheckResult::Unanswered(error.to_string().chars().take(MAX_TEXT).collect())
                    }),
                    Err(_) => CheckResult::Unanswered("it has not answered in time".to_owned()),
                };
                if let Some(follower) = self.followers.lock().get_mut(&peer) {
                    if let (CheckResult::Failed(cause), 0) = (&result, follower.passes_needed) {
                        tracing::warn!(target: "cluster", %peer, cause, "a follower has failed a spot check");
                    }
                    follower.note(result);
                }
                sleep(CHECK_EVERY.max(Duration::from_secs_f64(received as f64 / CHECK_RATE))).await;
            }
        })
    }

    fn next_turn(&self) -> Option<PeerId> {
        self.read_pings();
        let mut followers = self.followers.lock();
        let (peer, follower) =
            followers.iter_mut().filter(|(_, it)| it.is_checkable()).min_by_key(|(_, it)| it.turn)?;
        follower.turn.is_none_or(|last| last.elapsed() >= self.interval).then(|| {
            follower.turn = Some(Instant::now());
            *peer
        })
    }

    fn read_pings(&self) {
        let roster = &self.roster;
        let mut followers = self.followers.lock();
        let running =
            BTreeSet::from_iter(roster.running().into_iter().filter(|peer| !roster.is_writer(peer)));
        let is_crowded = followers.len() >= MAX_FOLLOWERS;
        followers.retain(|peer, Follower { info, held, .. }| {
            info.is_online = running.contains(peer);
            if !info.is_online {
                *held = Box::default();
            }
            info.is_online
                || !(is_crowded
                    || now().since(info.last_contact) > FORGET_AFTER
                    || roster.is_forgotten(peer)
                    || roster.is_writer(peer))
        });
        for peer in running {
            let Some(ping) = self
                .metrics
                .ping_value(&peer)
                .filter(|_| followers.len() < MAX_FOLLOWERS || followers.contains_key(&peer))
            else {
                continue;
            };
            let info = &mut followers.entry(peer).or_default().info;
            info.is_online = true;
            info.is_go = ping.report.is_none();
            info.peername = ping.peername.chars().take(MAX_TEXT).collect();
            info.last_contact = self.metrics.last_heard(&peer).unwrap_or(info.last_contact);
        }
    }

    /// Returns the fingerprints that it claims; none for a Go peer.
    async fn ask_for_share(&self, peer: PeerId) -> Result<Vec<u32>, CallError> {
        self.followers.lock().entry(peer).and_modify(|follower| follower.asked = Some(Instant::now()));
        let ShareReport { share, mut held } =
            match PeerQuery::Share.ask(self.roster.local, &*self.roster.calls(peer)).await {
                Err(error) if is_unknown(&error) => return Ok(Vec::new()),
                report => report?,
            };
        held.truncate(SAMPLE_SIZE);
        held.sort_unstable();
        self.followers
            .lock()
            .entry(peer)
            .and_modify(|follower| (follower.info.share, follower.held) = (Some(share), held[..].into()));
        Ok(held)
    }

    async fn statuses(
        &self,
        peer: PeerId,
        keys: Vec<PinKey>,
    ) -> Result<Vec<(PinKey, TrackerStatus)>, CallError> {
        // One page only: a follower could send them without end.
        let page = self.roster.calls(peer).statuses_of(keys.clone()).try_next().await?.unwrap_or_default();
        Ok(keys.into_iter().zip(page.iter().map(|status| status.on_peer.status)).collect())
    }

    /// Checks a pin of the sample, and one of those after `position`.
    async fn check(
        &self,
        peer: PeerId,
        position: &mut Option<PinKey>,
        received: &mut usize,
    ) -> Result<CheckResult, ApiError> {
        let sample = self.sampler.sample().await?;
        let held = self.ask_for_share(peer).await?;
        let claimed = sample.pins.iter().filter(|pin| {
            held.binary_search(&pin.fingerprint()).is_ok() && inlined(&pin.key.cid()).is_none()
        });
        let of_sample = pick(claimed.collect()).map(|pin| pin.key.clone());
        let mut cursor = position.iter().fold(TrackedCursor::all(), TrackedCursor::after);
        let others = self.pinset.read(move |store| Ok(cursor.next_page(store, OTHER_PINS)?)).await?;
        *position = others.get(OTHER_PINS - 1).map(|last| last.key.clone());
        let mut others = self.statuses(peer, others.into_iter().map(|other| other.key).collect()).await?;
        others.retain(|(_, status)| *status == TrackerStatus::Pinned);

        let source = self.content.source(peer).ok_or(ApiError::NotReady)?;
        let mut result = CheckResult::Unchecked;
        for (pin, _) in self
            .pinset
            .pins_of(Vec::from_iter(BTreeSet::from_iter(
                [of_sample, pick(others).map(|(key, _)| key)].into_iter().flatten(),
            )))
            .await?
        {
            match check_pin(&*source, &pin, received).await {
                CheckResult::Unchecked => {}
                CheckResult::Passed => result = CheckResult::Passed,
                CheckResult::Failed(_)
                    if matches!(
                        self.statuses(peer, vec![pin.key()]).await.as_deref(),
                        Ok([(_, TrackerStatus::Remote | TrackerStatus::Unpinned)])
                    ) =>
                {
                    return Ok(CheckResult::Unanswered(
                        "it has dropped a pin that it had just claimed".to_owned(),
                    ));
                }
                other => return Ok(other),
            }
        }
        Ok(result)
    }

    pub(crate) async fn report(&self) -> Result<FollowersReport, ApiError> {
        if self.roster.is_follower {
            return Err(ApiError::Impossible {
                what: "list the followers",
                cause: "this peer is one; ask a trusted peer".to_owned(),
            });
        }
        self.read_pings();
        let is_stale =
            |it: &Follower| it.is_checkable() && it.asked.is_none_or(|at| at.elapsed() >= REFRESH_LIMIT);
        let stale = BTreeSet::from_iter(
            self.followers.lock().iter().filter(|(_, it)| is_stale(it)).map(|(peer, it)| (it.asked, *peer)),
        );
        join_all(Vec::from_iter(
            stale
                .into_iter()
                .take(REFRESHED)
                .map(|(_, peer)| timeout(REFRESH_LIMIT, self.ask_for_share(peer))),
        ))
        .await;
        let mut report =
            FollowersReport { is_open: self.roster.is_collaborative(), ..FollowersReport::default() };
        if self.followers.lock().is_empty() {
            report.coverage[0] =
                self.pinset.view(cluster_core::pinset::counters::Counters::load).await?.pins();
            return Ok(report);
        }
        let sample = self.sampler.sample().await?;
        let followers = self.followers.lock();
        let counted = followers
            .values()
            .filter(|it| matches!(it.info.result, CheckResult::Passed | CheckResult::Unchecked));
        for pin in &sample.pins {
            report.coverage[counted
                .clone()
                .filter(|it| it.held.binary_search(&pin.fingerprint()).is_ok())
                .take(3)
                .count()] += 1;
        }
        report.is_estimate = sample.total > sample.pins.len() as u64;
        report.coverage = report.coverage.map(|pins| pins * sample.total / sample.pins.len().max(1) as u64);
        let rounded_off = sample.total - report.coverage.iter().sum::<u64>();
        report.coverage.iter_mut().max().into_iter().for_each(|largest| *largest += rounded_off);
        report.followers = followers.iter().map(|(peer, it)| (*peer, it.info.clone())).collect();
        Ok(report)
    }
}
