//! Finds out what the planner needs to know: from pings and counters, from the peers, and from the pinset.

use super::RepairService;
use super::live_copies::Living;
use crate::{
    roster::{
        inventory_query::{InventoryQuery, Root},
        peer_query::NO_SUCH_METHOD,
    },
    status::PinCall,
};
use cluster_core::{
    PeerId, Pin, PinKey, StatusFilter, TrackerStatus,
    pinset::{
        counters::{Counter, Counters},
        holder_sets::HolderSet,
        mutation::{IRREGULAR, peer_prefix},
    },
    placement::{PeerSpace, PeerSpaces},
    planner::{CopyState, PageRequest, PinCopies, Seen, Situation, Source},
    ports::{
        cluster_api::{ApiError, PinStatusOnPeer},
        ipfs_connector::{RepoStat, says_damaged, says_no_room, says_not_fetched},
        rpc::{CallError, Holdings},
    },
    tables::{Paused, Rebalancing},
};
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    time::Duration,
};

/// How long a peer may take to say what it holds.
const ANSWER_LIMIT: Duration = Duration::from_secs(15);

/// What a running peer has answered. A Go peer tells only its space.
pub(super) struct Answer {
    pub(super) repo: RepoStat,
    pub(super) holdings: Option<Holdings>,
}

pub(super) type Answers = BTreeMap<PeerId, Answer>;

impl RepairService {
    pub(super) async fn counters(&self) -> Result<Counters, ApiError> {
        self.pinset.read(|store| Ok(Counters::load(&*store.snapshot()?)?)).await
    }

    pub(super) async fn counters_and_sets(&self) -> Result<(Counters, Vec<(HolderSet, u64)>), ApiError> {
        let both = self.pinset.read(|store| {
            let view = store.snapshot()?;
            Ok((Counters::load(&*view)?, HolderSet::load_all(&*view)?))
        });
        both.await
    }

    pub(super) fn situation(&self, counters: &Counters) -> Situation {
        let roster = &self.roster;
        let running = self.roster.running();
        let rows = self.roster.rows();
        let leaving = roster.leaving();
        let is_listed = roster.listed();
        let holders = counters.iter().filter_map(|(counter, _)| match counter {
            Counter::Peer(peer) => Some(peer),
            _ => None,
        });
        let see = |peer: PeerId| {
            let report = if peer == roster.local {
                self.informers.own_report()
            } else {
                roster.last_ping(&peer).report
            };
            let is_foreign = report.is_none();
            let report = report.unwrap_or_default();
            let seen = Seen {
                state: roster.state(&peer),
                is_trusted: roster.is_trusted(&peer) && is_listed(&peer),
                is_leaving: leaving.contains(&peer)
                    || roster.is_forgotten(&peer)
                    || roster.is_volunteer(&peer),
                is_foreign,
                candidacy: report.candidacy(),
                misfits: report.misfits,
                pins: counters.get(Counter::Peer(peer)),
            };
            (peer, seen)
        };
        Situation {
            peers: holders
                .filter(|peer| !running.contains(peer))
                .chain(running.iter().copied())
                .filter(|peer| {
                    *peer == roster.local
                        || counters.get(Counter::Peer(*peer)) > 0
                        || !roster.is_volunteer(peer)
                })
                .map(see)
                .collect(),
            irregular: counters.get(Counter::Irregular),
            is_paused: rows.has::<Paused>(&()),
            is_rebalancing: rows.has::<Rebalancing>(&()),
            wall: cluster_runtime::now(),
        }
    }

    /// Asks those peers that are up and that `admit` accepts what they hold. Those that do not answer are left out.
    pub(super) async fn ask(&self, situation: &Situation, admit: impl Fn(&PeerId) -> bool) -> Answers {
        let call = async |peer: PeerId| {
            if !self.roster.is_go_peer(&peer) {
                match self.roster.calls(peer).holdings().await {
                    Err(CallError::Failed { message }) if message.starts_with(NO_SUCH_METHOD) => {}
                    answer => {
                        return answer
                            .map(|holdings| Answer { repo: holdings.repo, holdings: Some(holdings) });
                    }
                }
            }
            Ok(Answer { repo: self.roster.calls(peer).repo_stat().await?, holdings: None })
        };
        let ask = async |peer: PeerId| match call(peer).await {
            // Its connection may have been replaced during the call.
            Err(_) if self.roster.state(&peer).is_reachable() => call(peer).await,
            answer => answer,
        };
        let up = Vec::from_iter(
            situation
                .peers
                .iter()
                .filter(|(peer, seen)| seen.state.is_up() && admit(peer))
                .map(|(peer, _)| *peer),
        );
        let answers = join_all(up.iter().map(|peer| tokio::time::timeout(ANSWER_LIMIT, ask(*peer)))).await;
        up.into_iter().zip(answers).filter_map(|(peer, answer)| Some((peer, answer.ok()?.ok()?))).collect()
    }

