//! The parameters `limit` and `cursor` of lists (reference/rest-api.md#pages-and-searches).
//!
//! A cursor consists of a digest of the search and a position in its results.

use cluster_api_server::query::Query;
use data_encoding::BASE64URL_NOPAD;

const MAX_LIMIT: usize = 1000;

/// An invalid query parameter. The error message is returned in a 400 response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PagingError {
    #[error("limit must be a number from 1 to {MAX_LIMIT}")]
    Limit,
    #[error("the cursor is not valid: pass the exact value of the previous page's X-Next-Cursor header")]
    Cursor,
    #[error("the cursor belongs to another search or filter: start again without a cursor")]
    OtherCursor,
}

/// The requested page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Paging {
    /// Maximum number of entries on the page.
    pub(crate) limit: usize,
    /// The position to resume after; `None` for the first page.
    pub(crate) after: Option<Vec<u8>>,
}

impl Paging {
    /// Returns whether the query asks for pagination, by setting `limit` or `cursor`.
    pub(crate) fn is_requested(query: &Query<'_>) -> bool {
        query.get("limit").is_some() || query.get("cursor").is_some()
    }

    /// Returns the requested page, or `None` if the query requests all results. `digest` identifies the search.
    pub(crate) fn parse(query: &Query<'_>, digest: [u8; 8]) -> Result<Option<Self>, PagingError> {
        let limit = match query.get("limit") {
            Some(text) => Some(
                text.parse()
                    .ok()
                    .filter(|limit| (1..=MAX_LIMIT).contains(limit))
                    .ok_or(PagingError::Limit)?,
            ),
            None => None,
        };
        let after = match query.get("cursor") {
            Some(text) => {
                let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).map_err(|_| PagingError::Cursor)?;
                let (of, position) = bytes.split_at_checked(digest.len()).ok_or(PagingError::Cursor)?;
                if of != digest {
                    return Err(PagingError::OtherCursor);
                }
                Some(position.to_vec())
            }
            None => None,
        };
        Ok(Self::is_requested(query).then(|| Self { limit: limit.unwrap_or(MAX_LIMIT), after }))
    }
}

pub(crate) fn cursor(digest: [u8; 8], position: &[u8]) -> String {
    BASE64URL_NOPAD.encode(&[&digest, position].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(query: &str, digest: [u8; 8]) -> Result<Option<Paging>, PagingError> {
        Paging::parse(&Query::parse(Some(query)), digest)
    }

    #[test]
    fn a_cursor_is_valid_only_for_its_search() {
        assert_eq!(page("", [1; 8]), Ok(None));
        assert_eq!(page("limit=7", [1; 8]), Ok(Some(Paging { limit: 7, after: None })));
        let text = format!("cursor={}", cursor([1; 8], b"\0key"));
        assert_eq!(
            page(&text, [1; 8]),
            Ok(Some(Paging { limit: MAX_LIMIT, after: Some(b"\0key".to_vec()) }))
        );
        assert_eq!(page(&text, [2; 8]), Err(PagingError::OtherCursor));
        for bad in ["limit=0", "limit=1001", "limit=x", "limit=-1"] {
            assert_eq!(page(bad, [1; 8]), Err(PagingError::Limit), "{bad}");
        }
        for bad in ["cursor=%", "cursor=AAAA"] {
            assert_eq!(page(bad, [1; 8]), Err(PagingError::Cursor), "{bad}");
        }
    }
}
