//! Compares the ledger with the disks, and with what each owner sees through the API.

use super::{
    ledger::{Account, Ledger, caller, request},
    tenants::site_of,
};
use crate::operator::{
    claim_verdict::live_claims,
    machine::tables_of,
    model::{Machine, World},
    promises::Due,
    using::collect_on,
    verdict::{self, pins_of},
};
use anyhow::{Context, Result, ensure};
use cluster_core::{
    Cid, PinKindFilter,
    claims::{Claim, Owner},
    ports::{
        ClusterApi,
        cluster_api::ApiError,
        pinset_api::{EventPage, EventStart},
    },
    tables::Tenants,
};
use cluster_unixfs::{
    cid_format::{lengthen, shorten},
    links::links,
};
use futures_util::TryStreamExt;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Holds at every moment.
pub(super) fn check_blocks(world: &World, ledger: &Ledger) -> Result<()> {
    let members = world.members();
    for (owner, account) in &ledger.accounts {
        for (kind, block) in account.owed() {
            let is_stored = members.iter().any(|machine| machine.content.lock().intact(&block).is_some());
            ensure!(is_stored, "the content of an acknowledged {kind} is lost: {block} of {owner}");
        }
    }
    Ok(())
}

/// Pins and files have the copies that their owner's setting asks for now, or one on each member.
pub(super) fn check_copies(world: &World, ledger: &Ledger) -> Result<()> {
    let members = world.members();
    let rows = tables_of(&members[0])?.rows;
    for (owner, account) in &ledger.accounts {
        let tenant = rows.get::<Tenants>(owner).unwrap_or_default();
        let wanted = tenant.replication.unwrap_or(u64::MAX).min(members.len() as u64);
        for (kind, block) in account.owed() {
            let copies = members.iter().filter(|machine| machine.content.lock().has_pinned(&block)).count();
            ensure!(
                copies as u64 >= wanted,
                "a {kind} lacks copies: {block} of {owner} has {copies}, with {tenant:?}"
            );
        }
    }
    Ok(())
}

/// Collects the garbage, and has each owner read everything back on each member.
pub(super) async fn judge(world: &World, ledger: &Ledger) -> Result<()> {
    verdict::judge(world).await?;
    for machine in world.members() {
        collect_on(world, &machine).await;
    }
    check_copies(world, ledger)?;
    for machine in world.members() {
        check_operators_pins(world, ledger, &machine)?;
        for (owner, account) in &ledger.accounts {
            let view = request(&machine, owner, View::read).await.context("no answer")??;
            view.check(world, ledger, &machine, (owner, account))?;
            check_secrets(ledger, &machine, (owner, account)).await?;
        }
    }
    Ok(())
}

fn check_operators_pins(world: &World, ledger: &Ledger, machine: &Machine) -> Result<()> {
    let claimed = live_claims(machine)?.into_iter().filter(Claim::is_operators_pin).map(|claim| claim.pin);
    for cid in pins_of(machine)?.into_iter().filter(|pin| !pin.is_claimed).chain(claimed).map(|pin| pin.cid) {
        let is_wanted = ledger.accounts[&Owner::Operator].pins.contains_key(&cid)
            || world.promises.lock().may_be_operators.contains(&cid);
        ensure!(is_wanted, "a claim has become a pin of the operator: {cid}");
    }
    Ok(())
}

async fn check_secrets(
    ledger: &Ledger,
    machine: &Machine,
    (owner, account): (&Owner, &Account),
) -> Result<()> {
    let site = site_of(owner).context("no label")?;
    let key =
        request(machine, owner, async |api, _| api.names()?.export(site).await).await.and_then(Result::ok);
    let running = machine.running().context("a member does not run")?;
    let api = &running.peer.api;
    let tokens = running.peer.api.tokens()?;
    let tenant_of = |account: &Account| tokens.caller_of(account.token.as_ref()?)?.tenant;
    ensure!(account.key.is_none() || key == account.key, "a private key is lost: of {owner}");
    ensure!(
        account.token.is_none() || tenant_of(account).as_ref() == Some(owner),
        "a token is lost: of {owner}"
    );
    for (id, old) in &ledger.removed {
        ensure!(api.tenants()?.admit(api, id, false).is_err(), "a removed tenant is back: {id}");
        ensure!(key.is_none() || key != old.key, "a tenant exports the key of its predecessor: {owner}");
        ensure!(tenant_of(old).as_ref() != Some(owner), "the token of a removed tenant works: for {owner}");
    }
    Ok(())
}

