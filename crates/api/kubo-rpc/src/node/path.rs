//! Reads the paths in arguments, and follows them.

use super::{error::CallError, multicodec::LIBP2P_KEY};
use crate::arguments::with_namespace;
use cluster_core::ports::content::DagScope;
use cluster_gateway::{GatewayParts, blocks::Blocks, error::GatewayError, target::trace};
use cluster_ipns::IpnsName;
use cluster_unixfs::{
    LongCid,
    cid_format::{self, DAG_PB},
    read::ReadError,
};

/// The most names in a path. One from standard input could have millions.
const MAX_NAMES: usize = 4096;

/// A path without `.` and `..`. Unlike that of a pin, it may begin with any CID.
pub(crate) struct ContentPath {
    pub(super) root: Root,
    /// The root as it was written.
    pub(super) root_text: String,
    pub(super) names: Vec<String>,
    pub(super) is_ipld: bool,
}

pub(super) enum Root {
    Cid(LongCid),
    Name(IpnsName),
}

/// Where a path ends.
pub(super) struct Found {
    pub(super) cid: LongCid,
    /// The names that lead to a value inside of that block.
    pub(super) inside: Vec<String>,
}

impl ContentPath {
    pub(crate) fn parse(text: &str) -> Result<Self, CallError> {
        const SHORT: &str = "path does not have enough components";
        let invalid = |why| CallError::Path { path: text.to_owned(), why };
        let whole = with_namespace(text);
        let mut parts = Vec::new();
        for part in whole.split('/') {
            match part {
                "" | "." => {}
                ".." => _ = parts.pop(),
                name => parts.push(name),
            }
            CallError::check_limit(parts.len(), MAX_NAMES, "names in a path")?;
        }
        let [namespace, first, ref names @ ..] = parts[..] else { return Err(invalid(SHORT)) };
        let no_cid = || invalid(if text.starts_with('/') { "invalid cid" } else { SHORT });
        let root = match namespace {
            "ipfs" | "ipld" => Root::Cid(cid_format::parse(first).ok_or_else(no_cid)?),
            "ipns" => Root::Name(first.parse().map_err(|_| match cid_format::parse(first) {
                Some(cid) if cid.codec() != LIBP2P_KEY => {
                    CallError::KeyCodec(LongCid::new_v1(LIBP2P_KEY, *cid.hash()).into())
                }
                _ => invalid("neither an IPNS key nor a domain"),
            })?),
            _ => return Err(invalid("unknown namespace")),
        };
        let names = names.iter().map(ToString::to_string).collect();
        Ok(Self { root, root_text: first.to_owned(), names, is_ipld: namespace == "ipld" })
    }

    pub(super) async fn follow(
        self,
        content: &GatewayParts,
        blocks: &mut Blocks,
    ) -> Result<Found, CallError> {
        let path = self.names.join("/").into_bytes();
        let (root, path) = match self.root {
            Root::Cid(cid) => (cid, path),
            Root::Name(name) => content.names.resolve(&name, &path).await.map(|to| (to.root, to.path))?,
        };
        if content.denylist.denies_path(&root, &path) {
            return Err(GatewayError::Denied.into());
        }
        // There, Kubo takes the names for the fields of dag-pb, as in `Links/0/Hash`.
        let by_fields = || CallError::LeftOut("/ipld/<dag-pb>/<field>".to_owned());
        blocks.begin(root, path.clone(), DagScope::Block);
        let trail = trace(blocks, root, &path).await.map_err(|error| match error {
            GatewayError::Read(
                ReadError::NoEntry { folder, .. }
                | ReadError::NotAFolder(folder)
                | ReadError::Malformed { cid: folder, .. },
            ) if self.is_ipld && folder.codec() == DAG_PB => by_fields(),
            GatewayError::Read(ReadError::NoEntry { folder, name })
                if folder.codec() != DAG_PB && self.names.last() == Some(&name) =>
            {
                CallError::NoKey(name)
            }
            GatewayError::Read(ReadError::Malformed { cid, cause }) if cid.codec() == DAG_PB => {
                let left_out = CallError::LeftOut("/ipfs/<dag-pb that is no UnixFS>/<name>".to_owned());
                CallError::During(format!("{cid}: {cause}"), left_out.into())
            }
            other => other.into(),
        })?;
        let before = trail.roots.iter().rev().skip(1);
        if self.is_ipld && before.clone().any(|cid| cid.codec() == DAG_PB) {
            return Err(by_fields());
        }
        let count = before.take_while(|cid| **cid == trail.cid).count();
        let mut inside =
            Vec::from_iter(String::from_utf8_lossy(&path).rsplit('/').take(count).map(str::to_owned));
        inside.reverse();
        Ok(Found { cid: trail.cid, inside })
    }
}

/// Writes each name with a slash before it.
pub(super) fn below(names: &[String]) -> String {
    names.iter().flat_map(|name| ["/", name]).collect()
}

pub(super) fn as_root(cid: &LongCid) -> Result<cluster_core::Cid, CallError> {
    cid_format::shorten(cid)
        .ok_or(CallError::Usage("the CID is too long to be pinned: pin a block that links to it"))
}
