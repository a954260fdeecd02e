//! Parsing of IPFS paths such as `/ipfs/<cid>/file`.

use crate::parse_cid;
use cid::Cid;

/// A client-supplied IPFS path: `/ipfs`, `/ipns` or `/ipld`, followed by one or more segments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IpfsPath {
    text: String,
    immutable: Option<Cid>,
}

/// The error returned when a string is not a valid IPFS path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid path \"{text}\": {reason}")]
pub struct PathError {
    text: String,
    reason: String,
}

impl IpfsPath {
    /// Parses `/ipfs/<cid>[/…]`, `/ipns/<name>[/…]` or `/ipld/<cid>[/…]`.
    ///
    /// # Errors
    /// When the namespace is unknown, the root is missing, or the root of `/ipfs` or `/ipld` is not a CID.
    pub fn parse(text: &str) -> Result<Self, PathError> {
        let fail = |reason: &str| PathError { text: text.to_owned(), reason: reason.to_owned() };
        let mut segments = text.split('/').filter(|s| !s.is_empty());
        if !text.starts_with('/') {
            return Err(fail("it does not start with a slash"));
        }
        let namespace = segments.next().ok_or_else(|| fail("it is empty"))?;
        let root = segments.next().ok_or_else(|| fail("it has nothing after the namespace"))?;
        let rest: Vec<&str> = segments.collect();
        let immutable = match namespace {
            "ipfs" | "ipld" => Some(parse_cid(root).map_err(|error| fail(&error.to_string()))?),
            "ipns" => None,
            _ => return Err(fail("the namespace is not ipfs, ipns or ipld")),
        };
        let mut clean = format!("/{namespace}/{root}");
        for segment in &rest {
            clean.push('/');
            clean.push_str(segment);
        }
        Ok(Self { text: clean, immutable: immutable.filter(|_| rest.is_empty()) })
    }

    /// Returns the CID if the path is just a root CID, which needs no resolving.
    pub fn as_cid(&self) -> Option<Cid> {
        self.immutable
    }

    /// Returns the path, without superfluous slashes.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}
