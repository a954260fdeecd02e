//! Pins and unpins many CIDs.

use anyhow::{Result, ensure};
use cluster_client::{
    Client,
    api_types::{BulkAction, BulkChange},
};

/// Number of changes in one request.
const AT_ONCE: usize = 1000;

/// Does `op` to all `cids`.
///
/// # Errors
/// When a change is refused.
pub async fn change(client: &Client, op: BulkAction, cids: impl IntoIterator<Item = String>) -> Result<()> {
    let changes = Vec::from_iter(cids.into_iter().map(|cid| BulkChange {
        op,
        cid: cid.into(),
        ..BulkChange::default()
    }));
    for changes in changes.chunks(AT_ONCE) {
        let mut outcomes = client.change(changes).await?;
        while let Some(outcome) = outcomes.next().await {
            let outcome = outcome?;
            ensure!(outcome.code == 200, "{outcome:?}");
        }
    }
    Ok(())
}
