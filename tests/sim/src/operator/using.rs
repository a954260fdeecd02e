//! What users do: add, edit, unpin and restore pins, and make and revoke tokens. An act that does not apply returns `None`.

use super::{
    model::{Machine, World},
    placing,
    promises::{Blocks, Due, PinPromise, TokenPromise},
};
use bytes::Bytes;
use cluster_core::{
    Cid, Pin, PinKey, PinOptions, ReplicationFactors,
    access::{Caller, Rights, Scopes},
    pinset::read,
    ports::{
        BoxStream, ClusterApi, Datastore,
        add_api::{AddPiece, AddReport, AddRequest, ImportChoices},
        cluster_api::{ApiError, PinRequest, Scope},
        consensus::{Precondition, SubmitError},
        token_api::TokenName,
    },
};
use cluster_runtime::now;
use cluster_unixfs::LongCid;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// What became of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Acknowledged,
    Refused,
    Unknown,
}

pub(super) fn outcome<T>(world: &World, answer: Option<Result<T, ApiError>>) -> Outcome {
    if let Some(Err(error)) = &answer {
        world.say(format_args!("  {error}"));
    }
    match answer {
        Some(Ok(_)) => Outcome::Acknowledged,
        None | Some(Err(ApiError::Submit(SubmitError::Unknown { .. }))) => Outcome::Unknown,
        Some(Err(_)) => Outcome::Refused,
    }
}

pub(super) fn stored_pin(machine: &Machine, cid: &Cid) -> Option<Pin> {
    read::untagged_pin(&*machine.store().snapshot().ok()?, &PinKey::from_cid(cid)).ok()?
}

/// Picks a writer, and a pin that `fits`.
fn choose(
    world: &World,
    fits: impl Fn(&PinPromise, Option<&Pin>, bool) -> bool,
) -> Option<(Arc<Machine>, Cid)> {
    let machine = world.writer()?;
    let promises = world.promises.lock();
    let fitting = promises.pins.iter().filter(|(cid, pin)| {
        !pin.is_in_doubt && fits(pin, stored_pin(&machine, cid).as_ref(), promises.is_everywhere(cid))
    });
    Some((machine.clone(), *world.pick(fitting)?.0))
}

pub(super) async fn add(world: Arc<World>) -> Option<()> {
    add_through(&world, &*world.writer()?).await
}

pub(super) async fn add_through(world: &World, machine: &Machine) -> Option<()> {
    let cid = upload(world, machine, Caller::default(), world.bytes()).await?;
    let promise = PinPromise::of_upload(dag_of(world, &cid)?);
    world.promises.lock().pins.insert(cid, promise);
    Some(())
}

pub(super) fn some_factors(world: &World) -> Option<ReplicationFactors> {
    let (min, max) = world.pick([(1, 1), (1, 1), (1, 2), (2, 2), (-1, -1)])?;
    Some(ReplicationFactors { min, max })
}

pub(super) fn dag_of(world: &World, cid: &Cid) -> Option<Vec<LongCid>> {
    world.all().iter().map(|machine| machine.content.lock().below(cid)).max_by_key(Vec::len)
}

/// Returns the API as `by` sees it.
pub(super) fn api_for(whole: Arc<ClusterApi>, by: &Caller) -> Result<Arc<ClusterApi>, ApiError> {
    match &by.tenant {
        Some(tenant) => whole.tenants()?.admit(&whole, tenant, true).map(Arc::new),
        None => Ok(whole),
    }
}

/// Makes a root with a few leaves of even a small file.
pub(super) fn small_chunks() -> ImportChoices {
    chunks_of(32)
}

pub(super) fn chunks_of(bytes: usize) -> ImportChoices {
    let mut import = ImportChoices::default();
    import.chunker = Some(format!("size-{bytes}"));
    import.cid_version = Some(1);
    import
}

pub(super) async fn upload(world: &World, machine: &Machine, by: Caller, bytes: [u8; 96]) -> Option<Cid> {
    let replication = some_factors(world)?;
    let request = AddRequest {
        import: small_chunks(),
        pin: PinOptions { replication, ..PinOptions::default() },
        is_local: world.chance(35),
        by,
        ..AddRequest::default()
    };
    send(world, machine, request, Bytes::copy_from_slice(&bytes)).await
}

/// Uploads one file. Returns its CID if that was acknowledged.
pub(super) async fn send(world: &World, machine: &Machine, request: AddRequest, bytes: Bytes) -> Option<Cid> {
    send_parts(world, machine, request, stream::iter([bytes]).boxed()).await
}

