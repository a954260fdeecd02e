//! Runs the `Consensus` conformance suite against the Merkle-CRDT, with immediate and with deferred packing.

use cluster_consensus::{
    CrdtConsensus,
    conformance::{CASES, Harness, run_all, run_one},
    crdt::{CrdtBackend, CrdtInput, Packing},
};
use cluster_core::{
    PeerId, Pin, PinKey, ReplicationFactors,
    pinset::{Writer, WriterConfig, check, mutation::LaneRule, read},
    ports::{
        BoxFuture, Consensus, Datastore,
        consensus::{Applied, AppliedOn, BarrierError, Etag, Operation, OperationKind, SubmitError},
    },
    trust::{Trust, TrustSet},
};
use cluster_datastore::{FailMode, MemoryStore};
use cluster_runtime::{Pinset, WorkerThread, start_pinset};
use std::{sync::Arc, time::Duration};

/// A harness that runs the Merkle-CRDT backend on a real pinset writer thread.
struct Crdt {
    local: PeerId,
    packing: Packing,
    store: MemoryStore,
    running: Option<(Pinset<CrdtInput>, WorkerThread)>,
}

impl Crdt {
    fn new(packing: Packing) -> Self {
        let mut crdt = Self { local: PeerId::random(), packing, store: MemoryStore::new(), running: None };
        crdt.start();
        crdt
    }

    fn start(&mut self) {
        let config = WriterConfig {
            local: self.local,
            replication: ReplicationFactors::EVERYWHERE,
            lanes: LaneRule { max_age: Duration::from_secs(86_400), max_retries: 5 },
            applied_on: AppliedOn::Local,
        };
        let store = Arc::new(self.store.clone());
        let writer = Writer::open(store, CrdtBackend::new(self.packing), config).unwrap();
        self.running = Some(start_pinset(writer, Arc::new(())).unwrap());
    }

    fn assert_consistent(&self) {
        for report in [
            check::check(&self.store, &self.local).unwrap(),
            cluster_consensus::crdt::check::check(&self.store).unwrap(),
        ] {
            assert_eq!(report.total_mismatches(), 0, "{report}");
        }
    }
}

impl Drop for Crdt {
    fn drop(&mut self) {
        if let Some((pinset, thread)) = self.running.take() {
            drop(pinset);
            assert!(thread.join());
            self.assert_consistent();
        }
    }
}

impl Harness for Crdt {
    fn consensus(&self) -> Arc<dyn Consensus> {
        let (pinset, _) = self.running.as_ref().unwrap();
        Arc::new(CrdtConsensus::new(
            Arc::new(TrustSet::fixed(self.local, Trust::Everyone)),
            Arc::new(vec![self.local]),
            pinset.clone(),
            Arc::new(self.store.clone()),
        ))
    }

    fn read(&self, key: &PinKey) -> Option<(Pin, Etag)> {
        read::pin(&*self.store.snapshot().unwrap(), key).unwrap()
    }

    fn power_cut(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let left = self.store.power_cut();
            let (pinset, thread) = self.running.take().unwrap();
            drop(pinset);
            assert!(thread.join());
            self.store = left;
            self.start();
        })
    }

    fn break_next(&mut self, survives: bool) {
        self.store.fail_next_commit(FailMode::Unknown { survives });
    }

    fn wait_until_writable(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            // Probe by removing a nonexistent pin. This changes nothing, and yields a normal rejection once the store
            // is writable again.
            let probe = PinKey::from_bytes(&[1, 0x55, 0, 1, 255]).unwrap();
            let consensus = self.consensus();
            let working = async {
                loop {
                    let answer = consensus.submit(Operation::new(OperationKind::Unpin(probe.clone()))).await;
                    if matches!(answer, Err(SubmitError::Rejected(_))) {
                        return;
                    }
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            };
            tokio::time::timeout(Duration::from_secs(30), working).await.expect("the store never recovers");
        })
    }
}

#[tokio::test]
async fn the_merkle_crdt_keeps_every_case() {
    run_all(|| Crdt::new(Packing::Immediate)).await.unwrap();
}

#[tokio::test]
async fn the_merkle_crdt_keeps_every_case_while_it_defers_deltas() {
    run_all(|| Crdt::new(Packing::Deferred)).await.unwrap();
}

/// Checks that the suite finds a backend that loses data.
#[tokio::test]
async fn a_backend_that_forgets_is_caught() {
    /// A deliberately broken backend: it loses all data in a power cut, and its read barrier does not wait.
    struct Liar(Crdt);

    impl Harness for Liar {
        fn consensus(&self) -> Arc<dyn Consensus> {
            Arc::new(WithBarrier(self.0.consensus()))
        }
        fn read(&self, key: &PinKey) -> Option<(Pin, Etag)> {
            self.0.read(key)
        }
        fn power_cut(&mut self) -> BoxFuture<'_, ()> {
            self.0.store = MemoryStore::new();
            self.0.power_cut()
        }
        fn break_next(&mut self, survives: bool) {
            self.0.break_next(!survives);
        }
        fn wait_until_writable(&mut self) -> BoxFuture<'_, ()> {
            self.0.wait_until_writable()
        }
    }

    struct WithBarrier(Arc<dyn Consensus>);

    impl Consensus for WithBarrier {
        fn name(&self) -> &'static str {
            self.0.name()
        }
        fn submit(&self, operation: Operation) -> BoxFuture<'_, Result<Applied, SubmitError>> {
            self.0.submit(operation)
        }
        fn change_tables(
            &self,
            change: cluster_core::tables::Change,
        ) -> BoxFuture<'_, Result<(), SubmitError>> {
            self.0.change_tables(change)
        }
        fn members(&self) -> Vec<PeerId> {
            self.0.members()
        }
        fn is_trusted(&self, peer: &PeerId) -> bool {
            self.0.is_trusted(peer)
        }
        fn read_barrier(&self) -> BoxFuture<'_, Result<(), BarrierError>> {
            Box::pin(std::future::ready(Ok(())))
        }
    }
    let make = || Liar(Crdt::new(Packing::Immediate));
    let mut broken = Vec::new();
    for case in CASES {
        broken.extend(run_one(&mut make(), case).await.err().map(|violation| violation.case));
    }
    assert_eq!(
        broken,
        [
            "what was acknowledged survives a power cut",
            "a request id is remembered across a power cut",
            "after an unknown outcome a repetition applies once",
            "a read after a barrier sees what was acknowledged, where there are barriers",
        ]
    );
}
