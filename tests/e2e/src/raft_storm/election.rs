//! Finds the leader, and waits for a new one after a fault.

use super::{
    cluster::Cluster,
    rest_apis::{Connections, RestApis},
};
use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use std::time::{Duration, Instant};

/// How long a peer may take to answer `GET /health/raft`.
const TIMEOUT: Duration = Duration::from_millis(500);
/// Pause between two checks for a new leader.
const POLL: Duration = Duration::from_millis(3);

/// The state of Raft as a peer reports it.
#[derive(Debug, Clone)]
pub(super) struct RaftStatus {
    pub(super) leader: Option<usize>,
    pub(super) term: u64,
    pub(super) leads: bool,
    pub(super) is_ready: bool,
    pub(super) voters: usize,
}

/// A leader and its followers.
#[derive(Debug, Clone)]
pub(super) struct Leadership {
    pub(super) leader: usize,
    pub(super) term: u64,
    pub(super) followers: Vec<usize>,
}

/// Asks peers for the state of Raft.
pub(super) struct Watch<'a> {
    connections: Connections<'a>,
}

impl<'a> Watch<'a> {
    pub(super) fn new(apis: &'a RestApis) -> Self {
        Self { connections: Connections::new(apis, TIMEOUT) }
    }

    /// Queries one peer's Raft state.
    ///
    /// # Errors
    /// When it does not answer.
    pub(super) fn status_of(&mut self, cluster: &Cluster, peer: usize) -> Result<RaftStatus> {
        let (kills, mut connection) = self.connections.to(peer)?;
        let response = connection.request("GET", "/health/raft")?;
        self.connections.keep(peer, (kills, connection));
        ensure!(response.status == 200, "GET /health/raft of peer {peer}: status {}", response.status);
        let health: Value = serde_json::from_slice(&response.body)?;
        let members = health["members"].as_array().into_iter().flatten();
        Ok(RaftStatus {
            leader: health["leader"].as_str().and_then(|id| cluster.number_of(id)),
            term: health["term"].as_u64().context("no term")?,
            leads: health["state"] == "leader",
            is_ready: health["ready"] == true,
            voters: members.filter(|member| member["role"] == "voter").count(),
        })
    }

    /// Returns the leader if a majority follows it. The peers are asked one after the other, so the result may be
    /// outdated.
    pub(super) fn leadership(&mut self, cluster: &Cluster) -> Option<Leadership> {
        let running = (0..cluster.all.members.len()).filter(|peer| cluster.runs(*peer));
        let statuses: Vec<(usize, RaftStatus)> =
            running.filter_map(|peer| Some((peer, self.status_of(cluster, peer).ok()?))).collect();
        let leaders = statuses.iter().filter(|(_, status)| status.leads);
        let (leader, RaftStatus { term, .. }) = leaders.max_by_key(|(_, status)| status.term)?;
        let follows = |status: &RaftStatus| status.term == *term && status.leader == Some(*leader);
        let followers = statuses
            .iter()
            .filter(|(peer, status)| peer != leader && follows(status) && status.is_ready)
            .map(|(peer, _)| *peer)
            .collect::<Vec<_>>();
        let is_majority = followers.len() + 1 > cluster.all.members.len() / 2;
        is_majority.then_some(Leadership { leader: *leader, term: *term, followers })
    }

    /// Returns the followers that a fault has left without their leader, provided they form a connected majority and so
    /// must elect a new one.
    pub(super) fn left_without_leader(&self, cluster: &Cluster, before: &Leadership) -> Option<Vec<usize>> {
        let left = |peer: usize| -> Vec<usize> {
            let reachable = cluster.reachable_from(peer);
            let followers = before.followers.iter().copied();
            followers.filter(|follower| reachable.contains(follower)).collect()
        };
        let majority = cluster.all.members.len() / 2 + 1;
        before
            .followers
            .iter()
            .map(|peer| left(*peer))
            .find(|left| left.len() >= majority && !cluster.reachable_from(left[0]).contains(&before.leader))
    }

    /// Waits until a peer in `left` reports a reachable leader with a later term, and returns when that happened.
    /// Returns `None` on timeout.
    pub(super) fn until_new_leader(
        &mut self,
        cluster: &Cluster,
        before: &Leadership,
        left: &[usize],
        until: Instant,
    ) -> Option<Instant> {
        let reachable = cluster.reachable_from(left[0]);
        while Instant::now() < until {
            for peer in left {
                let Ok(status) = self.status_of(cluster, *peer) else { continue };
                let is_here = status.leader.is_some_and(|leader| reachable.contains(&leader));
                if status.term > before.term && is_here {
                    return Some(Instant::now());
                }
            }
            std::thread::sleep(POLL);
        }
        None
    }
}
