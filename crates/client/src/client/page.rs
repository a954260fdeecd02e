//! Pagination of pin and status listings.

use super::{Call, Client};
use crate::ClientError;
use serde::de::DeserializeOwned;

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(not(feature = "exhaustive"), non_exhaustive)]
pub struct Page<T> {
    /// The entries, up to the requested limit. A page may be short or empty even if more pages follow.
    pub entries: Vec<T>,
    /// The cursor of the next page; `None` at the end.
    pub next: Option<String>,
}

impl Client {
    pub(super) async fn page<T: DeserializeOwned>(
        &self,
        call: Call,
        limit: usize,
        cursor: Option<&str>,
    ) -> Result<Page<T>, ClientError> {
        let limit = limit.to_string();
        let query = [("limit", limit.as_str())].into_iter().chain(cursor.map(|cursor| ("cursor", cursor)));
        let answer = self.send(call.query(query)).await?;
        let mut page =
            Page { entries: Vec::new(), next: answer.header(super::NEXT_CURSOR).map(str::to_owned) };
        let mut lines = answer.into_lines();
        while let Some(entry) = lines.next().await {
            page.entries.push(entry?);
        }
        Ok(page)
    }
}
