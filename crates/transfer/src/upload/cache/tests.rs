use super::{device::MIN_AGE, *};

use cluster_unixfs::{HashFunction, cid_format};
use std::fs::FileTimes;

struct Fixture(tempfile::TempDir);

impl Fixture {
    fn new(files: u8) -> Self {
        // The temporary folder may be on a file system without a true ctime.
        let fixture = Self(tempfile::tempdir_in("/dev/shm").unwrap());
        (0..files).for_each(|number| fs::write(fixture.file(number), [number]).unwrap());
        fixture
    }

    fn file(&self, number: u8) -> PathBuf {
        self.0.path().join(number.to_string())
    }

    fn open_with(&self, options: &AddOptions) -> Cache {
        let source = Source::Disk { path: self.0.path().to_owned(), name: Vec::new() };
        Cache::open(Some(self.0.path().join("cache")), &[source], options)
    }

    fn open(&self) -> Cache {
        self.open_with(&AddOptions::default())
    }

    fn store(&self, cache: &Cache, number: u8, age: Duration) {
        let file = File::open(self.file(number)).unwrap();
        let found = file.metadata().unwrap();
        let (device, changed) = platform::device_and_ctime(&found).unwrap();
        // No test maps these files into memory.
        cache.devices.lock().insert(device, Device::new(true));
        let opened = changed + age;
        cache.key_to_store(&[number], &file, &found, opened).inspect(|key| cache.insert(*key, &link(number)));
    }

    fn find(&self, cache: &Cache, number: u8) -> Option<Link> {
        cache.find(&[number], &walkdir::WalkDir::new(self.file(number)).into_iter().next()?.ok()?)
    }

    fn saved(files: u8) -> (Self, PathBuf) {
        let fixture = Self::new(files);
        let cache = fixture.open();
        (0..files).for_each(|number| fixture.store(&cache, number, MIN_AGE));
        cache.save(&link(99).cid).unwrap();
        (fixture, cache.path.unwrap())
    }
}

/// Large, so that its record is appended at once.
fn link(number: u8) -> Link {
    let cid = cid_format::of_block(cid_format::RAW, HashFunction::from_code(0x12).unwrap(), None, &[number])
        .unwrap();
    Link { cid, cumulative_size: LARGE_FILE + u64::from(number) }
}

#[test]
fn an_edit_that_keeps_size_and_mtime_is_noticed() {
    let (fixture, _) = Fixture::saved(1);
    assert_eq!(fixture.find(&fixture.open(), 0), Some(link(0)));
    let stamp = || platform::change_stamp(&fixture.file(0).metadata().unwrap());
    let before = stamp();
    let mtime = fixture.file(0).metadata().unwrap().modified().unwrap();
    // Until the kernel's clock has moved on, which `MIN_AGE` ensures outside this test.
    while stamp() == before {
        fs::write(fixture.file(0), [7]).unwrap();
        File::open(fixture.file(0)).unwrap().set_times(FileTimes::new().set_modified(mtime)).unwrap();
    }
    assert_eq!(fixture.find(&fixture.open(), 0), None);
}

#[test]
fn a_file_that_has_just_changed_is_not_cached() {
    let fixture = Fixture::new(1);
    let cache = fixture.open();
    fixture.store(&cache, 0, MIN_AGE / 2);
    assert_eq!(fixture.find(&cache, 0), None);
}

#[test]
fn a_file_on_tmpfs_is_not_cached() {
    let fixture = Fixture::new(1);
    let file = File::open(fixture.file(0)).unwrap();
    let found = file.metadata().unwrap();
    let opened = SystemTime::now() + MIN_AGE * 2;
    assert_eq!(fixture.open().key_to_store(&[0], &file, &found, opened), None);
}

#[test]
fn other_import_options_find_nothing() {
    let (fixture, path) = Fixture::saved(1);
    let mut trickle = AddOptions::default();
    trickle.import.trickle = true;
    let mut with_mode = AddOptions::default();
    with_mode.preserve_mode = true;
    for options in [trickle, with_mode] {
        // Not even in the other's file.
        fs::copy(&path, fixture.open_with(&options).path.unwrap()).unwrap();
        assert_eq!(fixture.find(&fixture.open_with(&options), 0), None);
    }
}

#[test]
fn damage_only_loses_entries() {
    let (fixture, path) = Fixture::saved(3);
    let intact = fs::read(&path).unwrap();
    for at in 0..intact.len() {
        let mut flipped = intact.clone();
        flipped[at] ^= 1 << (at % 8);
        for damaged in [&flipped[..], &intact[..at]] {
            fs::write(&path, damaged).unwrap();
            let cache = fixture.open();
            assert_eq!(cache.root(), None, "{at}");
            (0..3).for_each(|number| {
                assert!(fixture.find(&cache, number).is_none_or(|found| found == link(number)))
            });
        }
    }
}

#[test]
fn what_interrupted_runs_have_appended_is_found_but_not_confirmed() {
    let (fixture, _) = Fixture::saved(1);
    let runs = [fixture.open(), fixture.open()];
    for number in 1..5 {
        fs::write(fixture.file(number), [number]).unwrap();
        fixture.store(&runs[usize::from(number % 2)], number, MIN_AGE);
    }
    let cache = fixture.open();
    (0..5).for_each(|number| assert_eq!(fixture.find(&cache, number), Some(link(number))));
    assert_eq!(
        (cache.root(), cache.unconfirmed(true).len(), cache.unconfirmed(false).len()),
        (Some(link(99).cid), 4, 5)
    );
}

#[test]
fn without_a_writable_folder_it_lasts_for_the_command() {
    let fixture = Fixture::new(1);
    fs::write(fixture.0.path().join("cache"), "not a folder").unwrap();
    let cache = fixture.open();
    fixture.store(&cache, 0, MIN_AGE);
    assert!(cache.save(&link(99).cid).is_err());
    assert_eq!((fixture.find(&cache, 0), fixture.find(&fixture.open(), 0)), (Some(link(0)), None));
}
