//! The commands `status`, `recover` and `totals`.

use super::scope;
use crate::{
    failure::Failure,
    parse::parse_cid,
    search::{self, SearchArgs},
    session::Session,
    table::{Row, Tone},
    text::{Text, cid, plain},
};
use clap::Args;
use cluster_client::{
    Cid, Lines, Scope, Search, StatusFilter, TrackerStatus,
    api_types::{GlobalPinInfo, PeerText, Totals},
};
use indicatif::BinaryBytes;
use std::{
    collections::BTreeMap,
    io::{self, Write},
    time::Duration,
};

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
    /// Also show the size of each copy, and when it was last verified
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
    if verbose {
        session.client = session.client.verbose();
    }
    let (scope, search) = (scope(local), search::parse(&search, &filter)?);
    if search.is_some() && !cids.is_empty() {
        return Err(Failure::client(
            "reading flags",
            "CIDs cannot be combined with --name, --name-prefix, --metadata or --order",
        ));
    }
    let cids = cids.iter().map(|text| parse_cid(text)).collect::<Result<Vec<Cid>, Failure>>()?;
    let statuses = match cids.as_slice() {
        [cid] => {
            let status = session.client.status(cid, scope).await?;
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
    if !watch && search.is_none() {
        return session.print_all(statuses).await;
    }
    let busy = print_and_gather(session, statuses, search.as_ref(), watch).await?;
    follow(session, scope, busy).await
}

/// The last printed status of each pin that a peer has yet to finish pinning or unpinning.
struct Busy(BTreeMap<String, GlobalPinInfo>);

impl Busy {
    fn of(statuses: impl IntoIterator<Item = GlobalPinInfo>) -> Self {
        let mut busy = Self(BTreeMap::new());
        statuses.into_iter().for_each(|status| busy.note(status));
        busy
    }

    /// Records a pin's latest status, or drops the pin once all peers have finished pinning or unpinning it.
    fn note(&mut self, status: GlobalPinInfo) {
        if status.peers().any(|(_, peer)| is_busy(peer.status)) {
            self.0.insert(status.cid.as_str().to_owned(), status);
        } else {
            self.0.remove(status.cid.as_str());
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
    mut statuses: Lines<GlobalPinInfo>,
    search: Option<&Search>,
    watch: bool,
) -> Result<Busy, Failure> {
    let mut busy = Busy::of([]);
    while let Some(status) = statuses.next().await {
        let status = status?;
        let finds = |search: &Search| search.finds(&status.name, status.metadata.as_ref(), status.created);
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
            busy.0.values().filter_map(|status| parse_cid(status.cid.as_str()).ok()).collect::<Vec<_>>();
        for some in cids.chunks(CIDS_AT_ONCE) {
            let mut statuses = session.client.status_of(some, scope).await?;
            while let Some(status) = statuses.next().await {
                let status = status?;
                if busy.0.get(status.cid.as_str()) != Some(&status) {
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

impl Text for GlobalPinInfo {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        write!(out, "{}", cid(&self.cid))?;
        if !self.name.is_empty() {
            write!(out, " | {}", plain(&self.name))?;
        }
        writeln!(out, ":")?;
        for (peer, status) in self.peers() {
            let name = if status.peername.is_empty() { peer } else { status.peername.as_str() };
            write!(out, "    > {name:<20} : {}", status.status.name().to_uppercase())?;
            if !status.error.is_empty() {
                write!(out, ": {}", plain(&status.error))?;
            }
            write!(
                out,
                " | {} | Attempts: {} | Priority: {}",
                status.timestamp, status.attempt_count, status.priority_pin
            )?;
            if !status.surplus.is_empty() {
                write!(out, " | Surplus copy: {}", plain(&status.surplus))?;
            }
            if let Some(size) = status.size {
                write!(out, " | Size: {}", BinaryBytes(size))?;
            }
            match &status.verified {
                Some(at) => write!(out, " | Verified: {at}")?,
                None if status.size.is_some() => write!(out, " | Verified: not yet")?,
                None => {}
            }
            writeln!(out)?;
        }
        Ok(())
    }

    fn rows(&self) -> Vec<Row> {
        let is_allocated =
            |id: &PeerText| self.allocations.as_ref().is_none_or(|all| all.is_empty() || all.contains(id));
        // A peer that is down reports an error also for the pins that it does not hold.
        let holders = self.peers().filter(|(id, on)| match on.status {
            TrackerStatus::Remote => false,
            TrackerStatus::ClusterError => is_allocated(id),
            _ => true,
        });
        let holders = Vec::from_iter(
            holders.map(|(id, on)| (if on.peername.is_empty() { id.as_str() } else { &on.peername }, on)),
        );
        let worst = holders.iter().map(|(_, on)| state(on.status)).max_by_key(|(_, tone)| *tone);
        let mut pinned = Vec::from_iter(
            holders.iter().filter(|(_, on)| on.status == TrackerStatus::Pinned).map(|(name, _)| *name),
        );
        pinned.sort_unstable();
        let notes = holders.iter().map(|(name, on)| match (&*on.error, &*on.surplus) {
            ("", "") => String::new(),
            ("", surplus) => format!("{name}: surplus copy: {surplus}"),
            (error, _) => format!("{name}: {error}"),
        });
        vec![
            Row::default()
                .identifier("CID", cid(&self.cid))
                .state("STATUS", worst.unwrap_or(state(TrackerStatus::Remote)))
                .text("NAME", &self.name)
                .whole("COPIES", format!("{}/{}", pinned.len(), holders.len()))
                .text("PINNED ON", pinned.join(", "))
                .size("SIZE", holders.iter().filter_map(|(_, on)| on.size).max())
                .time(
                    "VERIFIED",
                    holders.iter().filter_map(|(_, on)| on.verified).min_by_key(|at| at.unix_seconds()),
                )
                .time(
                    "UPDATED",
                    holders.iter().map(|(_, on)| on.timestamp).max_by_key(|at| at.unix_seconds()),
                )
                .notes(notes),
        ]
    }
}

/// The names are short enough to leave room for the pin's name beside a CID in 80 columns.
fn state(status: TrackerStatus) -> (&'static str, Tone) {
    use TrackerStatus as S;
    match status {
        S::Pinned => ("pinned", Tone::Good),
        S::PinError | S::UnpinError => ("error", Tone::Bad),
        S::UnexpectedlyUnpinned => ("missing", Tone::Bad),
        S::ClusterError | S::Undefined => ("unknown", Tone::Warning),
        S::PinQueued => ("queued", Tone::Warning),
        S::Pinning => ("pinning", Tone::Warning),
        S::UnpinQueued | S::Unpinning => ("unpinning", Tone::Warning),
        _ => (status.name(), Tone::Neutral),
    }
}

impl Text for Totals {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "pins: {}", self.pins)?;
        for (title, totals) in [
            ("types", &self.types),
            ("statuses on this peer", &self.statuses),
            ("allocations", &self.allocations),
        ] {
            if totals.is_empty() {
                continue;
            }
            writeln!(out, "{title}:")?;
            for (name, total) in totals {
                writeln!(out, "  > {name:<52} : {total}")?;
            }
        }
        Ok(())
    }
}
