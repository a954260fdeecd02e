//! The job that drops tombstones once every writer has them (internals/tables.md#tombstones).

use super::Tables;
use crate::sync::tables::anti_entropy::Exchanged;
use cluster_core::{
    PeerId, UnixMillis,
    ports::cluster_api::ApiError,
    tables::{Change, Retired, comparing::Scope, stored},
};
use futures_util::{StreamExt, stream};
use std::{collections::BTreeSet, time::Duration};

/// How many peers are asked at once.
pub(super) const ASKED_AT_ONCE: usize = 32;

/// The shortest pause between two tries.
const DELAY: Duration = Duration::from_secs(1);

/// The interval while more tombstones are due than one change drops. The other writers drop as many with each comparison.
const BACKLOG_INTERVAL: Duration = Duration::from_secs(3);

impl Tables {
    pub(super) async fn drop_tombstones(&self) {
        let interval = (self.tombstone_age / 2).max(DELAY);
        let mut has_told = false;
        let mut has_backlog = false;
        loop {
            tokio::time::sleep(if has_backlog { interval.min(BACKLOG_INTERVAL) } else { interval }).await;
            // If this fails, the next round tries again.
            let outcomes = [
                self.drop_what_is_due(Scope::Small, &mut has_told).await,
                self.drop_what_is_due(Scope::WithPins, &mut true).await,
                self.drop_what_is_due(Scope::Public, &mut true).await,
            ];
            has_backlog = outcomes.iter().any(|outcome| matches!(outcome, Ok(true)));
        }
    }

    /// Returns whether some were dropped, and more are due. `has_told` is whether the log says already that tombstones are kept.
    async fn drop_what_is_due(&self, scope: Scope, has_told: &mut bool) -> Result<bool, ApiError> {
        let roster = &self.roster;
        roster.check_may_write()?;
        if !self.is_first_writer() {
            return Ok(false);
        }
        let writers = self.other_writers().await?;
        let authors = Vec::from_iter(writers.iter().copied().chain(roster.rows().keys::<Retired>()));
        let limit = UnixMillis(roster.expiry_time().0.saturating_sub(self.tombstone_age.as_millis() as u64));
        let due_floors = |authors: Vec<PeerId>| {
            self.pinset.view(move |view| {
                let mut floors = stored::due_floors(view, limit, &authors)?;
                floors.retain(|table, _| scope.has(table));
                Ok(floors)
            })
        };
        let floors = due_floors(authors.clone()).await?;
        if floors.is_empty() {
            return Ok(false);
        }
        let is_safe = match roster.is_raft {
            // Every member applies the log in the same order.
            true => true,
            // After the first round, each has the tombstones, and writes only above the floor. The second fetches what it
            // has written until then.
            false => {
                self.exchange_all_with(&writers, scope).await
                    && self.exchange_all_with(&writers, scope).await
                    && self.other_writers().await? == writers
            }
        };
        if is_safe {
            self.consensus.change_tables(Change { floors, ..Change::default() }).await?;
            if scope == Scope::Small {
                tracing::info!(target: "cluster", "dropped the tombstones of revoked tokens and ended invitations");
            }
        } else if !*has_told {
            tracing::info!(target: "cluster", "keeping the tombstones of revoked tokens: a writer is away");
        }
        *has_told = !is_safe;
        Ok(is_safe && !due_floors(authors).await?.is_empty())
    }

    async fn other_writers(&self) -> Result<BTreeSet<PeerId>, ApiError> {
        let mut writers = match self.roster.is_raft {
            true => self.roster.members().into_iter().collect(),
            false => self.roster.known_writers(self.pinset.holders().await?),
        };
        writers.remove(&self.roster.local);
        Ok(writers)
    }

    pub(super) async fn exchange_all_with(&self, writers: &BTreeSet<PeerId>, scope: Scope) -> bool {
        let exchanges = Vec::from_iter(writers.iter().map(|writer| self.exchange(*writer, scope)));
        let exchanged: Vec<_> = stream::iter(exchanges).buffer_unordered(ASKED_AT_ONCE).collect().await;
        exchanged.iter().all(|exchanged| *exchanged == Some(Exchanged::All))
    }
}
