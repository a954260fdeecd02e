//! Asks the peers about their disks (reference/disks.md).

use crate::{
    Topic, TopicRpc,
    roster::{Roster, peer_query::PeerQuery},
};
use cluster_core::{
    PeerId,
    disk::{DiskAction, DiskReport, DiskStatus},
    ports::{
        BoxFuture, DiskApi,
        cluster_api::{Answer, ApiError},
        repair_api::Problem,
    },
    tables::Audience,
};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};

/// The question `null` is answered with [`DiskReport`]s. An action and a path are answered with an error text, or `null`.
pub const DISKS: Topic = Topic { name: "disks", audience: Audience::Guarded };

/// A peer answers from memory, and `health content` must not wait long for a frozen one.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) struct DiskService(pub(crate) Arc<TopicRpc>);

impl DiskApi for DiskService {
    fn list(&self, is_local: bool) -> BoxFuture<'_, Vec<DiskReport>> {
        Box::pin(async move {
            let Some(own) = self.0.ask_self(DISKS, Value::Null) else { return Vec::new() };
            let others =
                if is_local { Vec::new() } else { self.0.ask_within(ANSWER_LIMIT, DISKS, Value::Null).await };
            [own]
                .into_iter()
                .chain(others)
                .flat_map(serde_json::from_value::<Vec<DiskReport>>)
                .flatten()
                .collect()
        })
    }

    fn change(&self, action: DiskAction, path: String) -> Answer<'_, ()> {
        Box::pin(async move {
            let rpc = self.0.clone();
            match cluster_runtime::blocking(move || rpc.ask_self(DISKS, json!([action, path]))).await {
                Ok(Some(Value::Null)) => Ok(()),
                Ok(Some(Value::String(refusal))) => {
                    Err(ApiError::Impossible { what: "change the disk", cause: refusal })
                }
                _ => Err(ApiError::NotReady),
            }
        })
    }
}

impl DiskService {
    pub(crate) async fn problems(&self) -> Vec<Problem> {
        let failed = self.list(false).await.into_iter().filter(|disk| disk.status == DiskStatus::Failed);
        failed
            .map(|disk| {
                Problem::general(format!(
                    "the disk {} of {} has failed: {}",
                    disk.path, disk.peername, disk.fault
                ))
            })
            .collect()
    }
}

/// Returns the path of a failed disk of `peer`.
pub(crate) async fn failed_of(roster: &Roster, peer: PeerId) -> Option<String> {
    let question = PeerQuery::Counterpart { topic: DISKS.name.to_owned(), question: Value::Null };
    let disks: Vec<DiskReport> = question.ask(roster.local, &*roster.calls(peer)).await.ok()?;
    disks.into_iter().find(|disk| disk.status == DiskStatus::Failed).map(|disk| disk.path)
}
