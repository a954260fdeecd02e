//! The commands `status` and `recover`.

mod text;

use super::scope;
use crate::{
    failure::Failure,
    parse::parse_cid,
    search::{self, SearchArgs},
    session::Session,
};
use clap::Args;
use cluster_client::{Cid, Lines, Scope, Search, StatusFilter, TrackerStatus, api_types::VerbosePinInfo};
use std::{collections::BTreeMap, time::Duration};

/// Flags of `status`.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// CIDs to show
    #[arg(value_name = "CID")]
    cids: Vec<String>,
    /// Show only the status on the contacted peer
    #[arg(long)]
    pub(crate) local: bool,
    /// Comma-separated list of statuses to show, such as pinned,error,queued
    #[arg(long, value_name = "statuses", default_value = "", hide_default_value = true)]
    filter: String,
    #[command(flatten)]
    search: SearchArgs,
    /// Show each pin again whenever its status changes, and end when no peer is busy with these pins
    #[arg(long)]
    watch: bool,
    /// Also show how fetches are doing, the last error, the size of each copy, and when it was last verified
    #[arg(long)]
    verbose: bool,
}

/// Flags of `recover`.
#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// CID to retry
    #[arg(value_name = "CID")]
    cid: Option<String>,
    /// Retry only on the contacted peer
    #[arg(long)]
    local: bool,
}

/// Polling interval for `--watch`.
const POLL_PAUSE: Duration = Duration::from_secs(1);

/// Maximum number of CIDs per request, to keep the URL within length limits.
const CIDS_AT_ONCE: usize = 100;

/// Runs `status`: prints the status of the given pins or of all pins. With `--watch`, also prints each change of a
/// status.
pub(super) async fn status(session: &mut Session, args: StatusArgs) -> Result<(), Failure> {
    let StatusArgs { cids, local, filter, search, watch, verbose } = args;
    let verbose = verbose || session.output.table().is_some();
    if verbose {
        session.client = session.client.verbose();
    }
    let scope = scope(local);
    let search = search::parse(&search, &filter)?;
    if search.is_some() && !cids.is_empty() {
        return Err(search::beside_cids());
    }
    let cids = cids.iter().map(|text| parse_cid(text)).collect::<Result<Vec<Cid>, Failure>>()?;
    let statuses = match cids.as_slice() {
        [cid] => {
            let status = session.client.status_with_activity(cid, scope).await?;
            session.output.object(&status)?;
            return if watch { follow(session, scope, Busy::of([status])).await } else { Ok(()) };
        }
        [] => {
            if !filter.is_empty() && StatusFilter::parse(&filter).0.is_all() {
                return Err(Failure::client("parsing filter flag", "invalid filter name"));
            }
            match &search {
                Some(search) => session.client.search_statuses(search, scope).await?,
                None => session.client.status_all(&filter, scope).await?,
            }
        }
        cids => session.client.status_of(cids, scope).await?,
    };
    if !watch && !verbose && search.is_none() {
        return session.print_all(statuses).await;
    }
    let busy = print_and_gather(session, statuses.with_activity(), search.as_ref(), watch).await?;
    follow(session, scope, busy).await
}

/// The last printed status of each pin that a peer has yet to finish pinning or unpinning.
struct Busy(BTreeMap<String, VerbosePinInfo>);

impl Busy {
    fn of(statuses: impl IntoIterator<Item = VerbosePinInfo>) -> Self {
        let mut busy = Self(BTreeMap::new());
        statuses.into_iter().for_each(|status| busy.note(status));
        busy
    }

    /// Records a pin's latest status, or drops the pin once all peers have finished pinning or unpinning it.
    fn note(&mut self, status: VerbosePinInfo) {
        if status.info.peers().any(|(_, peer)| is_busy(peer.status)) {
            self.0.insert(status.info.cid.as_str().to_owned(), status);
        } else {
            self.0.remove(status.info.cid.as_str());
        }
    }
}

fn is_busy(status: TrackerStatus) -> bool {
    use TrackerStatus as S;
    matches!(status, S::Pinning | S::PinQueued | S::Unpinning | S::UnpinQueued | S::UnexpectedlyUnpinned)
}

/// Prints the statuses that match the search. With `watch`, also returns the status of each pin that a peer has yet to
/// finish pinning or unpinning.
async fn print_and_gather(
    session: &mut Session,
    mut statuses: Lines<VerbosePinInfo>,
    search: Option<&Search>,
    watch: bool,
) -> Result<Busy, Failure> {
    let mut busy = Busy::of([]);
    while let Some(status) = statuses.next().await {
        let status = status?;
        let finds = |search: &Search| {
            search.finds(&status.info.name, status.info.metadata.as_ref(), status.info.created)
        };
        if !search.is_none_or(finds) {
            continue;
        }
        session.output.object(&status)?;
        if watch {
            busy.note(status);
        }
    }
    Ok(busy)
}

/// Polls the pins in `busy` and prints each status change, until all peers have finished pinning or unpinning.
async fn follow(session: &mut Session, scope: Scope, mut busy: Busy) -> Result<(), Failure> {
    session.output.flush()?;
    while !busy.0.is_empty() {
        tokio::time::sleep(POLL_PAUSE).await;
        let cids =
            busy.0.values().filter_map(|status| parse_cid(status.info.cid.as_str()).ok()).collect::<Vec<_>>();
        for some in cids.chunks(CIDS_AT_ONCE) {
            let mut statuses = session.client.status_of(some, scope).await?.with_activity();
            while let Some(status) = statuses.next().await {
                let status = status?;
                if busy.0.get(status.info.cid.as_str()) != Some(&status) {
                    session.output.object(&status)?;
                }
                busy.note(status);
            }
        }
        session.output.flush()?;
    }
    Ok(())
}

/// Runs `recover`: retries one pin, or all that failed.
pub(super) async fn recover(session: &mut Session, args: RecoverArgs) -> Result<(), Failure> {
    let scope = scope(args.local);
    match args.cid {
        Some(text) => {
            let status = session.client.recover(&parse_cid(&text)?, scope).await?;
            Ok(session.output.object(&status)?)
        }
        None => {
            let statuses = session.client.recover_all(scope).await?;
            session.print_all(statuses).await
        }
    }
}
