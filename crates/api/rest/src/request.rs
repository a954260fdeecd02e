//! Parses paths, queries and headers of requests.

pub(crate) mod conditions;
pub(crate) mod paging;
pub(crate) mod path;
pub(crate) mod pin_search;
pub(crate) mod time;
