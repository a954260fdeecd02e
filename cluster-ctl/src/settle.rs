//! The last step of `pin add`, `pin rm` and `pin update`: wait for the peers if requested, then print the pin or its
//! status (reference/cluster-ctl.md#pins).

use crate::{
    activity::{fetch_line, name_in},
    failure::Failure,
    parse::parse_duration,
    progress::Progress,
    relative_time::now,
    session::Session,
    text::plain,
};
use clap::Args;
use cluster_client::{
    Cid, Client, ClientError, Scope, TrackerStatus, WaitFor, WaitProgress,
    api_types::{GlobalPinInfo, PeerText, Pin, PinActivity},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    io::{IsTerminal, stderr},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

/// Flags that say what happens after a change is stored: whether to wait for the peers, and what to print.
#[derive(Debug, Args)]
pub(crate) struct WaitArgs {
    /// Print the pin instead of its status
    #[arg(long, visible_alias = "ns")]
    pub(crate) no_status: bool,
    /// Wait until the peers have pinned or unpinned the content
    #[arg(short = 'w', long)]
    pub(crate) wait: bool,
    /// With --wait: give up after this duration, such as 30s; 0 means never
    #[arg(
        long,
        visible_alias = "wt",
        value_name = "duration",
        default_value = "0",
        hide_default_value = true
    )]
    pub(crate) wait_timeout: String,
    /// With --wait: how many peers to wait for [default: the smaller replication factor; for pin rm, all peers]
    #[arg(long, visible_alias = "wl", value_name = "count", default_value_t = 0, hide_default_value = true)]
    pub(crate) wait_limit: i64,
}

const WAITING: &str = "waiting for pin status";

/// Without `--wait`, the maximum time to let the peers finish pinning or unpinning before printing the status.
const SETTLE_FOR: Duration = Duration::from_secs(1);

/// Interval between status polls during [`SETTLE_FOR`].
const SETTLE_POLL: Duration = Duration::from_millis(100);

/// The parsed flags that control waiting and output after a pin or unpin request. Build this before sending the
/// request, so that an invalid flag leaves the pinset unchanged.
pub(crate) struct WaitOptions {
    target: TrackerStatus,
    no_status: bool,
    wait: bool,
    limit: i64,
    time_limit: Duration,
}

impl WaitOptions {
    /// Parses `--wait` and related flags. `target` is the pin status to wait for.
    pub(crate) fn parse(args: &WaitArgs, target: TrackerStatus) -> Result<Self, Failure> {
        let time_limit = parse_duration("parsing wait-timeout", &args.wait_timeout)?;
        Ok(Self { target, no_status: args.no_status, wait: args.wait, limit: args.wait_limit, time_limit })
    }

    /// Waits if requested, then prints the pin or its status.
    pub(crate) async fn finish(&self, session: &mut Session, pin: &Pin) -> Result<(), Failure> {
        let cid = pin.cid.parse("cid").map_err(|e| Failure::client("reading the answer", e))?;
        let seen = if self.wait { Some(self.wait_for(session, cid, pin).await?) } else { None };
        if self.no_status {
            return Ok(session.output.object(pin)?);
        }
        let status = match seen {
            Some(status) => status,
            None => match settled(&session.client, &cid, self.target).await.map_err(Failure::from) {
                // The change is made. The token just may not read its status, or not so soon.
                Err(Failure::Call(error)) if matches!(error.code(), 403 | 429) => {
                    return Ok(session.output.object(pin)?);
                }
                status => status?,
            },
        };
        Ok(session.output.object(&status)?)
    }

    async fn wait_for(&self, session: &mut Session, cid: Cid, pin: &Pin) -> Result<GlobalPinInfo, Failure> {
        let limit = match (self.limit, self.target) {
            (0, TrackerStatus::Pinned) => i64::from(pin.options.replication_factor_min),
            (limit, _) => limit,
        };
        wait_for(session, WaitFor::new(cid, self.target), limit, self.time_limit).await
    }
}

