//! The operator publishes and rolls back one site, through any peer, while the other acts go on.

use super::machine::tables_of;
use cluster_core::tables::Names;
use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use cluster_core::{
    PeerId, PinOptions,
    access::Caller,
    claims::Owner,
    ports::{
        BoxFuture, RecordRouting,
        add_api::{AddPiece, AddRequest},
        content::SourceError,
        name_api::{NameEdit, NameRef, NewContent},
    },
};
use cluster_ipns::IpnsRecord;
use cluster_runtime::now;
use futures_util::{StreamExt, stream};
use tokio::time::Instant;

use super::{
    model::{Link, Machine, World},
    promises::PinPromise,
    using::{dag_of, some_factors},
};

/// Short, so that each run has renewals, and versions that go.
const LIFETIME: Duration = Duration::from_secs(60);
const KEEP: u64 = 2;

impl RecordRouting for Link {
    fn find(&self, key: PeerId) -> BoxFuture<'_, Option<Bytes>> {
        Box::pin(async move { self.world.dht.lock().get(&key).map(|record| record.bytes().clone()) })
    }

    fn put(&self, key: PeerId, record: Bytes) -> BoxFuture<'_, Result<(), SourceError>> {
        Box::pin(async move {
            let record =
                IpnsRecord::verify(key, &record, now()).map_err(|error| SourceError(error.to_string()))?;
            let mut dht = self.world.dht.lock();
            if dht.get(&key).is_none_or(|old| record.is_newer_than(old)) {
                dht.insert(key, record);
            }
            Ok(())
        })
    }
}

/// Begins one publication, or two at the same time.
pub(super) fn act(world: &Arc<World>) {
    for own in std::iter::repeat_n(world.clone(), if world.chance(25) { 2 } else { 1 }) {
        world.meanwhile(async move { _ = Box::pin(publish(&own)).await });
    }
}

async fn publish(world: &World) -> Option<()> {
    let machine = world.writer()?;
    let rolls_back = world.chance(35);
    let replication = some_factors(world)?;
    let import = super::using::small_chunks();
    // All versions share their first block.
    let bytes = AddPiece::Bytes([[0; 32], world.bytes()].concat().into());
    let pieces = stream::iter(
        [AddPiece::File { path: b"page".to_vec(), attributes: Default::default() }, bytes].map(Ok),
    );
    let content = match rolls_back {
        true => NewContent::Earlier(None),
        false => NewContent::Upload(AddRequest { import, ..AddRequest::default() }.into(), pieces.boxed()),
    };
    let meant = NameRef { owner: Owner::Operator, label: "site".parse().ok()?, suffix: String::new() };
    let edit = NameEdit {
        keep: Some(KEEP),
        lifetime: Some(LIFETIME),
        ttl: None,
        sequence: None,
        pin: PinOptions { replication, ..PinOptions::default() },
    };
    let before = world.dht.lock().clone();
    let began = Instant::now();
    let answer = machine
        .command(async |peer| peer.names()?.publish(meant, content, edit, Caller::default()).await)
        .await?;
    let name = answer
        .inspect_err(|error| world.note("refused publications", format_args!("{machine}: {error}")))
        .ok()?
        .name;
    let key = name.key?;
    let version = name.current()?;
    world.note(
        if rolls_back { "roll-backs" } else { "publications" },
        format_args!("{key} {} is {} on {machine}, {replication}", version.sequence, version.cid),
    );
    if before.get(&key).is_some_and(|old| {
        old.valid_until() > now() && old.sequence() >= version.sequence && old.cid() != Some(version.cid)
    }) {
        world.fail(format!(
            "a publication does not pass the sequence in the DHT: {} on {machine}",
            version.sequence
        ));
    }
    let dag = dag_of(world, &version.cid)?;
    let mut promises = world.promises.lock();
    // A disk or a store that went meanwhile may have had what was confirmed.
    if promises.set_back.is_some_and(|at| at >= began) || !machine.is_member() {
        return None;
    }
    let copies = world.all().iter().filter(|other| other.content.lock().pins.contains(&version.cid)).count();
    // A confirmation does not read the blocks, so a holder may find its copy rotten just after it has confirmed it.
    let may_have_confirmed = |other: &&Arc<Machine>| {
        let content = other.content.lock();
        content.pins.contains(&version.cid) || content.found_rotten.get(&version.cid) >= Some(&began)
    };
    let knows_later = |other: &Arc<_>| {
        let stored = tables_of(other).ok().and_then(|tables| tables.rows.get::<Names>(&name.row_key()));
        stored.is_some_and(|stored| stored.current() > Some(version))
    };
    if world.all().iter().filter(may_have_confirmed).count() < replication.needed()
        && !world.members().iter().any(knows_later)
        && promises.pins.values().all(|pin| pin.vanished < Some(began))
    {
        world.fail(format!("a version is published with {copies} copies: {}", version.cid));
    }
    promises.versions.push((key, version.sequence, Instant::now()));
    promises.published.insert(version.cid);
    // The acts of `using` leave a pin in doubt alone.
    promises.pins.extend(
        (copies > 0).then(|| (version.cid, PinPromise { is_in_doubt: true, ..PinPromise::of_upload(dag) })),
    );
    Some(())
}