    /// Finds the peers whose copies of `sets` count as living.
    pub(super) async fn living(
        &self,
        situation: &Situation,
        answers: &Answers,
        sets: &[(HolderSet, u64)],
    ) -> Living {
        let roster = &*self.roster;
        let counted = answers.keys().filter(|peer| !roster.is_volunteer(peer));
        let mut living = Living {
            daemons: counted.map(|peer| (*peer, self.daemon_of(peer))).collect(),
            hold_all: answers.keys().copied().filter(|peer| roster.holds_all(peer)).collect(),
            presumed: Vec::new(),
            losses: Vec::new(),
            layout: roster.layout_of(situation.peers.keys().chain(&roster.possible_holders())),
        };
        // Which pins these lack is not known yet.
        let is_incomplete =
            |answer: &Answer| answer.holdings.as_ref().is_some_and(|has| has.pinned < has.assigned);
        let incomplete = Vec::from_iter(answers.keys().copied().filter(|peer| is_incomplete(&answers[peer])));
        let short = sets.iter().filter(|(set, pins)| *pins > 0 && living.copies(set, &incomplete) < set.min);
        let mut needed = BTreeSet::from_iter(short.flat_map(|(set, _)| set.peers.iter().copied()));
        needed.retain(|peer| {
            let is_up = situation.peers.get(peer).is_some_and(|seen| seen.state.is_up());
            is_up && !answers.contains_key(peer) && !roster.is_volunteer(peer)
        });
        let cut_off = needed.into_iter().map(|peer| async move {
            let state = roster.state(&peer);
            let is_reached = |(_, has_reached): &(PeerId, Option<bool>)| *has_reached == Some(true);
            let is_cut_off = state.is_partitioned()
                || (!state.is_reachable() && roster.probe_indirectly(peer).await.iter().any(is_reached));
            is_cut_off.then_some(peer)
        });
        living.presumed.extend(join_all(cut_off).await.into_iter().flatten());
        living.daemons.extend(living.presumed.iter().map(|peer| (*peer, self.daemon_of(peer))));
        living
    }

    pub(super) fn daemon_of(&self, peer: &PeerId) -> PeerId {
        self.roster.last_ping(peer).ipfs_id.unwrap_or(*peer)
    }

    pub(super) fn spaces(&self, situation: &Situation, answers: &Answers) -> PeerSpaces {
        let eligible = self.roster.eligible(&[]);
        let space = |(peer, Answer { repo, holdings }): (&PeerId, &Answer)| {
            let space = PeerSpace {
                daemon: self.daemon_of(peer),
                capacity: repo.storage_max,
                free: repo.storage_max.saturating_sub(repo.repo_size),
                held: holdings.as_ref().map(Holdings::stored_bytes),
                shares_blocks: holdings.as_ref().is_some_and(|holdings| holdings.bytes > repo.repo_size),
                is_measuring: holdings
                    .as_ref()
                    .is_some_and(|holdings| holdings.unmeasured * 200 > holdings.pinned),
                // Kubo and a public node have IDs of their own.
                fetches_outside: self.daemon_of(peer) != *peer
                    || self.roster.last_ping(peer).report.is_some_and(|report| report.has_gateways),
                cut_off_from: Vec::new(),
                takes_pins: eligible.contains(peer),
                may_confirm: self.roster.may_confirm(peer) && self.roster.may_hold()(peer),
            };
            (*peer, space)
        };
        PeerSpaces {
            peers: answers.iter().map(space).collect(),
            layout: self.roster.layout_of(situation.peers.keys()),
        }
    }

    /// Like [`Self::spaces`], and asks each peer whom it cannot call.
    pub(super) async fn spaces_and_paths(&self, situation: &Situation) -> PeerSpaces {
        let mut spaces = self.spaces(situation, &self.ask(situation, |_| true).await);
        let ask = spaces.peers.iter_mut().map(|(peer, space)| async move {
            let routes = self.roster.routes_of(peer).await.into_iter();
            space
                .cut_off_from
                .extend(routes.filter(|(_, (_, route))| route.state.is_cut()).map(|(to, _)| to));
        });
        join_all(ask).await;
        spaces
    }

    /// Reads the keys of a page. Also returns the key after which the list goes on, unless it ends here.
    pub(super) async fn page(&self, request: PageRequest) -> Result<(Vec<PinKey>, Option<PinKey>), ApiError> {
        let PageRequest { source, after, limit } = request;
        let prefix = match source {
            Source::Allocated(peer) => peer_prefix(&peer),
            Source::Misfits(peer) if self.roster.has_failing_store(&peer) => peer_prefix(&peer),
            Source::Irregular => IRREGULAR.to_vec(),
            Source::Misfits(peer) => {
                let calls = self.roster.calls(peer);
                let failed = StatusFilter::of(&[TrackerStatus::PinError]);
                let pages = after
                    .map_or_else(|| calls.status_all(failed), |after| calls.statuses_after(failed, after));
                // If the peer does not answer, its next failure brings the planner back.
                let statuses = pages.map_ok(stream::iter).take_while(|page| std::future::ready(page.is_ok()));
                let statuses: Vec<_> =
                    statuses.flat_map(|page| stream::iter(page.ok()).flatten()).take(limit).collect().await;
                let last = statuses.last().filter(|_| statuses.len() == limit).map(|status| status.pin.key());
                let misfits = statuses.iter().filter(|status| says_no_room(&status.on_peer.error));
                return Ok((misfits.map(|status| status.pin.key()).collect(), last));
            }
        };
        let keys = self.pinset.indexed(prefix, after, limit).await?;
        let last = keys.last().filter(|_| keys.len() == limit).cloned();
        Ok((keys, last))
    }

