//! What owners do in their MFS, and how the operator takes over that of a peer that is gone.

use super::{
    ledger::{Ledger, caller, request},
    tenants::lift_limits,
};
use crate::operator::model::{Machine, World};
use bytes::Bytes;
use cluster_core::{
    Cid,
    claims::Owner,
    ports::{
        ClusterApi,
        cluster_api::ApiError,
        content::ContentBlock,
        datastore::Durability,
        files_api::{ClaimedRoot, FilesRequest, FilesSource, Untaken},
    },
};
use cluster_mfs::{Dag, FilePath, FilesError, Source, Tree};
use cluster_unixfs::{Link, cid_format::lengthen};
use std::sync::Arc;

/// Writes a file or removes it, as the proxy does. Returns the new root.
async fn change(
    api: Arc<ClusterApi>,
    owner: Owner,
    file: Cid,
    bytes: Option<Bytes>,
) -> Result<Cid, ApiError> {
    let cid = lengthen(&file);
    let action = if bytes.is_some() { "files write" } else { "files rm" };
    let mut change =
        api.files()?.begin(FilesRequest { by: caller(&owner), action, paths: file.to_string() }).await?;
    let link = bytes.as_ref().map(|bytes| Link { cid, cumulative_size: bytes.len() as u64 });
    if let Some(data) = bytes {
        change.put(vec![ContentBlock { cid, data }]).await?;
    }
    let source: Source = Box::new(move |cid| {
        let api = api.clone();
        Box::pin(async move { Ok(api.content()?.block(cid).await?) })
    });
    let edit = Box::pin(async {
        let mut tree = Tree::lock(Dag::new(source, Some(change))).await?;
        tree.set(&FilePath::default().join(&file.to_string())?, link, None).await?;
        tree.commit(Durability::Flushed).await
    });
    edit.await.map_err(|error: FilesError| ApiError::BadImport(error.to_string()))
}

pub(super) async fn write(world: &World, ledger: &mut Ledger) -> Option<()> {
    let owner = ledger.some_owner(world)?;
    // A client mostly stays with one peer, so that roots replace each other.
    let home = world.pick(ledger.accounts[&owner].files.values()).and_then(|peer| world.machine(peer));
    let machine = home.filter(|home| home.is_member() && world.chance(75)).or_else(|| world.writer())?;
    write_on(world, ledger, &machine, &owner).await
}

pub(super) async fn write_on(
    world: &World,
    ledger: &mut Ledger,
    machine: &Machine,
    owner: &Owner,
) -> Option<()> {
    let file = ledger.new_content::<100>(world)?;
    let bytes = ledger.content.get(&file).cloned();
    let account = ledger.accounts.get_mut(owner)?;
    account.written.insert(file);
    let root = request(machine, owner, move |api, owner| change(api, owner, file, bytes)).await?;
    let kind = if root.is_ok() { "written files" } else { "refused files" };
    world.note(kind, format_args!("{file} of {owner} on {machine}: {root:?}"));
    account.written.insert(root.ok()?);
    account.files.insert(file, machine.id);
    Some(())
}

pub(super) async fn remove(world: &World, ledger: &mut Ledger) -> Option<()> {
    let (owner, account) = world.pick(&mut ledger.accounts)?;
    let (file, peer) = world.pick(account.files.clone())?;
    let machine = world.machine(&peer).filter(|machine| machine.is_member())?;
    let root = request(&machine, owner, move |api, owner| change(api, owner, file, None)).await;
    world.note("removed files", format_args!("{file} of {owner} on {machine}: {root:?}"));
    if !matches!(root, Some(Err(_))) {
        account.files.remove(&file);
    }
    account.written.insert(root?.ok()?);
    Some(())
}

/// Runs `files take` and `files rm` for all that `files ls` shows of the peers that are gone (reference/files.md#taking-over).
pub(super) async fn take_over(world: &World, ledger: &mut Ledger) -> Option<()> {
    let machine = world.joined_writer()?;
    let mut roots = machine.command(async |peer| peer.files()?.list(None).await).await?.ok()?;
    roots.retain(|root| world.machine(&root.peer).is_some_and(|old| !old.is_member()));
    for roots in
        Vec::from_iter(roots.chunk_by(|one, next| (&one.owner, one.peer) == (&next.owner, next.peer)))
    {
        let ClaimedRoot { owner, peer, .. } = roots[0].clone();
        let Some(account) = ledger.accounts.get_mut(&owner) else { continue };
        let mut taken = take(world, &machine, &owner, FilesSource::Peer(peer)).await;
        // Either a limit is in the way, or the newest root was not copied in time.
        for root in roots.iter().rev() {
            if taken.is_none() {
                lift_limits(world, &owner).await;
                taken = take(world, &machine, &owner, FilesSource::Root(root.cid)).await;
            }
        }
        account.written.extend(taken);
        account
            .files
            .values_mut()
            .filter(|home| **home == peer && taken.is_some())
            .for_each(|home| *home = machine.id);
        if account.files.values().all(|home| *home != peer) {
            let answer = machine
                .command(async move |api| {
                    api.files()?.forget(owner, peer, Untaken::GiveUp, Default::default()).await
                })
                .await;
            world.say(format_args!("  files rm: {answer:?}"));
        }
    }
    Some(())
}

async fn take(world: &World, machine: &Machine, owner: &Owner, source: FilesSource) -> Option<Cid> {
    let of = owner.clone();
    let root = machine.command(async move |peer| peer.files()?.take(of, source).await).await?;
    let kind = if root.is_ok() { "takeovers of files" } else { "refused takeovers" };
    world.note(kind, format_args!("{source:?} of {owner} on {machine}: {root:?}"));
    root.ok()
}
