//! Checks names by the signed records that the peers have, and by the DHT.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use cluster_core::{
    PeerId,
    tables::{Names, Records},
};
use cluster_ipns::IpnsRecord;
use cluster_runtime::now;

use super::{
    claim_verdict::{check_served, live_claims},
    machine::tables_of,
    model::{Machine, World},
};

/// Returns the record with the highest sequence number of each key.
fn records_on(machine: &Machine) -> Result<BTreeMap<PeerId, IpnsRecord>> {
    let rows = tables_of(machine)?.rows;
    let records = rows
        .list::<Records>()
        .filter_map(|(key, row)| IpnsRecord::stored(key.split('/').next()?.parse().ok()?, &row.bytes));
    Ok(records.map(|record| (record.name(), record)).collect())
}

/// No peer goes back, unless a store was lost. The blocks of a version are owed until another one has replaced it.
pub(super) fn look(world: &World) -> Result<()> {
    let mut promises = world.promises.lock();
    let mut newest = BTreeMap::new();
    for machine in world.members().iter().filter(|_| world.setup.has_names) {
        for (key, record) in records_on(machine)? {
            let before = promises.served.insert((machine.number, key), record.sequence());
            ensure!(
                before <= Some(record.sequence()),
                "a sequence goes back: {before:?} to {} on {machine}",
                record.sequence()
            );
        }
        for (row, name) in tables_of(machine)?.rows.list::<Names>() {
            let best: &mut Option<_> = newest.entry(row).or_default();
            *best = best.take().max(name.versions.into_keys().max());
        }
    }
    let current = BTreeSet::from_iter(newest.into_values().flatten().map(|version| version.cid));
    for cid in Vec::from_iter(promises.published.extract_if(.., |cid| !current.contains(cid))) {
        promises.pins.entry(cid).and_modify(|pin| pin.give_up());
    }
    Ok(())
}

/// Checks what must hold once all members have the same rows.
pub(super) fn judge(world: &World) -> Result<()> {
    let members = world.members();
    let Some(machine) = members.iter().find(|machine| world.setup.has_names && !machine.is_follower) else {
        return Ok(());
    };
    let records = records_on(machine)?;
    let mut kept = BTreeSet::new();
    for (_, name) in tables_of(machine)?.rows.list::<Names>() {
        let (key, last) = name.key.zip(name.versions.keys().max()).context("a name has no version")?;
        let record = IpnsRecord::verify(key, records.get(&key).context("a name has lapsed")?.bytes(), now())?;
        let value = |record: &IpnsRecord| (record.sequence(), record.cid());
        ensure!(
            value(&record) == (last.sequence, Some(last.cid)),
            "the record is not of the last version: {key}"
        );
        let rivals =
            name.versions.keys().filter(|other| other.sequence == last.sequence && other.cid != last.cid);
        ensure!(rivals.count() == 0, "the last sequence has two values: {key}");
        let numbers = Vec::from_iter(name.kept().map(|(version, _)| version.sequence));
        ensure!(numbers.is_sorted_by(|one, next| one > next), "two versions share a number: {key}");
        let in_dht = world.dht.lock().get(&key).filter(|known| known.valid_until() > now()).map(value);
        ensure!(
            !world.setup.has_dht || in_dht == Some(value(&record)),
            "the DHT has another value: {key}, {in_dht:?}, not {}",
            last.sequence
        );
        kept.extend(name.versions.keys().map(|version| (version.cid, version.claim)));
    }
    for (key, sequence, _) in &world.promises.lock().versions {
        ensure!(
            records.get(key).is_some_and(|record| record.sequence() >= *sequence),
            "a publication is lost: {sequence} of {key}"
        );
    }
    let claims =
        Vec::from_iter(live_claims(machine)?.into_iter().filter(|claim| claim.source.label().is_some()));
    let claimed = BTreeSet::from_iter(claims.iter().map(|claim| (claim.pin.cid, claim.request)));
    ensure!(claimed.is_superset(&kept), "a version has no claim: {:?}", &kept - &claimed);
    ensure!(claimed.is_subset(&kept), "a claim stays without a version: {:?}", &claimed - &kept);
    claims.iter().try_for_each(|claim| check_served(machine, claim))
}
