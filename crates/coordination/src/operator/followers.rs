//! Opens the cluster to followers, closes it, and reports on them (reference/followers.md#opening-a-cluster).

use super::{invitations::is_loopback, opening::Opening, peer_queries::QueryHandler};
use crate::{
    PlaceOn, SpotChecker, follower_config, followers::add_root_coverage, pinset_reader::PinsetReader,
};
use cluster_core::{
    pinset::counters::{Counter, Counters},
    ports::{
        FollowerApi, InvitationApi, Network, SecretApi,
        cluster_api::{Answer, ApiError},
        follower_api::{FollowerHealth, FollowersReport, Opened},
        secret_api::{RotateOptions, SecretStatus},
    },
    release::Release,
    tables::Collaborative,
};
use std::sync::Arc;

pub(crate) struct FollowerService {
    /// A published configuration has what this tells a peer that joins.
    pub(crate) queries: Arc<QueryHandler>,
    pub(crate) opening: Arc<Opening>,
    pub(crate) pinset: Arc<PinsetReader>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) spot_checker: Arc<SpotChecker>,
}

impl FollowerApi for FollowerService {
    fn open(&self, force: bool) -> Answer<'_, Opened> {
        Box::pin(async move {
            let QueryHandler { roster, config, tables, invitations, .. } = &*self.queries;
            if config.keyring.is_none() {
                let cause =
                    "without cluster.secret, only trusted peers get content. Give all peers a secret first"
                        .to_owned();
                return Err(ApiError::Impossible { what: "open the cluster", cause });
            }
            roster.require(Release::PREVIOUS).await?;
            let mut invited = self.opening.invite(true, force).await?;
            let writers = invitations.writers().await?;
            if roster.place_on == PlaceOn::Untrusted {
                invited.notes.push("pin_only_on_untrusted_peers is set, so pins are allocated to followers, and their copies count.".to_owned());
            } else if !roster.is_collaborative() {
                tables.set::<Collaborative>((), true).await?;
            }

            let names = roster.names_of(&writers);
            invited.notes.push(format!("Only these peers can change the pinset: {names}. If one is not yours, remove it with `peers rm --forget`."));
            let counters = self.pinset.view(Counters::load).await?;
            let is_misplaced =
                |counter: &Counter| matches!(counter, Counter::Peer(peer) if roster.is_volunteer(peer));
            if let copies @ 1.. = counters
                .iter()
                .filter(|(counter, _)| is_misplaced(counter))
                .map(|(_, pins)| pins)
                .sum::<u64>()
            {
                invited.notes.push(format!("Copies that were allocated to followers ({copies}) now move to trusted peers: see `health content`."));
            }
            if roster.last_ping(&roster.local).ipfs_id == Some(roster.local) {
                invited.notes.push(
                    "This peer's node is private, so followers that run Go get no content from it."
                        .to_owned(),
                );
            }
            let min = roster.default_replication().min;
            if roster.is_collaborative() && usize::try_from(min).is_ok_and(|min| min > writers.len()) {
                invited.notes.push(format!("replication_factor_min is {min}, and only trusted peers count now: lower it, or new pins are refused."));
            }

            let mut addresses = self.network.local_addresses();
            addresses.extend(writers.iter().flat_map(|peer| self.network.addresses_of(peer)));
            if !addresses.iter().all(is_loopback) {
                addresses.retain(|address| !is_loopback(address));
            }
            Ok(Opened {
                token: invited.word,
                notes: invited.notes,
                config: follower_config(
                    config.keyring.as_ref().map(|keyring| keyring.current()).as_ref(),
                    &addresses,
                    &self.queries.settings(),
                ),
            })
        })
    }

    fn close(&self) -> Answer<'_, SecretStatus> {
        Box::pin(async move {
            let QueryHandler { tables, secrets, .. } = &*self.queries;
            if !tables.trust.is_restricted() {
                let cause = "it is not open to followers. `secret rotate` replaces its secret".to_owned();
                return Err(ApiError::Impossible { what: "close the cluster", cause });
            }
            // In this order, no volunteer is connected once its copies could count.
            let mut status = secrets.rotate(RotateOptions::default()).await?;
            tables.clear::<Collaborative>(()).await?;
            status.notes.push("The volunteers keep what they have fetched. Trust stays restricted, so new peers need `peers invite`.".to_owned());
            Ok(status)
        })
    }

    fn report(&self) -> Answer<'_, FollowersReport> {
        Box::pin(async move {
            let mut report = self.spot_checker.report().await?;
            add_root_coverage(&self.queries.share_keeper.sharding, &mut report).await.map(|()| report)
        })
    }

    fn health(&self) -> Answer<'_, FollowerHealth> {
        Box::pin(self.queries.share_keeper.health())
    }
}
