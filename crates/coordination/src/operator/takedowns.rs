//! Denies a block on all peers, and allows it again (reference/takedowns.md).

use crate::{PinService, Tables, roster::Roster};
use cluster_core::{
    access::Caller,
    ports::{
        TakedownApi,
        cluster_api::{Answer, ApiError},
        content::LongCid,
    },
    tables::{Denied, DenyReasons, Rows, Write},
    takedown::{Takedown, Takedowns, double_hash},
};
use cluster_ipns::Denylist;
use cluster_runtime::now;
use std::{sync::Arc, time::Duration};

const FOLLOWERS_MAY_KEEP: &str =
    "followers get it no more, but nothing can force those that have a copy to drop it";

const CONFIRM_LIMIT: Duration = Duration::from_secs(3);

pub(crate) struct TakedownService {
    pub(crate) roster: Arc<Roster>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) pin_service: Arc<PinService>,
}

impl TakedownApi for TakedownService {
    fn deny(&self, cid: LongCid, reason: Option<String>, by: Caller) -> Answer<'_, Vec<String>> {
        Box::pin(async move {
            if Denylist::is_exempt(&cid) {
                return Err(ApiError::Impossible {
                    what: "deny it",
                    cause: "it is empty, and part of much other content".to_owned(),
                });
            }
            let key = double_hash(&cid);
            let name = by.name.as_deref().unwrap_or_default().to_owned();
            let row =
                reason.clone().map(|reason| Takedown { cid: cid.to_string(), reason, by: name, time: now() });
            let writes = |known: &Rows| match &row {
                Some(row) if row.reason.is_empty() && known.has::<Denied>(&key) => {
                    Ok(vec![Write::set::<Denied>(&key, true)])
                }
                Some(row) => Ok(vec![Write::set::<Denied>(&key, true), Write::put::<DenyReasons>(&key, row)]),
                None if known.has::<Denied>(&key) => {
                    Ok(vec![Write::set::<Denied>(&key, false), Write::delete::<DenyReasons>(&key)])
                }
                None => Err(ApiError::NotFound(format!("{cid} is not denied"))),
            };
            self.tables.write(writes).await?;
            self.pin_service.audit.record_takedown(&by, cid.to_string(), reason);
            Ok(if row.is_some() { Box::pin(self.who_may_still_serve()).await } else { Vec::new() })
        })
    }

    fn list(&self) -> Vec<Takedown> {
        let mut all = Vec::from_iter(self.roster.rows().list::<DenyReasons>().map(|(_, row)| row));
        all.sort_by_key(|row| row.time);
        all
    }

    fn denied(&self) -> &Takedowns {
        &self.roster.takedowns
    }
}

impl TakedownService {
    async fn who_may_still_serve(&self) -> Vec<String> {
        let roster = &self.roster;
        let running = self.roster.running();
        // A peer that has just been cut off still counts as heard, so each must confirm.
        let asked = roster
            .known_writers([])
            .into_iter()
            .filter(|peer| *peer != roster.local && running.contains(peer) && !roster.is_go_peer(peer));
        let unconfirmed = |peer| async move {
            let synced = tokio::time::timeout(CONFIRM_LIMIT, self.tables.exchange_with(vec![peer])).await;
            synced.unwrap_or_default().is_empty().then_some(peer)
        };
        let silent = Vec::from_iter(
            futures_util::future::join_all(asked.map(unconfirmed)).await.into_iter().flatten(),
        );
        let warning = |peer| {
            let ping = roster.last_ping(&peer);
            let name = roster.name_of(&peer);
            Some(match ping.report {
                _ if !running.contains(&peer) || silent.contains(&peer) => {
                    format!("{name} does not respond, and stops serving it only once it is back in touch")
                }
                None => format!("{name} is a Go peer: add the CID to a denylist of its Kubo"),
                Some(report) if report.public_node || ping.has_node(&peer) => return None,
                Some(_) => format!(
                    "the Kubo of {name} still serves it, unless its folder denylists links to that peer's file takedowns.deny (Kubo 0.24 or later)"
                ),
            })
        };
        std::collections::BTreeSet::from_iter(roster.known_writers([]).into_iter().chain([roster.local]))
            .into_iter()
            .filter_map(warning)
            .chain(
                (!roster.known_followers().is_empty() || roster.is_collaborative())
                    .then(|| FOLLOWERS_MAY_KEEP.to_owned()),
            )
            .collect()
    }
}