pub(super) async fn send_parts(
    world: &World,
    machine: &Machine,
    mut request: AddRequest,
    parts: BoxStream<'static, Bytes>,
) -> Option<Cid> {
    let policy = placing::give_policy(world, &mut request);
    let replication = request.pin.replication;
    let file = AddPiece::File { path: b"file".to_vec(), attributes: Default::default() };
    let pieces = stream::iter([file]).chain(parts.map(AddPiece::Bytes)).map(Ok).boxed();
    let add =
        async |peer| api_for(peer, &request.by)?.uploads.add(request, pieces)?.try_collect::<Vec<_>>().await;
    let reports =
        machine.command(add).await?.inspect_err(|error| world.say(format_args!("  {error}"))).ok()?;
    let AddReport::Added(added) = reports.last()? else { return None };
    world.note("adds", format_args!("{} through {machine}, {replication:?}", added.cid));
    let cid = added.cid.parse().ok()?;
    world.promises.lock().uploads_with_policy.extend(policy.map(|policy| (cid, policy)));
    Some(cid)
}

/// Pins `cid` with the options that `edit` makes of those that `machine` knows. `then` notes what is due if that works.
async fn pin(
    world: &World,
    machine: &Machine,
    cid: Cid,
    edit: impl FnOnce(&mut PinOptions),
    then: impl FnOnce(&mut PinPromise),
) {
    let mut options = stored_pin(machine, &cid).map(|pin| pin.options).unwrap_or_default();
    options.name = world.below(1 << 30).to_string();
    edit(&mut options);
    let pin = Pin { options, ..Pin::new(cid) };
    let request = PinRequest {
        pin,
        expires_in: None,
        precondition: Precondition::None,
        request_id: None,
        replaces: None,
        by: Caller::default(),
    };
    let answer = machine.command(async |peer| peer.pins.pin(request).await).await;
    conclude(world, &cid, &outcome(world, answer), then);
}

fn conclude(world: &World, cid: &Cid, outcome: &Outcome, then: impl FnOnce(&mut PinPromise)) {
    match outcome {
        Outcome::Acknowledged => world.promises.lock().change(cid, |pin| {
            if !pin.is_in_doubt {
                then(pin);
            }
        }),
        Outcome::Refused => {}
        Outcome::Unknown => world.promises.lock().change(cid, PinPromise::give_up),
    }
}

pub(super) async fn rename(world: Arc<World>) -> Option<()> {
    let (machine, cid) = choose(&world, |pin, stored, _| {
        pin.expires.is_none() && stored.is_some_and(|pin| pin.options.expire_at.is_none())
    })?;
    rename_on(&world, &machine, cid).await;
    Some(())
}

pub(super) async fn rename_on(world: &World, machine: &Machine, cid: Cid) {
    world.note("renames", format_args!("{cid} on {machine}"));
    pin(world, machine, cid, |_| (), |pin| pin.due = Due::Present).await;
}

/// Pins what only a daemon has, as the verdict of a drain advises.
pub(super) async fn adopt(world: &World, machine: &Machine, cid: Cid) {
    world.note("adoptions", format_args!("{cid} on {machine}"));
    world.promises.lock().may_be_operators.insert(cid);
    let replication = ReplicationFactors { min: 1, max: 1 };
    pin(
        world,
        machine,
        cid,
        |options| options.replication = replication,
        |pin| (pin.due, pin.expires) = (Due::Present, None),
    )
    .await;
}

pub(super) async fn set_expiry(world: Arc<World>) -> Option<()> {
    let (machine, cid) = choose(&world, |pin, stored, is_everywhere| {
        is_everywhere && pin.expires.is_none() && stored.is_some()
    })?;
    set_expiry_of(&world, &machine, cid, 8 + world.below(15)).await;
    Some(())
}

pub(super) async fn set_expiry_of(world: &World, machine: &Machine, cid: Cid, seconds: u64) {
    let at = now().plus(Duration::from_secs(seconds)).seconds();
    world.note("expiries", format_args!("{cid} on {machine}, in {:?}", at.millis().since(now())));
    pin(
        world,
        machine,
        cid,
        |options| options.expire_at = Some(at),
        |pin| (pin.due, pin.expires) = (Due::Absent, Some(at.millis())),
    )
    .await;
}

pub(super) async fn lift_expiry(world: Arc<World>) -> Option<()> {
    let (machine, cid) = choose(&world, |pin, _, _| pin.expires.is_some_and(|at| now() < at))?;
    lift_expiry_of(&world, &machine, cid).await
}

