//! Decides which Kubo RPC calls the proxy intercepts (reference/ipfs-proxy.md#calls-that-the-cluster-answers).

use crate::{arguments::Arguments, node::commands::Command};
use http::{Method, request::Parts};

/// A Kubo RPC call that the proxy intercepts instead of simply forwarding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Call {
    PinAdd,
    PinRemove,
    PinUpdate,
    PinList,
    Add,
    /// A call that stores content in the IPFS daemon, after which the cluster pins that content.
    Put(Put),
    Import,
    RepoStat,
    CollectGarbage,
    /// A call that the embedded node answers in the daemon's place.
    Node(Command),
}

/// The calls that make the IPFS daemon store content which the cluster then pins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Put {
    /// `block/put` with `pin=true`.
    Block,
    /// `dag/put` with `pin=true`.
    Object,
    /// `add` with a parameter that only the IPFS daemon implements (see `FOR_THE_DAEMON`).
    Files,
}

/// `add` parameters that only the IPFS daemon implements: MFS destination, explicit mode and mtime, and the filestore.
const FOR_THE_DAEMON: [&str; 5] = ["to-files", "mode", "mtime", "mtime-nsecs", "nocopy"];

impl Call {
    /// Identifies an intercepted call. Returns `None` if the request should be forwarded to the daemon.
    pub(crate) fn of(head: &Parts) -> Option<Self> {
        let mut names = Self::path(head)?.split('/');
        let name = (names.next()?, names.next().unwrap_or_default());
        let has_more = names.any(|name| !name.is_empty());
        let arguments = Arguments::of(&head.uri);
        let is_on = |name| arguments.switch(&[name]).unwrap_or(false);
        match name {
            ("pin", "add") => Some(Self::PinAdd),
            ("pin", "rm") => Some(Self::PinRemove),
            ("pin", "ls") => Some(Self::PinList),
            _ if has_more => None,
            ("pin", "update") => Some(Self::PinUpdate),
            ("repo", "stat") => Some(Self::RepoStat),
            ("repo", "gc") => Some(Self::CollectGarbage),
            ("block", "put") => is_on("pin").then_some(Self::Put(Put::Block)),
            ("dag", "put") => is_on("pin").then_some(Self::Put(Put::Object)),
            ("dag", "import") => {
                let pins = arguments.switch(&["pin-roots"]).unwrap_or(true) && !is_on("local-only");
                pins.then_some(Self::Import)
            }
            ("add", "") => {
                let is_for_daemon = FOR_THE_DAEMON.iter().any(|name| match *name {
                    "nocopy" => is_on(name),
                    name => arguments.has(name),
                });
                let skips_folders = arguments.switch(&["empty-dirs", "E"]) == Some(false);
                Some(if is_for_daemon || skips_folders { Self::Put(Put::Files) } else { Self::Add })
            }
            _ => None,
        }
    }

    /// Identifies a call that an embedded node answers.
    pub(crate) fn of_node(head: &Parts) -> Option<Self> {
        let add = || (Self::of(head) == Some(Self::Put(Put::Files))).then_some(Self::Add);
        Command::of(Self::path(head)?).map(Self::Node).or_else(add)
    }

    fn path(head: &Parts) -> Option<&str> {
        // Accept the same methods as Go IPFS Cluster, although the daemon itself accepts only POST.
        let is_call = [Method::POST, Method::GET, Method::PUT].contains(&head.method);
        head.uri.path().strip_prefix("/api/v0/").filter(|_| is_call)
    }

    /// Returns the boolean options that the proxy reads itself, by their long and short names.
    pub(crate) fn switches(self) -> &'static [&'static str] {
        match self {
            Self::PinAdd | Self::PinRemove => &["recursive", "r"],
            Self::PinUpdate => &["unpin"],
            Self::PinList => &["stream", "s", "names"],
            Self::Add | Self::Put(Put::Files) => &["silent", "empty-dirs", "E"],
            Self::Put(_) | Self::Import | Self::Node(_) => &[],
            Self::RepoStat => &["size-only", "s"],
            Self::CollectGarbage => &["stream-errors", "silent"],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(method: &str, uri: &str) -> Option<Call> {
        let request = http::Request::builder().method(method).uri(format!("/api/v0/{uri}")).body(()).unwrap();
        Call::of(&request.into_parts().0)
    }

    #[test]
    fn the_cluster_answers_calls_that_concern_pins() {
        for (uri, expected) in [
            ("pin/add?arg=x", Some(Call::PinAdd)),
            ("pin/rm/x", Some(Call::PinRemove)),
            ("pin/ls/", Some(Call::PinList)),
            ("pin/verify", None),
            ("pin/remote/ls", None),
            ("pin/update/x", None),
            ("pin", None),
            ("add", Some(Call::Add)),
            ("add?only-hash=true", Some(Call::Add)),
            ("add?only-hash=false&nocopy=false", Some(Call::Add)),
            ("add?to-files=", Some(Call::Put(Put::Files))),
            ("add?E=false&pin=false", Some(Call::Put(Put::Files))),
            ("add?empty-dirs=false", Some(Call::Put(Put::Files))),
            ("block/put", None),
            ("block/put?pin=true", Some(Call::Put(Put::Block))),
            ("dag/put?pin", Some(Call::Put(Put::Object))),
            ("dag/put?pin=0", None),
            ("dag/import", Some(Call::Import)),
            ("dag/import?pin-roots=false", None),
            ("dag/import?local-only=true", None),
            ("repo/stat?size-only=true", Some(Call::RepoStat)),
            ("repo/gc", Some(Call::CollectGarbage)),
            ("repo/verify", None),
            ("version", None),
        ] {
            assert_eq!(call("POST", uri), expected, "{uri}");
        }
        assert_eq!(call("GET", "pin/ls"), Some(Call::PinList));
        assert_eq!(call("OPTIONS", "pin/ls"), None);
        assert_eq!(call("HEAD", "pin/ls"), None);
    }
}
