//! Looks at both twins as a user would, through every peer, once the cluster is quiet.

use super::{
    history::EXPIRY_STEP_HOURS,
    model::State,
    pair::{Content, End, Pair},
    peers::{LIMIT, Peers},
    workers::in_parallel,
};
use anyhow::Result;
use cluster_client::api_types::{Pin, RemovedPin};
use cluster_testkit::{peer::TestPeer, waiting::delay_after};
use serde::de::DeserializeOwned;
use std::{
    collections::BTreeMap,
    fmt::Debug,
    thread,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

/// The jobs of roots look for work each second. A shorter calm may only be the pause between two steps, and hide a loss
/// until the next round. It cannot fail the test.
const CALM: Duration = Duration::from_secs(3);

/// A difference is final once the pinset has not changed for this long. That outlasts the backoffs after an outage.
const PATIENCE: Duration = Duration::from_secs(75);

/// What one peer lists.
pub(super) struct Listing {
    pins: Vec<Pin>,
    removed: Vec<RemovedPin>,
}

impl Listing {
    pub(super) fn of(member: &TestPeer) -> Result<Self> {
        Ok(Self { pins: lines_of(member, "/allocations")?, removed: lines_of(member, "/removed")? })
    }

    fn entries(&self, cid: &str) -> impl Iterator<Item = &Pin> {
        self.pins.iter().filter(move |pin| pin.cid.as_str() == cid)
    }

    pub(super) fn has_deadline(&self, cid: &str) -> bool {
        self.entries(cid).any(|pin| hours_until_expiry(pin) == Some(0))
    }
}

fn lines_of<T: DeserializeOwned>(member: &TestPeer, path: &str) -> Result<Vec<T>> {
    member.rest_text(path)?.lines().map(|line| Ok(serde_json::from_str(line)?)).collect()
}

/// Rounds to [`EXPIRY_STEP_HOURS`], because the twins get their commands at slightly different times.
fn hours_until_expiry(pin: &Pin) -> Option<i64> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().cast_signed();
    let expiry = Some(pin.options.expire_at).filter(|at| !at.is_zero())?;
    let hours = (expiry.unix_seconds() - now) / 3600;
    Some((hours + EXPIRY_STEP_HOURS / 2) / EXPIRY_STEP_HOURS * EXPIRY_STEP_HOURS)
}

/// Leaves out the type, the holders and the times, which may differ.
fn options_of(pin: &Pin, content: &Content) -> String {
    let options = &pin.options;
    // A pin that only a name keeps is called like that.
    let name = options.name.replace(&content.site, "$SITE");
    let expiry = hours_until_expiry(pin).map_or("never".to_owned(), |hours| format!("in {hours}h"));
    format!(
        "name '{name}', factors {}..{}, expires {expiry}",
        options.replication_factor_min, options.replication_factor_max
    )
}

/// What a user sees of one twin. Each list has an item for each peer.
#[derive(Default)]
struct Sight {
    /// How many lines of `pin ls` it has.
    entries: Vec<usize>,
    options: Vec<String>,
    is_restorable: Vec<bool>,
    verdicts: Vec<&'static str>,
    is_readable: Vec<bool>,
    /// On how many peers its rarest block is.
    copies: usize,
}

impl Sight {
    fn of(content: &Content, peers: &Peers, listings: &[Listing]) -> Result<Self> {
        let mut sight = Self { copies: copies_of(content, peers)?, ..Self::default() };
        for (member, listing) in peers.all().iter().zip(listings) {
            let entries = Vec::from_iter(listing.entries(&content.cid).map(|pin| options_of(pin, content)));
            sight.entries.push(entries.len());
            sight.options.push(entries.join("; "));
            sight.is_restorable.push(listing.removed.iter().any(|it| it.pin.cid.as_str() == content.cid));
            sight.verdicts.push(if entries.is_empty() { "none" } else { verdict_of(content, member)? });
            // A gateway would search for long before it gives up on a block that no peer has.
            sight.is_readable.push(sight.copies > 0 && is_readable(content, member));
        }
        Ok(sight)
    }
}

fn copies_of(content: &Content, peers: &Peers) -> Result<usize> {
    let mut fewest = peers.all().len();
    for cid in &content.block_cids {
        let mut holders = 0;
        for member in peers.all() {
            let answer =
                member.get(&format!("/ipfs/{cid}?format=raw"), &[("Cache-Control", "only-if-cached")])?;
            holders += usize::from(answer.status == 200);
        }
        fewest = fewest.min(holders);
    }
    Ok(fewest)
}

fn verdict_of(content: &Content, member: &TestPeer) -> Result<&'static str> {
    Ok(match member.ctl_output(&["health", "content", &content.cid])?.status.code() {
        Some(0) => "SAFE",
        Some(3) => "NOT SAFE",
        Some(4) => "NOT KNOWN",
        _ => "an error",
    })
}

fn is_readable(content: &Content, member: &TestPeer) -> bool {
    let answer = member.get(&format!("/ipfs/{}", content.cid), &[]);
    answer.is_ok_and(|answer| answer.status == 200 && answer.body == content.bytes)
}

