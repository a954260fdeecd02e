//! Converts flags to the options of a pin.

use crate::{failure::Failure, output::Output, parse::parse_duration, peer_names::find_peer};
use clap::{Args, builder::NonEmptyStringValueParser};
use cluster_client::{
    Client,
    api_types::{AddedOutput, PeerText, Timestamp, core::policy::POLICY_KEY},
};
use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// The flag that gives a pin its policy.
#[derive(Debug, Args)]
pub(crate) struct PolicyArg {
    /// The policy that says where the copies may be; "none" for none, not even the default one
    // An unset variable in a script must not send content abroad.
    #[arg(long = "policy", id = "policy", value_name = "name", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) name: Option<String>,
}

impl PolicyArg {
    /// Parses the `pairs` of `--metadata`, and adds the policy.
    pub(crate) async fn with_metadata(
        &self,
        client: &Client,
        pairs: &[String],
    ) -> Result<Option<BTreeMap<String, String>>, Failure> {
        let mut metadata = parse_metadata(pairs)?;
        let Some(name) = &self.name else { return Ok(metadata) };
        // Such a peer would take the name for plain metadata, and store the content anywhere.
        if client.policies().await.is_err_and(|error| error.code() == 404) {
            return Err(Failure::client(
                "checking the policy",
                "the contacted peer knows no policies: upgrade it",
            ));
        }
        metadata.get_or_insert_default().extend([policy_entry(name)]);
        Ok(metadata)
    }
}

/// Returns the entry of the metadata that names a policy.
pub(crate) fn policy_entry(name: impl Into<String>) -> (String, String) {
    (POLICY_KEY.to_owned(), name.into())
}

/// `--replication` outranks the two other flags.
pub(crate) fn factors(both: i32, apart: (i32, i32)) -> (i32, i32) {
    if both == 0 { apart } else { (both, both) }
}

/// Says what the earlier pin of `cid` has lost by being replaced.
pub(crate) fn report_dropped(output: &mut Output, cid: &str, dropped: &[String]) {
    if !dropped.is_empty() {
        let dropped = dropped.join(", ");
        output.note(&format!(
            "{cid} was pinned already, and has lost {dropped}. `pin edit` changes only what is given"
        ));
    }
}

/// Says what the existing pin of an added root has kept. That is taken out of `root`, so that standard output is as with Go.
pub(crate) fn report_kept(output: &mut Output, root: &mut AddedOutput) {
    let options = std::mem::take(&mut root.kept_options);
    if std::mem::take(&mut root.kept) {
        let kept = if options.is_empty() { "its options".to_owned() } else { options.join(", ") };
        output.note(&format!(
            "{} was pinned already, and keeps {kept}. `pin edit` and `pin add` can change that",
            root.cid
        ));
    }
}

pub(crate) async fn parse_peers(client: &Client, list: &str) -> Result<Option<Vec<PeerText>>, Failure> {
    let mut peers = Vec::new();
    for text in list.split(',').filter(|_| !list.is_empty()) {
        let peer = find_peer(client, text.trim()).await.map_err(|problem| {
            Failure::client("decoding allocations", format!("some peer IDs could not be decoded\n{problem}"))
        })?;
        peers.push(PeerText::from(&peer));
    }
    Ok((!peers.is_empty()).then_some(peers))
}

/// Parses pairs such as `key=value`.
pub(crate) fn parse_metadata(pairs: &[String]) -> Result<Option<BTreeMap<String, String>>, Failure> {
    let parsed: Option<BTreeMap<String, String>> =
        pairs.iter().map(|p| p.split_once('=').map(|(k, v)| (k.to_owned(), v.to_owned()))).collect();
    let metadata = parsed
        .ok_or_else(|| Failure::client("parsing metadata", "metadata were not in the format key=value"))?;
    Ok((!metadata.is_empty()).then_some(metadata))
}

/// Parses `--expire-in` for the peer to date, since this machine's clock may be wrong. Peers take no lifetime below a second.
pub(crate) fn lifetime(expire_in: &str) -> Option<Duration> {
    parse_duration("", expire_in).ok().filter(|duration| duration.as_secs() > 0)
}

/// Converts `--expire-in` to the time at which the pin expires. Without it the pin never expires.
pub(crate) fn expire_at(expire_in: &str) -> Result<Timestamp, Failure> {
    if expire_in.is_empty() {
        return Ok(Timestamp::ZERO);
    }
    let duration = parse_duration("parsing expire-in", expire_in)?;
    let at = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().saturating_add(duration);
    Ok(Timestamp::from_unix(i64::try_from(at.as_secs()).unwrap_or(i64::MAX), at.subsec_nanos()))
}
