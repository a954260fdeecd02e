//! Tests of the index that tells the jobs of names what is due.

use cluster_core::{
    Cid, PeerId, Pin, PinKey, UnixMillis,
    claims::{Claim, Label, Owner, Source},
    naming::{
        KeptRecord, Name, Secret, Version,
        index::{self, List},
        read,
    },
    pinset::{Staged, check, format},
    ports::datastore::{Batch, Datastore, Durability, Row, Snapshot, StoreError, Tree},
    tables::{Change, Claims, Names, Records, Watch, Write, stored},
};
use cluster_datastore::MemoryStore;
use std::{
    ops::Bound,
    path::Path,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};

const HOUR: u64 = 3_600_000;

fn write(store: &MemoryStore, writes: Vec<Write>) {
    let mut staged = Staged::new(store.snapshot().unwrap());
    let rows = stored::stamp(staged.committed(), writes, PeerId::random(), UnixMillis(1)).unwrap();
    Change::from(rows).stage(&mut staged).unwrap();
    store.commit(staged.take(), Durability::Flushed).unwrap();
}

/// Returns a name, and the writes of its row, its record and its claim.
fn site(number: u32) -> (Name, [Write; 3]) {
    let cid = Cid::try_from([[1, 0x55, 0, 4], number.to_be_bytes()].concat()).unwrap();
    let key = PeerId::random();
    let label: Label = format!("site{number}").parse().unwrap();
    let owner: Owner = "acme".parse().unwrap();
    let mut name = Name::new(owner.clone(), label.clone(), Some((key, Secret(vec![7]))), UnixMillis(0));
    name.versions.insert(
        Version { sequence: 1, time: UnixMillis(1), cid, claim: 7, restores: None, by: String::new() },
        false,
    );
    let record =
        KeptRecord { until: UnixMillis(48 * HOUR), bytes: format!("/ipfs/{cid}").into(), served: Vec::new() };
    let claim = Claim { request: 7, source: Source::Name(label), ..Claim::new(owner, Pin::new(cid)) };
    let writes = [
        Write::put::<Names>(&name.row_key(), &name),
        Write::put::<Records>(&read::record_key(&key, 1), &record),
        Write::put::<Claims>(&format!("{}/acme/7", &PinKey::from_cid(&cid).to_datastore_key()[1..]), &claim),
    ];
    (name, writes)
}

/// Counts the renewals, expired records, stray claims and unclaimed names.
fn due(view: &dyn Snapshot, hour: u64) -> [usize; 4] {
    let [a, b, c] =
        [List::Renewals, List::Expiries, List::Strays].map(|list| list.before(view, UnixMillis(hour * HOUR)));
    [a, b, c, List::Unclaimed.under(view, &[])].map(|rows| rows.unwrap().len())
}

fn is_sound(store: &MemoryStore) -> bool {
    !check::check(store, &PeerId::random()).unwrap().mismatches.iter().any(|it| it.starts_with("Table"))
}

/// Deletes the entries that `is_meant`, and says that the store has format 9.
fn strip(store: &MemoryStore, is_meant: fn(&u8) -> bool) {
    let mut batch = Batch::new();
    let entries = Staged::new(store.snapshot().unwrap()).prefix(Tree::TableIndex, &[]).unwrap();
    entries
        .into_iter()
        .filter(|(key, _)| is_meant(&key[0]))
        .for_each(|(key, _)| batch.delete(Tree::TableIndex, key));
    format::stamp(&mut batch, 9);
    store.commit(batch, Durability::Flushed).unwrap();
}

#[test]
fn rows_may_arrive_in_any_order() {
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let store = MemoryStore::new();
        let (mut name, writes) = site(1);
        let mut has = [false; 3];
        let due = |hour| due(&*store.snapshot().unwrap(), hour);
        for next in order {
            write(&store, vec![writes[next].clone()]);
            has[next] = true;
            let [name, record, claim] = has;
            assert_eq!(due(1), [name && !record, false, claim && !name, name && !claim].map(usize::from));
            assert!(is_sound(&store));
        }
        assert_eq!([11, 13, 49].map(due), [[0; 4], [1, 0, 0, 0], [1, 1, 0, 0]]);
        name.remove(UnixMillis(5));
        write(&store, vec![Write::put::<Names>(&name.row_key(), &name)]);
        assert_eq!((due(13), is_sound(&store)), ([0, 0, 1, 0], true));
    }
}

struct Counting(Box<dyn Snapshot>, AtomicUsize);

impl Snapshot for Counting {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.0.get(tree, key).inspect(|_| _ = self.1.fetch_add(1, Relaxed))
    }

    fn page(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.0.page(tree, from, to, limit).inspect(|rows| _ = self.1.fetch_add(rows.len(), Relaxed))
    }

    fn page_back(
        &self,
        tree: Tree,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
    ) -> Result<Vec<Row>, StoreError> {
        self.0.page_back(tree, from, to, limit).inspect(|rows| _ = self.1.fetch_add(rows.len(), Relaxed))
    }
}

#[test]
fn after_the_migration_an_idle_round_reads_one_row() {
    let store = MemoryStore::new();
    let mut watch = Watch::default();
    // More than one step of the migration takes.
    write(&store, (0..500).flat_map(|number| site(number).1).collect());
    for lost in [u8::is_ascii_uppercase, |list: &u8| *list == List::Renewals as u8] {
        strip(&store, lost);
        assert!(!is_sound(&store));
        format::ensure(&store, Path::new("")).unwrap();
        assert!(is_sound(&store));
    }
    let mut changed = |view: &dyn Snapshot| read::changed_records(view, &mut watch).unwrap();
    assert_eq!(changed(&*store.snapshot().unwrap()).len(), 500);
    let view = Counting(store.snapshot().unwrap(), AtomicUsize::new(0));
    assert_eq!((due(&view, 1), changed(&view).len(), view.1.load(Relaxed)), ([0; 4], 0, 1));
    let (name, writes) = site(500);
    write(&store, writes.into());
    let keys = changed(&*store.snapshot().unwrap());
    assert!(keys.contains(&name.key.unwrap()) && keys.len() < 9);
}

#[test]
fn each_followed_name_is_due_once_in_its_interval() {
    let store = MemoryStore::new();
    for (number, (seconds, since)) in [(7, 0), (7, 6999), (10, 12_345)].into_iter().enumerate() {
        let label = Label::of_path(&format!("/ipns/{number}.example")).unwrap();
        let mut name = Name::new("acme".parse().unwrap(), label, None, UnixMillis(since));
        name.settings.ttl = Duration::from_secs(seconds);
        write(&store, vec![Write::put::<Names>(&name.row_key(), &name)]);
    }
    let count = |from, to| {
        index::lookups(&*store.snapshot().unwrap(), UnixMillis(from), UnixMillis(to)).unwrap().len()
    };
    assert_eq!((0..70).map(|round| count(round * 3000, round * 3000 + 3000)).sum::<usize>(), 30 + 30 + 21);
    assert_eq!([count(0, HOUR), count(HOUR, 0)], [3, 0]);
}