/// What an owner sees on one peer.
struct View {
    pins: BTreeSet<Cid>,
    files: BTreeSet<Cid>,
    events: BTreeSet<Cid>,
    /// What `pin restore --since` brings back.
    restorable: BTreeSet<Cid>,
    /// The bytes of the pins and files that could be read.
    content: BTreeMap<Cid, bytes::Bytes>,
}

impl View {
    async fn read(api: Arc<ClusterApi>, owner: Owner) -> Result<Self, ApiError> {
        let mut files = BTreeSet::new();
        let mut events = BTreeSet::new();
        let mut content = BTreeMap::new();
        let pins = BTreeSet::from_iter(
            api.pinset.allocations(PinKindFilter::ALL).try_concat().await?.iter().map(|pin| pin.cid),
        );
        let mut removed = api.restores()?.removed(caller(&owner).tenant).try_concat().await?;
        // The operator's list also has what it has taken from tenants.
        removed.retain(|removed| removed.owner == owner);
        // What `files rm` has given up belongs there. The earlier roots of a file system that is in use do not.
        let in_use = api.files()?.list(Some(owner.clone())).await?;
        removed.retain(|removed| match removed.pin.options.name.strip_prefix("/files/") {
            Some(peer) => in_use.iter().any(|root| root.peer.to_string() == peer),
            None => true,
        });
        if let Some(root) = api.files()?.root(owner).await?.map(|root| lengthen(&root)) {
            files.extend(
                links(&root, &api.content()?.block(root).await?).iter().flatten().filter_map(shorten),
            );
        }
        let mut pages = api.pinset.events(EventStart::Oldest, false).await?;
        while let Some(page) = pages.try_next().await? {
            if let EventPage::Changes(page) = page {
                events.extend(page.iter().map(|event| event.change.key.cid()));
            }
        }
        for cid in &pins | &files {
            content.extend(api.content()?.block(lengthen(&cid)).await.map(|bytes| (cid, bytes)));
        }
        Ok(Self { pins, files, events, restorable: removed.iter().map(|it| it.pin.cid).collect(), content })
    }

    fn check(
        &self,
        world: &World,
        ledger: &Ledger,
        machine: &Machine,
        (owner, account): (&Owner, &Account),
    ) -> Result<()> {
        let whose = format!("of {owner} on {machine}");
        let reads = |cid: &Cid| self.content.get(cid) == ledger.content.get(cid);
        for (cid, due) in &account.pins {
            ensure!(*due != Due::Present || reads(cid), "an acknowledged pin cannot be read: {cid} {whose}");
            ensure!(
                *due != Due::Absent || !self.pins.contains(cid),
                "an unpinned pin is back: {cid} {whose}"
            );
        }
        for [old, new] in &account.replacements {
            ensure!(reads(old) || reads(new), "a replacement loses both versions: {old} {whose}");
        }
        for (file, home) in &account.files {
            let is_elsewhere =
                *home != machine.id && world.machine(home).is_some_and(|home| home.is_member());
            ensure!(is_elsewhere || reads(file), "an acknowledged file cannot be read: {file} {whose}");
        }
        for cid in &self.restorable {
            let was_pinned = account.pins.contains_key(cid)
                || (owner.is_operator() && world.promises.lock().may_be_operators.contains(cid));
            ensure!(was_pinned, "undo brings back what its owner never pinned: {cid} {whose}");
        }
        let has =
            |account: &Account, cid: &Cid| account.pins.contains_key(cid) || account.written.contains(cid);
        for (kind, seen) in [("pin", &self.pins), ("file", &self.files), ("event", &self.events)] {
            for cid in seen.iter().filter(|cid| !owner.is_operator() && !has(account, cid)) {
                let is_foreign =
                    ledger.removed.values().chain(ledger.accounts.values()).any(|other| has(other, cid));
                ensure!(!is_foreign, "a tenant sees another's {kind}: {cid}, in the view {whose}");
            }
        }
        Ok(())
    }
}