/// Returns what a user would look at to find out why a twin differs.
fn describe(content: &Content, member: &TestPeer) -> String {
    let commands: [&[&str]; 4] =
        [&["pin", "ls"], &["pin", "ls", "--shards"], &["status"], &["health", "content"]];
    let run = |command: &&[&str]| {
        let output = member.ctl_output(&[command, &[content.cid.as_str()][..]].concat()).ok()?;
        Some(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    };
    commands.iter().filter_map(run).collect()
}

/// The lines of a report on one pair.
#[derive(Default)]
struct Differences(String);

impl Differences {
    /// Notes it if the twins or the peers differ, or if all agree on something else than `promised`.
    fn check<T: Debug + PartialEq>(&mut self, what: &str, whole: &[T], sharded: &[T], promised: Option<T>) {
        let wanted = promised.as_ref().unwrap_or(&whole[0]);
        if whole.iter().chain(sharded).all(|seen| seen == wanted) {
            return;
        }
        let show = |seen: &[T]| match seen.iter().all(|it| *it == seen[0]) {
            true => format!("{:?}", seen[0]),
            false => format!("{seen:?} by peer"),
        };
        let promise = promised.map(|it| format!(", promised {it:?}")).unwrap_or_default();
        self.0 += &format!("  {what}: whole {}, sharded {}{promise}\n", show(whole), show(sharded));
    }
}

/// Returns the copies that the pin and its name are owed. How many more there are is up to the allocator.
fn copies_owed(state: State, listed: Option<&Pin>) -> usize {
    let minimum = listed.filter(|_| state.has_known_options).map(|pin| pin.options.replication_factor_min);
    let own = minimum.and_then(|minimum| usize::try_from(minimum).ok());
    own.max(state.published).unwrap_or(1)
}

/// Returns a line for each difference.
fn compare(pair: &Pair<'_>, peers: &Peers, listings: &[Listing]) -> Result<String> {
    let state = pair.history.outcomes[pair.round];
    let whole = Sight::of(&pair.whole, peers, listings)?;
    let sharded = Sight::of(&pair.sharded, peers, listings)?;
    let verdict = match (state.is_listed(), state.has_content) {
        (false, _) => "none",
        (true, true) => "SAFE",
        (true, false) => "NOT SAFE",
    };
    let owed = copies_owed(state, listings[0].entries(&pair.whole.cid).next());

    let mut found = Differences::default();
    found.check("times listed", &whole.entries, &sharded.entries, Some(state.is_listed().into()));
    if state.has_known_options {
        found.check("options", &whole.options, &sharded.options, None);
    }
    found.check("restorable", &whole.is_restorable, &sharded.is_restorable, None);
    found.check("verdict", &whole.verdicts, &sharded.verdicts, Some(verdict));
    found.check("readable", &whole.is_readable, &sharded.is_readable, Some(state.has_content));
    let promised = if state.has_content { owed } else { 0 };
    found.check("copies", &[whole.copies.min(owed)], &[sharded.copies.min(owed)], Some(promised));
    Ok(found.0)
}

/// Waits until the cluster is quiet and the twins of each pair are equal. Ends the pairs that stay different.
pub(super) fn compare_at_rest(peers: &Peers, pairs: &mut [Pair<'_>]) {
    let began = Instant::now();
    let going_on = Vec::from_iter((0..pairs.len()).filter(|place| pairs[*place].end.is_none()));
    let mut pinset = None;
    let mut changed = began;
    // The pairs that were not found equal since the last change, with their differences.
    let mut unequal = BTreeMap::new();
    loop {
        let newest = peers.agreed_pinset();
        if newest.is_none() || newest != pinset {
            pinset = newest;
            changed = Instant::now();
            unequal = going_on.iter().map(|place| (*place, String::new())).collect();
        }
        let is_last_look = changed.elapsed() > PATIENCE || began.elapsed() > LIMIT;
        if unequal.is_empty() {
            return;
        }
        // Also before the cluster is quiet, since content must not depend on a job that is faster than the collection.
        let has_collected = peers.collect_garbage();
        if is_last_look || (has_collected && changed.elapsed() >= CALM) {
            look_again(peers, pairs, &mut unequal);
        }
        if is_last_look {
            assert!(pinset.is_some() || !unequal.is_empty(), "the peers do not agree on the pinset");
            for (place, lines) in unequal {
                let details = describe(&pairs[place].sharded, &peers.all()[0]);
                pairs[place].end = Some(End::Failed(lines + &details));
            }
            return;
        }
        if !unequal.is_empty() {
            thread::sleep(delay_after(began.elapsed()).max(CALM / 3));
        }
    }
}

fn look_again(peers: &Peers, pairs: &[Pair<'_>], unequal: &mut BTreeMap<usize, String>) {
    let listings: Result<Vec<Listing>> = peers.all().iter().map(Listing::of).collect();
    in_parallel(unequal.iter_mut(), |(place, lines)| {
        *lines = match &listings {
            Ok(listings) => compare(&pairs[*place], peers, listings)
                .unwrap_or_else(|error| format!("  a peer does not answer: {error:#}\n")),
            Err(error) => format!("  a peer lists nothing: {error:#}\n"),
        };
    });
    unequal.retain(|_, lines| !lines.is_empty());
}
