//! The jobs of names. Each reads its table page by page, and then rests for a time that grows with the table.

use std::{collections::BTreeSet, time::Duration};

use cluster_core::{
    go_duration,
    naming::{Name, read},
    ports::{BoxFuture, BoxStream, cluster_api::ApiError, repair_api::Problem},
    tables::Tenants,
};
use cluster_names::IpnsRecord;
use cluster_runtime::{now, round};
use futures_util::{FutureExt, StreamExt, TryStreamExt, future::join_all, stream};
use tokio::time::sleep;

use super::{
    Answer, Naming, PAGE,
    following::is_followed_whole,
    renewing::{has_left, is_due},
    reports::stored_record,
};
use crate::pages;

const SECOND: Duration = Duration::from_secs(1);
/// How many names are worked on at once. Most of that is waiting for a lookup.
const AT_ONCE: usize = 32;

/// A name, and its stored record.
type Entry = (Name, Option<IpnsRecord>);

impl Naming {
    /// Runs the jobs.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut jobs = vec![
                self.repeat(SECOND, |this| this.records.announce_due().boxed()),
                self.repeat(5 * SECOND, |this| this.records.share_given().boxed()),
            ];
            if !self.roster.is_follower {
                jobs.extend([
                    self.repeat(SECOND, |this| this.renew_all().boxed()),
                    // Apart, so that slow lookups of followed names let no published one lapse.
                    self.repeat(SECOND, |this| this.follow_all().boxed()),
                    self.repeat(5 * SECOND, |this| this.tidy().boxed()),
                ]);
            }
            join_all(jobs).await;
        })
    }

    /// `pass` returns how many rows it has read. The `pause` is for each thousand of them.
    async fn repeat(&self, pause: Duration, pass: fn(&Self) -> Answer<'_, usize>) {
        let mut rows = 0;
        loop {
            sleep(pause * (1 + (rows / 1000) as u32)).await;
            if self.pinset.is_readable() {
                log_failure(round(pass(self)).await.map(|read| rows = read));
            }
        }
    }

    fn entries(&self) -> BoxStream<'static, Result<Vec<Entry>, ApiError>> {
        let (store, mut cursor) = (self.pinset.store.clone(), read::names_of(None));
        pages::stream(move || {
            if cursor.is_done() {
                return Ok(None);
            }
            let (view, mut page) = (store.snapshot()?, Vec::new());
            for name in read::next_names(&*view, &mut cursor, PAGE)? {
                let record = stored_record(&*view, &name)?;
                page.push((name, record));
            }
            Ok(Some(page))
        })
    }

    /// Fetches what the other peers know of these names, and then works on them.
    async fn tend(&self, names: Vec<Name>) {
        if !names.is_empty() {
            self.tables.prefetch_rows().await;
        }
        let tend = |name| async move {
            match self.reread(&name).await?.filter(Name::exists) {
                Some(name) if name.key.is_some() => self.tend_published(name).boxed().await,
                Some(name) => self.tend_followed(name).boxed().await,
                None => Ok(()),
            }
        };
        stream::iter(names).for_each_concurrent(AT_ONCE, |name| tend(name).map(log_failure)).await;
    }

    async fn renew_all(&self) -> Result<usize, ApiError> {
        let (mut pages, mut count, mut lapsing) = (self.entries(), 0, (0, String::new()));
        while let Some(page) = pages.try_next().await? {
            count += page.len();
            let (is_first, is_in_touch) = (self.tables.is_first_writer(), *self.contact.in_touch().borrow());
            let mut due = Vec::new();
            for (name, record) in page.into_iter().filter(|(name, _)| name.key.is_some()) {
                if let Some(cause) = self.why_lapsing(&name, record.as_ref()) {
                    let tenant =
                        if name.owner.is_operator() { String::new() } else { format!(" of {}", name.owner) };
                    lapsing = (lapsing.0 + 1, format!("{}{tenant}: {cause}", name.label));
                }
                // The others step in if the first writer runs, but gets nothing done.
                let is_ours = is_in_touch && (is_first || has_left(&name, record.as_ref(), 2));
                due.extend(
                    (is_ours && (is_due(&name, record.as_ref()) || name.fetching().is_some()))
                        .then_some(name),
                );
            }
            // At once, because renewals that fail may take long.
            if lapsing.0 > self.lapsing() {
                self.state.lapsing.lock().clone_from(&lapsing);
            }
            self.tend(due).await;
        }
        *self.state.lapsing.lock() = lapsing;
        Ok(count)
    }

    async fn follow_all(&self) -> Result<usize, ApiError> {
        let (mut pages, mut count) = (self.entries(), 0);
        self.state.next_lookups.lock().retain(|_, (next, _)| *next > now());
        while self.tables.is_first_writer()
            && let Some(page) = pages.try_next().await?
        {
            count += page.len();
            page.iter().for_each(|(name, record)| self.hasten_lookup(name, record.as_ref()));
            let is_due =
                |name: &Name| name.key.is_none() && (name.fetching().is_some() || self.is_lookup_due(name));
            self.tend(page.into_iter().map(|(name, _)| name).filter(is_due).collect()).await;
        }
        Ok(count)
    }

    async fn tidy(&self) -> Result<usize, ApiError> {
        if !self.tables.is_first_writer() {
            return Ok(0);
        }
        // Before the names, because a name is written before its record is served.
        let (served, mut followed) = (self.records.tidy().await.unwrap_or_default(), BTreeSet::new());
        let is_left = |name: &Name| {
            self.roster.rows().get::<Tenants>(&name.owner).is_some_and(|tenant| tenant.removed.is_some())
        };
        let (mut pages, mut count) = (self.entries(), 0);
        while let Some(page) = pages.try_next().await? {
            count += page.len();
            for (name, _) in page {
                let found = name.found.iter().filter(|_| is_followed_whole(&name));
                followed.extend(found.flat_map(|found| &found.records).map(|(key, _)| *key));
                if !is_left(&name) {
                    log_failure(self.mend_claims(&name).await);
                // Another peer may have made a new tenant that is called the same.
                } else if self.contact.has_heard_all().await
                    && self.tables.sync_rows().await.is_ok()
                    && is_left(&name)
                {
                    log_failure(self.remove_name(&name).await);
                }
            }
        }
        for key in served {
            log_failure(self.records.release(key, followed.contains(&key), &self.pinning).await);
        }
        Ok(count + self.end_stray_claims().await?)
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

/// What has failed is found again.
fn log_failure(outcome: Result<(), ApiError>) {
    if let Err(error) = outcome {
        tracing::debug!(target: "cluster", %error, "cannot keep a name up to date; trying again");
    }
}
