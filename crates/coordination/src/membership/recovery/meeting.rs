//! Records which writers have had the state of this store, as evidence for the day that one of them loses its own.

use super::{RETRIES, Recovery, log_failure};
use crate::roster::{
    inventory_query::InventoryQuery,
    peer_query::{PeerQuery, is_unknown},
};
use cluster_core::{
    PeerId,
    pinset::companions::{self, Companions},
    ports::cluster_api::ApiError,
};
use cluster_runtime::round;
use std::time::Duration;
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(500);

impl Recovery {
    /// Asks each running writer once for its companions. It never ends.
    pub(super) async fn meet_writers(&self) {
        let roster = &self.inventory.roster;
        let mut known = Companions::new();
        let mut delay = LOOK_EVERY;
        loop {
            sleep(delay).await;
            let mut unmet = roster.running();
            unmet.retain(|peer| {
                *peer != roster.local && roster.is_writer(peer) && !known.contains_key(&peer.to_string())
            });
            let has_met_all = unmet.is_empty()
                || round(Box::pin(self.meet(unmet, &mut known))).await.unwrap_or_else(log_failure);
            delay = if has_met_all { LOOK_EVERY } else { RETRIES.longer(delay) };
        }
    }

    /// Returns whether all of `writers` are companions now.
    async fn meet(&self, writers: Vec<PeerId>, known: &mut Companions) -> Result<bool, ApiError> {
        *known = self.inventory.companions().await?;
        if known.is_empty() {
            return Ok(false);
        }
        for writer in &writers {
            if known.contains_key(&writer.to_string()) {
                continue;
            }
            let mut new = self.companions_of(*writer).await;
            new.retain(|peer, _| !known.contains_key(peer));
            if !new.is_empty() {
                let stored = new.clone();
                self.inventory.pinset.read(move |store| Ok(companions::add(store, &stored)?)).await?;
                known.extend(new);
            }
        }
        Ok(writers.iter().all(|writer| known.contains_key(&writer.to_string())))
    }

    /// Returns none if `writer` has lost its state, or does not answer.
    async fn companions_of(&self, writer: PeerId) -> Companions {
        let roster = &self.inventory.roster;
        let only_itself = || Companions::from([self.inventory.as_companion(&writer)]);
        if roster.is_foreign(&writer) {
            return only_itself();
        }
        match PeerQuery::Inventory(InventoryQuery::Companions).ask(roster.local, &*roster.calls(writer)).await
        {
            Ok(companions) => companions,
            Err(error) if is_unknown(&error) => only_itself(),
            Err(_) => Companions::new(),
        }
    }
}
