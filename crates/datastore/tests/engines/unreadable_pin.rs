//! Tests the error that the pinset writer returns when it cannot read from the store.

use cluster_core::{
    Cid, PeerId, Pin, ReplicationFactors, UnixMillis,
    pinset::{Input, NoBackend, Writer, WriterConfig, mutation::LaneRule},
    ports::{
        consensus::{AppliedOn, Operation, OperationKind},
        datastore::{Datastore, StoreError},
    },
};
use cluster_datastore::EngineKind;
use cluster_testkit::engines::open;
use std::{fs, path::Path, sync::Arc, time::Duration};

const NOW: UnixMillis = UnixMillis(1_700_000_000_000);
const PINS: u8 = 200;

fn writer(folder: &Path) -> (Arc<dyn Datastore>, Writer<NoBackend>) {
    let store = open(EngineKind::Fjall, folder).unwrap();
    let config = WriterConfig {
        local: PeerId::random(),
        replication: ReplicationFactors::EVERYWHERE,
        lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
        applied_on: AppliedOn::Local,
    };
    (store.clone(), Writer::open(store, NoBackend, config).unwrap())
}

fn add(number: u8) -> Input<std::convert::Infallible> {
    let cid = Cid::try_from([&[1, 0x55, 0x12, 32], [number; 32].as_slice()].concat()).unwrap();
    Input::Submit(Box::new(Operation::new(OperationKind::Pin(Box::new(Pin::new(cid))))))
}

#[test]
fn the_error_names_the_folder_of_the_store_and_the_damaged_file() {
    let folder = tempfile::tempdir().unwrap();
    let (store, mut pinset) = writer(folder.path());
    for number in 0..PINS {
        pinset.stage(add(number), NOW);
    }
    pinset.commit(NOW).unwrap();
    drop(pinset);
    store.close().unwrap();
    drop(store);
    // Corrupt the SSTables of the keyspace that holds the pins.
    for table in fs::read_dir(folder.path().join("db/keyspaces/1/tables")).unwrap() {
        let table = table.unwrap().path();
        let mut content = fs::read(&table).unwrap();
        let middle = content.len() / 3;
        content[middle] ^= 0x55;
        fs::write(&table, content).unwrap();
    }

    let (_store, mut pinset) = writer(folder.path());
    let errors = (0..PINS).filter_map(|number| {
        pinset.stage(add(number), NOW);
        let failed = pinset.commit(NOW).err()?;
        pinset.recover().unwrap();
        Some(failed.error)
    });
    let errors: Vec<_> = errors.collect();
    assert!(!errors.is_empty(), "no pin was on the damaged page");
    for error in errors {
        let StoreError::ReadOnly { path, cause } = &error else { panic!("{error}") };
        assert_eq!(path, folder.path(), "{error}");
        assert!(cause.contains("db/keyspaces/1"), "{error}");
    }
}
