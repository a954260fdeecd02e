//! `files/…`: the caller's file system on this peer (reference/files.md). The crate `mfs` does the editing.

pub(super) mod changing;
pub(super) mod reading;
pub(crate) mod to_files;
pub(super) mod writing;

use super::{error::CallError, output::Output, path::ContentPath, request::Request};
use crate::error::ProxyError;
use cluster_api_server::{admission::auth::caller, reply::Reply};
use cluster_core::{
    PinKey, PinKind,
    access::Scopes,
    claims::Owner,
    ports::{cluster_api::ApiError, datastore::Durability, files_api::FilesRequest},
};
use cluster_gateway::blocks::Blocks;
use cluster_mfs::{Dag, FilePath, FilesError, Format, Source, Tree};
use cluster_unixfs::{HashFunction, LongCid, Mtime, cid_format};

const FLUSH: &[&str] = &["flush", "f"];
const PARENTS: &[&str] = &["parents", "p"];

impl From<FilesError> for CallError {
    fn from(error: FilesError) -> Self {
        match error {
            FilesError::Api(error) => (*error).into(),
            other => Self::Files(other.into()),
        }
    }
}

/// Puts Kubo's words before an error. A refusal of the cluster keeps its status.
fn after(words: impl ToString, error: impl Into<CallError>) -> CallError {
    match error.into() {
        refusal @ CallError::Proxy(_) => refusal,
        error => CallError::During(words.to_string(), error.into()),
    }
}

fn source(blocks: Blocks) -> Source {
    Box::new(move |cid| {
        let mut blocks = blocks.clone();
        Box::pin(async move {
            blocks.get(cid).await.map_err(|error| FilesError::Source(CallError::from(error).into()))
        })
    })
}

/// Returns the last name of a path such as `/ipfs/<CID>/a`; `None` for a path in the file system.
fn name_of_content(text: &str) -> Option<String> {
    let ContentPath { root_text, mut names, .. } =
        ContentPath::parse(text).ok().filter(|_| text.starts_with('/') || text.contains(':'))?;
    names.pop().or(Some(root_text))
}

fn this_moment() -> Mtime {
    let millis = cluster_runtime::now().0;
    Mtime { seconds: (millis / 1000).cast_signed(), nanos: (millis % 1000) as u32 * 1_000_000 }
}

fn nothing() -> Output {
    Output::Whole(Reply::default())
}

impl Request {
    fn argument(&self, place: usize, name: &'static str) -> Result<String, CallError> {
        Ok(self.arguments.plain().into_iter().nth(place).ok_or(ProxyError::Missing { name })?)
    }

    fn file_path(&self, place: usize, name: &'static str) -> Result<FilePath, CallError> {
        Ok(self.argument(place, name)?.parse()?)
    }

    fn unsigned(&self, names: &[&'static str], if_negative: &'static str) -> Result<Option<u64>, CallError> {
        self.arguments.number(names)?.map(u64::try_from).transpose().or(Err(CallError::Usage(if_negative)))
    }

    fn cid_format(&self) -> Result<Option<Format>, CallError> {
        let hash = self.arguments.text(&["hash"]).map(HashFunction::from_name).transpose()?;
        match (self.arguments.number(&["cid-version", "cid-ver"])?, hash) {
            (None, None) => Ok(None),
            (Some(0), None) => Ok(Some(Format::Version0)),
            (None | Some(0 | 1), _) => Ok(Some(Format::Version1(hash.unwrap_or(HashFunction::SHA2_256)))),
            (Some(other), _) => Err(CallError::invalid("CID version", &other.to_string())),
        }
    }

    /// Returns the format that the settings `Import.…` ask for.
    fn default_format(&self) -> Result<Format, CallError> {
        let settings = self.node.import_settings();
        let hash = settings
            .get("HashFunction")
            .map_or(Ok(HashFunction::SHA2_256), |name| HashFunction::from_name(&name))?;
        Ok(if settings.0["CidVersion"] == 1 || hash != HashFunction::SHA2_256 {
            Format::Version1(hash)
        } else {
            Format::Version0
        })
    }

    /// A token that cannot unpin must not lose content in another way.
    fn check_may_replace(&self) -> Result<(), CallError> {
        Ok(caller(&self.head).check(Scopes::UNPIN, "overwrite or move a file").map_err(ApiError::from)?)
    }

    /// A file system is whole on one peer, which a sharded root probably does not fit on.
    async fn check_not_sharded(&self, cid: &LongCid) -> Result<(), CallError> {
        let Some(key) = cid_format::shorten(cid).as_ref().map(PinKey::from_cid) else { return Ok(()) };
        match self.service.cluster.pinset.allocation(key).await {
            Ok((pin, _)) if pin.kind == PinKind::Meta && caller(&self.head).tenant.is_none() => {
                Err(CallError::Usage(
                    "cp: the source is sharded, and MFS keeps everything on one peer: copy a path below it, or first make it \
                 whole with `cluster-ctl pin add --shard=false`",
                ))
            }
            _ => Ok(()),
        }
    }

    /// Opens the file system as it is now, without holding up changes.
    async fn tree_in(&self, dag: Dag) -> Result<Tree, CallError> {
        let owner = caller(&self.head).tenant.unwrap_or(Owner::Operator);
        Ok(Tree::at(dag, self.service.cluster.files()?.root(owner).await?))
    }

    async fn tree(&self) -> Result<Tree, CallError> {
        self.tree_in(Dag::new(source(self.blocks.clone()), None)).await
    }

    async fn begin_change(&self, action: &'static str, paths: String) -> Result<Dag, CallError> {
        let change = self
            .service
            .cluster
            .files()?
            .begin(FilesRequest { by: caller(&self.head), action, paths })
            .await?;
        Ok(Dag::new(source(self.blocks.uncached()), Some(change)))
    }

    async fn locked_tree(&self, action: &'static str) -> Result<Tree, CallError> {
        Ok(Tree::lock(self.begin_change(action, self.arguments.plain().join(" ")).await?).await?)
    }

    async fn commit(&self, mut tree: Tree) -> Result<Output, CallError> {
        if let format @ Format::Version1(_) = self.default_format()? {
            Box::pin(tree.set_format(&FilePath::default(), format)).await?;
        }
        tree.commit(if self.switch(FLUSH)? == Some(false) { Durability::Lazy } else { Durability::Flushed })
            .await?;
        Ok(nothing())
    }
}