/// Waits until `limit` peers (all peers if `limit <= 0`) report the status `wanted`. Times out after `time_limit`, unless
/// `time_limit` is zero.
pub(crate) async fn wait_for(
    session: &mut Session,
    wanted: WaitFor,
    limit: i64,
    time_limit: Duration,
) -> Result<GlobalPinInfo, Failure> {
    let wanted = WaitFor { limit: usize::try_from(limit).unwrap_or(0), ..wanted };
    let Session { client, output } = session;
    // Only a person gets to see the activity.
    let client = if stderr().is_terminal() { client.verbose() } else { client.clone() };
    let mut shown_errors = BTreeSet::new();
    let waiting = client.wait_with_activity(&wanted, |progress, activity| {
        for (peer, one) in activity.iter().filter(|(_, one)| !one.last_error.is_empty()) {
            let line = format!("{}: {}", name_in(progress.info, peer), one.last_error);
            if shown_errors.insert(line.clone()) {
                output.note(&line);
            }
        }
        show_progress(output.progress(), progress, activity);
    });
    let outcome = if time_limit.is_zero() {
        waiting.await
    } else {
        timeout(time_limit, waiting).await.map_err(|_| Failure::Deadline { doing: WAITING })?
    };
    let mut status = outcome.map_err(|e| Failure::client(WAITING, plain(&e.to_string())))?;
    // What is printed is the same at a terminal.
    status.peer_map.iter_mut().flatten().for_each(|(_, on)| (on.size, on.verified) = (None, None));
    Ok(status)
}

/// Shows the fetch that will end the wait: the slowest of as many as are still needed.
fn show_progress(line: &Progress, progress: &WaitProgress<'_>, activity: &BTreeMap<PeerText, PinActivity>) {
    let WaitProgress { info, reached, needed } = *progress;
    let mut fetches =
        Vec::from_iter(activity.iter().filter_map(|(peer, one)| Some((peer, one.progress.as_ref()?))));
    fetches.sort_by_key(|(_, fetch)| Reverse((fetch.bytes, fetch.blocks)));
    match fetches.into_iter().take(needed.saturating_sub(reached)).next_back() {
        Some((peer, fetch)) => line.set_fetch(
            &format!(
                "{reached}/{needed} pinned, {}: {}",
                name_in(info, peer),
                fetch_line(fetch, info, now())
            ),
            fetch.bytes.zip(fetch.total_bytes),
        ),
        None => line.set_message(summary(progress)),
    }
}

/// Formats the progress line: `waiting for pin status: 1 of 2 peers, 1 pinned, 1 pinning`.
fn summary(progress: &WaitProgress<'_>) -> String {
    let mut counts = BTreeMap::<_, usize>::new();
    for (_, peer) in progress.info.peers() {
        *counts.entry(peer.status.name()).or_default() += 1;
    }
    let counts: Vec<String> = counts.iter().map(|(status, peers)| format!("{peers} {status}")).collect();
    format!("{WAITING}: {} of {} peers, {}", progress.reached, progress.needed, counts.join(", "))
}

/// Polls until all peers have finished pinning or unpinning, or [`SETTLE_FOR`] elapses. Returns the last status.
async fn settled(client: &Client, cid: &Cid, target: TrackerStatus) -> Result<GlobalPinInfo, ClientError> {
    let end = Instant::now() + SETTLE_FOR;
    loop {
        sleep(SETTLE_POLL).await;
        let status = client.status(cid, Scope::Cluster).await?;
        if Instant::now() >= end || !status.peers().any(|(_, peer)| is_busy(peer.status, target)) {
            return Ok(status);
        }
    }
}

fn is_busy(status: TrackerStatus, target: TrackerStatus) -> bool {
    use TrackerStatus as S;
    match status {
        S::Pinning
        | S::PinQueued
        | S::Unpinning
        | S::UnpinQueued
        | S::Undefined
        | S::UnexpectedlyUnpinned => true,
        // A peer that reports the opposite of `target` has not received the change yet.
        S::Pinned => target == S::Unpinned,
        S::Unpinned => target == S::Pinned,
        _ => false,
    }
}
