//! The calls that the node answers, and the options of Kubo that they refuse. A test holds the manual's table to both.

use super::{
    block, dag, dag_import, describe,
    error::CallError,
    file_system::{changing, reading, writing},
    files, keys, listing, names, network, old_clients,
    output::{Output, within},
    put, refs,
    request::{OFFLINE, Request},
    resolve, routing, verify,
};
use crate::{error::ProxyError, repo, service::Service};
use axum::body::Body;
use cluster_api_server::admission::auth::cluster_for;
use cluster_api_server::reply::Reply;
use cluster_core::ports::BoxFuture;
use http::request::Parts;
use std::sync::Arc;
use tokio::time::Instant;

type Handler = fn(Request) -> BoxFuture<'static, Result<Output, CallError>>;

const COMMANDS: [(&str, Handler); 47] = [
    ("block/get", |request| Box::pin(block::get(request))),
    ("block/put", |request| Box::pin(put::block(request))),
    ("block/stat", |request| Box::pin(block::stat(request))),
    ("cat", |request| Box::pin(files::cat(request))),
    ("commands", |_| Box::pin(async { Ok(describe::commands(names())) })),
    ("config", |request| Box::pin(async move { describe::config(&request) })),
    ("config/show", |request| Box::pin(async move { Ok(Output::object(&describe::whole_config(&request))) })),
    ("dag/export", |request| Box::pin(dag::export(request))),
    ("dag/get", |request| Box::pin(dag::get(request))),
    ("dag/import", |request| Box::pin(dag_import::import(request))),
    ("dag/put", |request| Box::pin(put::document(request))),
    ("dag/resolve", |request| Box::pin(resolve::to_block(request))),
    ("dag/stat", |request| Box::pin(dag::stat(request))),
    ("diag/healthy", |request| Box::pin(describe::healthy(request))),
    ("diag/sys", |request| Box::pin(describe::system(request))),
    ("files/chcid", |request| Box::pin(changing::set_format(request))),
    ("files/chmod", |request| Box::pin(changing::set_mode(request))),
    ("files/cp", |request| Box::pin(changing::copy(request))),
    ("files/flush", |request| Box::pin(changing::flush(request))),
    ("files/ls", |request| Box::pin(reading::list(request))),
    ("files/mkdir", |request| Box::pin(changing::make_folder(request))),
    ("files/mv", |request| Box::pin(changing::rename(request))),
    ("files/read", |request| Box::pin(reading::read(request))),
    ("files/rm", |request| Box::pin(changing::remove(request))),
    ("files/stat", |request| Box::pin(reading::stat(request))),
    ("files/touch", |request| Box::pin(changing::touch(request))),
    ("files/write", |request| Box::pin(writing::write(request))),
    ("get", |request| Box::pin(files::get(request))),
    ("id", |request| Box::pin(network::id(request))),
    ("key/gen", |request| Box::pin(keys::generate(request))),
    ("key/import", |request| Box::pin(keys::import(request))),
    ("key/list", |request| Box::pin(keys::list(request))),
    ("key/ls", |request| Box::pin(keys::list(request))),
    ("key/rename", |request| Box::pin(keys::rename(request))),
    ("key/rm", |request| Box::pin(keys::remove(request))),
    ("ls", |request| Box::pin(listing::list(request))),
    ("name/publish", |request| Box::pin(names::publish(request))),
    ("name/resolve", |request| Box::pin(names::resolve(request))),
    ("pin/verify", |request| Box::pin(async { verify::verify(request) })),
    ("refs", |request| Box::pin(refs::list(request))),
    ("resolve", |request| Box::pin(resolve::to_path(request))),
    ("routing/findprovs", |request| Box::pin(routing::find_providers(request))),
    ("routing/provide", |request| Box::pin(routing::provide(request))),
    ("stats/bw", |request| Box::pin(async { network::bandwidth(request) })),
    ("stats/repo", |request| Box::pin(repo_stat(request))),
    ("swarm/connect", |request| Box::pin(network::connect(request))),
    ("swarm/peers", |request| Box::pin(async move { network::peers(&request) })),
];

/// Each command with the long and the short name of an option. A switch that is off asks for nothing, and passes.
const REFUSED: [(&str, &[&str]); 7] = [
    ("routing/findprovs", OFFLINE),
    ("routing/provide", OFFLINE),
    ("routing/provide", &["verbose", "v"]),
    ("stats/bw", &["peer", "p"]),
    ("stats/bw", &["proto", "t"]),
    ("swarm/connect", OFFLINE),
    ("swarm/peers", &["streams"]),
];

/// The last word of these is no argument of the command before it.
const SUBCOMMANDS: [&str; 6] =
    ["commands/completion", "config/edit", "config/profile", "config/replace", "config/show", "refs/local"];

/// These answer with content, whatever the option `encoding` says.
const WITHOUT_ENCODING: [&str; 6] = ["block/get", "cat", "dag/export", "dag/get", "files/read", "get"];

/// A row of [`COMMANDS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Command(usize);

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    COMMANDS.into_iter().map(|(name, _)| name)
}

impl Command {
    /// `path` is what follows `/api/v0/`. It may end with an argument.
    pub(crate) fn of(path: &str) -> Option<Self> {
        let path = old_clients::current_name(path);
        let before = path.rsplit_once('/').filter(|_| !SUBCOMMANDS.contains(&path)).map(|(before, _)| before);
        COMMANDS.iter().position(|(name, _)| *name == path || Some(*name) == before).map(Self)
    }

    pub(crate) fn name(self) -> &'static str {
        COMMANDS[self.0].0
    }

    pub(crate) async fn answer(
        self,
        service: Arc<Service>,
        head: Parts,
        body: Body,
    ) -> Result<Reply, ProxyError> {
        let (name, handler) = COMMANDS[self.0];
        let node = service.node.clone().ok_or_else(|| CallError::LeftOut(name.to_owned()))?;
        let request = Request::new(name, service, node, head, body)?;
        check_options(name, &request)?;
        let deadline = request.duration(&["timeout"])?.and_then(|limit| Instant::now().checked_add(limit));
        Ok(within(deadline, handler(request)).await?.into_reply(deadline).await?)
    }
}

fn check_options(command: &'static str, Request { arguments, .. }: &Request) -> Result<(), CallError> {
    let is_asked = |names: &[&str]| {
        arguments.options().any(|(name, value)| names.contains(&name) && !value.eq_ignore_ascii_case("false"))
    };
    if let Some((_, names)) = REFUSED.iter().find(|(name, names)| *name == command && is_asked(names)) {
        return Err(CallError::left_out(command, names[0]));
    }
    match arguments.text(&["encoding", "enc"]) {
        Some(other) if other != "json" && !WITHOUT_ENCODING.contains(&command) => {
            Err(CallError::left_out(command, &format!("encoding={other}")))
        }
        _ => Ok(()),
    }
}

async fn repo_stat(Request { service, head, .. }: Request) -> Result<Output, CallError> {
    Ok(Output::Whole(repo::stat(&service, &*cluster_for(&head, &service.cluster).statuses, &head).await))
}