    /// Asks the running holders of `pins` about their copies, with one call to each.
    pub(super) async fn ask_holders(&self, pins: Vec<Pin>, situation: &Situation) -> Vec<PinCopies> {
        let mut surveyed = Vec::from_iter(pins.into_iter().map(PinCopies::new));
        let up = situation.peers.iter().filter(|(_, seen)| seen.state.is_up()).map(|(peer, _)| *peer);
        let asked = up.map(|peer| {
            let held = surveyed.iter().enumerate().filter(|(_, found)| found.pin.allocations.contains(&peer));
            let (places, keys): (Vec<_>, Vec<_>) =
                held.map(|(place, found)| (place, found.pin.key())).unzip();
            async move { (peer, places, PinCall::ListedStatus.ask(&self.roster, peer, keys).await) }
        });
        for (peer, places, answers) in join_all(Vec::from_iter(asked)).await {
            let is_failing = self.roster.has_failing_store(&peer);
            for (place, answer) in places.into_iter().zip(answers) {
                let found = &mut surveyed[place];
                let Ok(status) = answer else { continue };
                let state = match state_of(&status.on_peer) {
                    state if is_failing && state != Some(CopyState::Complete) => Some(CopyState::NoRoom),
                    state => state,
                };
                found.copies.extend(state.map(|state| (peer, state)));
                found.size = found.size.max(status.on_peer.size);
            }
        }
        self.look_for_sources(&mut surveyed, situation).await;
        surveyed
            .iter_mut()
            .filter(|found| found.size == 0)
            .for_each(|found| found.size = self.pin_service.typical_size());
        surveyed
    }

    /// Adds the surplus copies of the pins that have no other complete copy. Where a complete copy cannot be fetched, has its
    /// holder check it: Kubo does not notice by itself that it sends a damaged block.
    async fn look_for_sources(&self, surveyed: &mut [PinCopies], situation: &Situation) {
        let is_any = |found: &PinCopies, state: fn(&CopyState) -> bool| found.copies.values().any(state);
        let orphans = surveyed.iter().filter(|found| !found.has_source());
        let orphans = Vec::from_iter(orphans.map(|found| Root::of(&found.pin)));
        let failing = Vec::from_iter(
            surveyed
                .iter()
                .filter(|found| is_any(found, |state| matches!(state, CopyState::NotFetched { .. }))),
        );
        let ask = async |peer: PeerId| {
            let suspects = Vec::from_iter(
                failing.iter().filter(|found| found.is_complete_on(&peer)).map(|found| Root::of(&found.pin)),
            );
            if !suspects.is_empty() {
                _ = InventoryQuery::Verify(suspects).put::<()>(&self.roster, peer).await;
            }
            (
                peer,
                if orphans.is_empty() {
                    Vec::new()
                } else {
                    self.surplus_on(peer, Some(orphans.clone())).await
                },
            )
        };
        let up = situation.peers.iter().filter(|(_, seen)| seen.state.is_up() && !seen.is_foreign);
        for (peer, surplus) in join_all(Vec::from_iter(up.map(|(peer, _)| ask(*peer)))).await {
            let surplus = HashSet::<PinKey>::from_iter(surplus.iter().map(Root::key));
            for found in
                surveyed.iter_mut().filter(|found| !surplus.is_empty() && surplus.contains(&found.pin.key()))
            {
                found.copies.insert(peer, CopyState::Complete);
            }
        }
    }

    /// Lists the complete surplus copies on `peer`; none if it does not answer.
    pub(super) async fn surplus_on(&self, peer: PeerId, among: Option<Vec<Root>>) -> Vec<Root> {
        InventoryQuery::Surplus(among).put(&self.roster, peer).await.ok().flatten().unwrap_or_default()
    }
}

fn state_of(status: &PinStatusOnPeer) -> Option<CopyState> {
    use TrackerStatus::{PinError, PinQueued, Pinned, Pinning, UnexpectedlyUnpinned};
    Some(match status.status {
        Pinned => CopyState::Complete,
        Pinning | PinQueued | UnexpectedlyUnpinned => CopyState::Fetching,
        PinError if says_no_room(&status.error) => CopyState::NoRoom,
        PinError if says_not_fetched(&status.error) || says_damaged(&status.error) => {
            CopyState::NotFetched { attempts: status.attempt_count }
        }
        _ => return None,
    })
}
