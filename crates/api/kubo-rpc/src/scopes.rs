//! The scope that each call of the proxy needs (reference/access.md#scopes).

use crate::{
    arguments::Arguments,
    call::{Call, Put},
};
use cluster_core::access::{Caller, NotAllowed, Scopes};
use http::request::Parts;

/// Forwarded calls that only read.
const READING: [&str; 13] = [
    "block/get",
    "block/stat",
    "cat",
    "dag/export",
    "dag/get",
    "dag/resolve",
    "dag/stat",
    "get",
    "id",
    "ls",
    "name/resolve",
    "refs",
    "resolve",
];

/// Forwarded calls that only store blocks.
const STORING: [&str; 3] = ["block/put", "dag/import", "dag/put"];

/// Returns the scopes of which a request needs one. Whatever is not known to be harmless needs `admin`.
pub(crate) fn needed(call: Option<Call>, head: &Parts) -> Scopes {
    let arguments = Arguments::of(&head.uri);
    match (call, head.uri.path().strip_prefix("/api/v0/").unwrap_or_default()) {
        (Some(Call::PinList | Call::RepoStat), _) => Scopes::READ,
        (Some(Call::PinRemove), _) => Scopes::UNPIN,
        (Some(Call::CollectGarbage), _) => Scopes::ADMIN,
        // These write to Kubo's MFS, or name files on its machine.
        (Some(Call::Put(Put::Files)), _) if arguments.has("to-files") || arguments.has("nocopy") => {
            Scopes::ADMIN
        }
        (Some(Call::PinAdd | Call::PinUpdate | Call::Add | Call::Put(_) | Call::Import), _) => Scopes::PIN,
        // It depends on the name, and tenants have keys too. So these calls check the rest themselves.
        (Some(Call::Node(command)), _) if command.name() == "name/publish" => Scopes::PIN | Scopes::PUBLISH,
        (Some(Call::Node(command)), _) if command.name().starts_with("key/") => Scopes::ALL,
        // Unlike Kubo's, the node's answers to these have no secrets.
        (Some(Call::Node(command)), _) if ["config", "config/show", "diag/sys"].contains(&command.name()) => {
            Scopes::READ
        }
        (Some(Call::Node(command)), _) => match command.name().strip_prefix("files/") {
            Some("ls" | "read" | "stat") => Scopes::READ,
            Some("rm") => Scopes::UNPIN,
            Some(_) => Scopes::PIN,
            None => for_daemon(command.name()),
        },
        (None, path) => for_daemon(path),
    }
}

/// The embedded node needs the same scopes as the daemon that it stands in for.
fn for_daemon(path: &str) -> Scopes {
    match path {
        // Kubo's command line asks for this before every call.
        "version" => Scopes::ALL | Scopes::PUBLISH,
        "commands" | "diag/healthy" => Scopes::ALL,
        path if READING.contains(&path) => Scopes::READ,
        path if STORING.contains(&path) => Scopes::PIN,
        _ => Scopes::ADMIN,
    }
}

pub(crate) fn check(by: &Caller, call: Option<Call>, head: &Parts) -> Result<(), NotAllowed> {
    if call == Some(Call::PinUpdate) && Arguments::of(&head.uri).switch(&["unpin"]) != Some(false) {
        by.check(Scopes::UNPIN, "update a pin without unpin=false")?;
    }
    by.check(needed(call, head), "make this call")
}
