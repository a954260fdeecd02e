//! The jobs of names. Each reads from an index what is due (`cluster_core::naming::index`).

use std::{collections::BTreeSet, time::Duration};

use cluster_core::{
    go_duration,
    naming::{
        Name,
        index::{self, List},
        read,
    },
    ports::{BoxFuture, cluster_api::ApiError, repair_api::Problem},
    tables::{Names, stored},
};
use cluster_ipns::IpnsRecord;
use cluster_runtime::{now, round};
use futures_util::{FutureExt, StreamExt, future::join_all, stream};
use tokio::time::sleep;

use super::{Answer, NameService, PAGE, reports::stored_record};
use crate::publishing::names::{
    follow::is_superseded,
    renewal::{has_left, is_due},
};

const SECOND: Duration = Duration::from_secs(1);
/// How many names are worked on at once. Most of that is waiting for a lookup.
const AT_ONCE: usize = 32;

impl NameService {
    /// Runs the jobs.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut jobs = vec![
                self.repeat("announce IPNS records", SECOND, |this| this.records.announce_due().boxed()),
                self.repeat("share IPNS records", 5 * SECOND, |this| this.records.flush_outbox().boxed()),
            ];
            if !self.roster.is_follower {
                jobs.extend([
                    self.repeat("renew names", SECOND, |this| this.renew_due().boxed()),
                    // Apart, so that slow lookups of followed names let no published one lapse.
                    self.repeat("follow names", SECOND, |this| this.follow_due().boxed()),
                    self.repeat("expire IPNS records", 5 * SECOND, |this| {
                        this.records.expire(&this.pin_service).boxed()
                    }),
                    self.repeat("reconcile names and claims", 5 * SECOND, |this| this.reconcile().boxed()),
                    self.repeat("remove a tenant's names", 5 * SECOND, |this| this.purge_tenants().boxed()),
                ]);
            }
            join_all(jobs).await;
        })
    }

    /// `pass` returns how many rows were due. The `pause` is for each thousand of them, because those that fail stay due.
    async fn repeat(&self, job: &'static str, pause: Duration, pass: fn(&Self) -> Answer<'_, usize>) {
        let mut rows = 0;
        loop {
            sleep(pause * (1 + (rows / 1000) as u32)).await;
            if self.pinset.is_readable() {
                self.state.failures.report(job, round(pass(self)).await.map(|due| rows = due));
            }
        }
    }

    /// Fetches what the other peers know of the names in these rows, and then works on them.
    pub(super) async fn for_each_name<'a>(
        &'a self,
        job: &'static str,
        rows: BTreeSet<String>,
        work: &(dyn Fn(Name) -> Answer<'a, ()> + Sync),
    ) {
        let one = |row| async move {
            let name = self.pinset.view(move |view| stored::row::<Names>(view, &row)).await?;
            if let Some(name) = name.filter(Name::exists) { work(name).await } else { Ok(()) }
        };
        for page in Vec::from_iter(rows).chunks(PAGE) {
            // A silent peer must not let names lapse, and what is written merges with what it has.
            self.tables.prefetch_rows().await;
            let report = |outcome| self.state.failures.report(job, outcome);
            stream::iter(page.to_vec()).for_each_concurrent(AT_ONCE, |row| one(row).map(report)).await;
        }
    }

    async fn renew_due(&self) -> Result<usize, ApiError> {
        let this = self.clone();
        let is_first = self.tables.is_first_writer();
        let is_in_touch = *self.sync_status.in_touch().borrow();
        let read = self.pinset.view(move |view| {
            let mut rows = List::Renewals.before(view, now())?;
            let mut due = BTreeSet::new();
            let mut lapsing = (0, String::new());
            for key in this.records.lapsing_on_the_network() {
                rows.extend(List::Publishing.under(view, &key.to_bytes())?);
            }
            for row in &rows {
                let Some(name) = stored::row::<Names>(view, row)? else { continue };
                let record = stored_record(view, &name)?;
                if let Some(cause) = this.why_lapsing(&name, record.as_ref()) {
                    let tenant =
                        if name.owner.is_operator() { String::new() } else { format!(" of {}", name.owner) };
                    lapsing = (lapsing.0 + 1, format!("{}{tenant}: {cause}", name.label));
                }
                // The others step in if the first writer runs, but gets nothing done.
                let is_ours = is_in_touch && (is_first || has_left(&name, record.as_ref(), 2));
                if is_ours && (is_due(&name, record.as_ref()) || name.fetching().is_some()) {
                    due.insert(row.clone());
                }
            }
            *this.state.lapsing.lock() = lapsing;
            Ok((rows.len(), due))
        });
        let (count, due) = read.await?;
        self.for_each_name("renew a name", due, &|name| self.renew(name).boxed()).await;
        Ok(count)
    }

    async fn follow_due(&self) -> Result<usize, ApiError> {
        // By then, their problems are noted.
        self.state.first_stuck.lock().retain(|_, since| since.elapsed() < Duration::from_hours(1));
        // After a failure, or a time in which another peer did this, all are looked up.
        let (since, mut watch) = std::mem::take(&mut *self.state.followed.lock());
        if !self.tables.is_first_writer() {
            return Ok(0);
        }
        let state = self.state.clone();
        let until = now();
        let read = self.pinset.view(move |view| {
            let mut lookups = index::lookups(view, since, until)?;
            for key in read::changed_records(view, &mut watch)? {
                for name in read::names_with(view, List::Following, &key)? {
                    lookups.extend(is_superseded(view, &name)?.then(|| name.row_key()));
                }
            }
            let due = &List::Fetching.under(view, &[])? | &lookups;
            *state.followed.lock() = (until, watch);
            Ok((due.len(), due, lookups))
        });
        let (count, due, lookups) = read.await?;
        let follow = |name: Name| self.advance_followed(lookups.contains(&name.row_key()), name).boxed();
        self.for_each_name("follow a name", due, &follow).await;
        Ok(count)
    }

    pub(super) fn why_lapsing(&self, name: &Name, record: Option<&IpnsRecord>) -> Option<String> {
        let key = name.key.filter(|_| name.current().is_some())?;
        if !has_left(name, record, 1) {
            let cause = || "the IPFS network has stopped taking its record from this peer".to_owned();
            return self.records.lapses_on_the_network(&key).then(cause);
        }
        let state = match record.map_or(0, |record| record.valid_until().since(now()).as_secs()) {
            0 => "has expired".to_owned(),
            left => format!("expires in {}", go_duration::print_short(Duration::from_secs(left))),
        };
        Some(format!(
            "its record {state}. To renew it, a trusted peer must have caught up, and be able to write"
        ))
    }

    /// Returns how many published names are about to lapse, or have lapsed.
    pub fn lapsing(&self) -> u64 {
        self.state.lapsing.lock().0
    }

    pub(crate) fn problem(&self) -> Option<Problem> {
        match &*self.state.lapsing.lock() {
            (0, _) => None,
            (1, which) => Some(Problem::general(format!("a name is about to lapse, {which}"))),
            (count, which) => {
                Some(Problem::general(format!("{count} names are about to lapse, such as {which}")))
            }
        }
    }
}
