//! Tests of what reaches the store from the rows that were staged.

use cluster_core::{
    PeerId, Pin, ReplicationFactors, UnixMillis,
    pinset::{
        Backend, Input, Outcome, Staged, Writer, WriterConfig,
        backend::Accepted,
        counters::Counters,
        mutation::{LaneRule, Mutation},
        stored_pin,
    },
    ports::{
        consensus::{AppliedOn, Operation, OperationKind, Precondition, SubmitError},
        datastore::{Batch, Datastore, Durability, StoreError, Tree},
    },
};
use cluster_datastore::MemoryStore;
use std::{sync::Arc, time::Duration};

#[test]
fn a_transient_row_leaves_no_trace_unless_it_stays_or_hides_a_stored_one() {
    let store = MemoryStore::new();
    let tree = Tree::Frontier;
    let mut stored = Batch::new();
    stored.put(tree, "stored", "old");
    store.commit(stored, Durability::Lazy).unwrap();
    let mut staged = Staged::new(store.snapshot().unwrap());
    staged.delete(tree, "stored".into());
    for key in ["goes", "stays", "stored"] {
        staged.put_transient(tree, key.into(), "new".into());
    }
    for key in ["goes", "stored"] {
        staged.delete(tree, key.into());
    }
    let mut expected = Batch::new();
    expected.put(tree, "stays", "new");
    expected.delete(tree, "stored");
    assert_eq!(staged.take(), expected);
    staged.delete(tree, "stays".into());
    assert_eq!(staged.len(), 1, "in the next batch, the row is an ordinary one");
}

/// Stages the row of the pin that is its input, and then fails to read.
struct HalfWay;

impl Backend for HalfWay {
    type Input = Pin;
    type Output = ();

    fn reload(&mut self, _: &Staged, _: &Counters) -> Result<(), StoreError> {
        Ok(())
    }

    fn accept(&mut self, _: &mut Mutation<'_>, _: Accepted<'_>) -> Result<(), StoreError> {
        Ok(())
    }

    fn apply(&mut self, mutation: &mut Mutation<'_>, pin: Pin) -> Result<(), StoreError> {
        mutation.staged.put(Tree::Pins, pin.key().as_bytes().to_vec(), stored_pin::encode(&pin.encode()));
        Err(StoreError::Closed)
    }

    fn seal(&mut self, _: &mut Mutation<'_>) -> Result<Vec<()>, StoreError> {
        Ok(Vec::new())
    }
}

#[test]
fn an_input_that_fails_half_way_is_never_stored_and_rejects_no_other() {
    let store = Arc::new(MemoryStore::new());
    let now = UnixMillis(1);
    let config = WriterConfig {
        local: PeerId::random(),
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::ZERO, max_retries: 0 },
        applied_on: AppliedOn::Local,
    };
    let mut writer = Writer::open(store.clone(), HalfWay, config).unwrap();
    let pin = Pin::new("bafkqaaa".parse().unwrap());
    let add = Operation::new(OperationKind::Pin(Box::new(pin.clone())));
    let if_absent =
        || Input::Submit(Box::new(Operation { precondition: Precondition::IfAbsent, ..add.clone() }));
    writer.stage(Input::Backend(pin), now);
    writer.stage(if_absent(), now);
    let outcomes = writer.commit(now).unwrap_err().outcomes;
    assert!(matches!(outcomes[1].1, Outcome::Submit(Err(SubmitError::Busy { .. }))), "{outcomes:?}");
    assert_eq!(store.snapshot().unwrap().prefix(Tree::Pins, &[], 1).unwrap(), []);

    writer.reload().unwrap();
    writer.stage(if_absent(), now);
    assert!(matches!(writer.commit(now).unwrap().outcomes[0].1, Outcome::Submit(Ok(_))));
}
