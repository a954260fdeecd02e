//! What the `ipfs` commands of older Kubos send and expect (reference/kubo-versions.md#old-ipfs-commands).
//!
//! They do not tell their version, but they send the default of each option along.

use super::request::Request;
use crate::answer::line;
use bytes::Bytes;
use cluster_api_types::kubo::content::DagTotals;
use http::header::USER_AGENT;
use serde::Serialize;

/// The defaults of `name publish` before Kubo 0.43, as they are spelled in a request. People write `5m` and `1h`.
const PUBLISH_DEFAULTS: [(&str, &str); 4] =
    [("lifetime", "24h"), ("lifetime", "48h0m0s"), ("ttl", "1h0m0s"), ("ttl", "5m0s")];

/// Returns today's name of a command.
pub(super) fn current_name(path: &str) -> &str {
    match path {
        "dht/findprovs" => "routing/findprovs",
        "dht/provide" => "routing/provide",
        path => path,
    }
}

impl Request {
    /// Returns whether the command may have added this option of `name/publish` unasked. Then it must not fail the call.
    pub(super) fn has_old_default(&self, option: &str) -> bool {
        self.arguments.text(&[option]).is_some_and(|value| PUBLISH_DEFAULTS.contains(&(option, value)))
    }

    /// Returns the `format` that go-ipfs 0.12 implies in `block/put`. Later commands always send `cid-codec`.
    pub(super) fn old_block_format(&self) -> Option<&'static str> {
        let hash = self.arguments.text(&["mhtype"])?;
        let length = self.arguments.text(&["mhlen"])?;
        let format = if matches!((hash, length), ("sha2-256", "-1" | "32")) { "v0" } else { "protobuf" };
        (self.is_from_command_line() && !self.arguments.has("cid-codec")).then_some(format)
    }

    /// Writes a line of `dag/stat`. Commands before Kubo 0.21 read two other keys, which later ones ignore.
    pub(super) fn dag_stat_line(&self, totals: &DagTotals) -> Bytes {
        #[derive(Serialize)]
        #[serde(rename_all = "PascalCase")]
        struct Both<'a> {
            #[serde(flatten)]
            totals: &'a DagTotals,
            size: u64,
            num_blocks: u64,
        }
        if self.is_from_command_line() {
            line(&Both { totals, size: totals.total_size, num_blocks: totals.unique_blocks })
        } else {
            line(totals)
        }
    }

    fn is_from_command_line(&self) -> bool {
        self.head.headers.get(USER_AGENT).is_some_and(|agent| agent == "go-ipfs-cmds/http")
    }
}