pub(super) async fn lift_expiry_of(world: &World, machine: &Machine, cid: Cid) -> Option<()> {
    stored_pin(machine, &cid)?
        .options
        .expire_at
        .filter(|at| now().plus(Duration::from_secs(1)) < at.millis())?;
    world.note("lifted expiries", format_args!("{cid} on {machine}"));
    pin(
        world,
        machine,
        cid,
        |options| options.expire_at = None,
        |pin| (pin.due, pin.expires) = (Due::Present, None),
    )
    .await;
    Some(())
}

pub(super) async fn unpin_on(machine: &Machine, cid: Cid) -> Option<Result<Pin, ApiError>> {
    machine
        .command(async move |peer| {
            peer.pins.unpin(PinKey::from_cid(&cid), Precondition::None, None, Caller::default()).await
        })
        .await
}

pub(super) async fn unpin(world: Arc<World>) -> Option<()> {
    let (machine, cid) = choose(&world, |pin, stored, _| pin.expires.is_none() && stored.is_some())?;
    world.note("unpins", format_args!("{cid} on {machine}"));
    let is_final = world.setup.is_raft || world.promises.lock().is_everywhere(&cid);
    let due = if is_final { Due::Absent } else { Due::Either };
    let outcome = outcome(&world, unpin_on(&machine, cid).await);
    conclude(&world, &cid, &outcome, |pin| (pin.due, pin.blocks) = (due, Blocks::NotOwed));
    Some(())
}

pub(super) async fn undo_unpin(world: Arc<World>) -> Option<()> {
    let (machine, cid) = choose(&world, |pin, stored, _| {
        pin.due != Due::Present && pin.expires.is_none() && stored.is_none()
    })?;
    world.note("restored pins", format_args!("{cid} on {machine}"));
    let answer = machine
        .command(async move |peer| peer.restores()?.restore(PinKey::from_cid(&cid), Caller::default()).await)
        .await;
    // A peer that is behind may restore a version with an expiry.
    let expires = answer.iter().flatten().any(|pin| pin.options.expire_at.is_some());
    conclude(&world, &cid, &outcome(&world, answer), |pin| {
        if expires { pin.give_up() } else { pin.due = Due::Present }
    });
    Some(())
}

pub(super) async fn collect_garbage(world: Arc<World>) -> Option<()> {
    collect_on(&world, &*world.pick(world.members())?).await
}

pub(super) async fn collect_on(world: &World, machine: &Machine) -> Option<()> {
    let lapse = || {
        let mut promises = world.promises.lock();
        promises
            .pins
            .values_mut()
            .filter(|pin| pin.blocks != Blocks::Owed)
            .for_each(|pin| pin.blocks = Blocks::NotOwed);
    };
    let collected = machine.command(async |peer| peer.health()?.collect_garbage(Scope::Local).await).await?;
    lapse();
    world.note(
        if collected.is_ok_and(|all| all.iter().all(|one| one.error.is_empty())) {
            "collections"
        } else {
            "refused collections"
        },
        machine,
    );
    Some(())
}

pub(super) async fn create_token(world: Arc<World>) -> Option<()> {
    let machine = world.writer()?;
    let name = world.promises.lock().tokens.len().to_string();
    let word = machine
        .command(async |peer| {
            peer.tokens()?
                .create(
                    TokenName { tenant: None, name },
                    Rights { scopes: Scopes::ALL, publishes: None },
                    None,
                )
                .await
        })
        .await
        .and_then(Result::ok);
    world.note("tokens", machine);
    let due = if word.is_some() { Due::Present } else { Due::Either };
    let word = word.map(|word| word.to_string()).unwrap_or_default();
    world.promises.lock().tokens.push(TokenPromise { word, due, changed: Instant::now() });
    Some(())
}

pub(super) async fn revoke_token(world: Arc<World>) -> Option<()> {
    let live = Vec::from_iter(world.promises.lock().tokens.iter().map(|token| token.due == Due::Present));
    let machine = world.writer()?;
    let place = world.pick((0..live.len()).filter(|place| live[*place]))?;
    let answer = machine
        .command(async move |peer| {
            peer.tokens()?.revoke(TokenName { tenant: None, name: place.to_string() }).await
        })
        .await;
    world.note("revocations", format_args!("{place} on {machine}"));
    let token = &mut world.promises.lock().tokens[place];
    token.due = if matches!(answer, Some(Ok(_))) { Due::Absent } else { Due::Either };
    token.changed = Instant::now();
    Some(())
}
