use super::*;
use crate::FjallStore;
use cluster_core::ports::datastore::{Batch, Datastore as _, Durability, Tree};
use std::fs;

/// A journal written by fjall, with the end offset of each commit.
struct Written {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

fn written(commits: usize) -> Written {
    let folder = tempfile::tempdir().unwrap();
    let store = FjallStore::open(folder.path(), 16 * 1024 * 1024).unwrap();
    let path = folder.path().join("db/0.jnl");
    let mut written = Written { bytes: Vec::new(), ends: Vec::new() };
    for number in 0..commits {
        let mut batch = Batch::new();
        batch.put(Tree::Pins, [number as u8], [0xa5; 40]);
        batch.delete(Tree::Tracker, "some key");
        // Use a value long enough that fjall would compress it by default.
        batch.put(Tree::Blocks, "block", vec![0x5a; 5_000]);
        store.commit(batch, Durability::Flushed).unwrap();
        // Only the start of the file: 64 MiB of zeros follow.
        written.bytes = vec![0; commits * 8192];
        File::open(&path).unwrap().read_exact(&mut written.bytes).unwrap();
        written.ends.push(written.bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
    }
    written.bytes.truncate(written.ends[commits - 1]);
    written
}

impl Written {
    /// Returns the byte offsets to test in a batch: every byte of the headers, keys and end entry, but only a sample of
    /// the long value.
    fn offsets(&self, batch: usize) -> impl Iterator<Item = usize> + use<> {
        let start = if batch == 0 { 0 } else { self.ends[batch - 1] };
        let end = self.ends[batch];
        (start..end).filter(move |at| at - start < 250 || end - at < 30 || at % 211 == 0)
    }
}

/// Writes `files` as journals and runs [`cut_torn_end`] on them. Returns the number of the last surviving commit, and
/// the resulting file lengths.
fn after_the_cut(files: &[&[u8]]) -> Result<(u64, Vec<u64>), StoreError> {
    let folder = tempfile::tempdir().unwrap();
    let path = |number: usize| folder.path().join(format!("{number}.jnl"));
    for (number, bytes) in files.iter().enumerate() {
        fs::write(path(number), bytes).unwrap();
    }
    let last = cut_torn_end(folder.path())?;
    let lengths = (0..files.len()).map(|number| fs::metadata(path(number)).unwrap().len()).collect();
    Ok((last.map_or(0, |marker| marker.number), lengths))
}

#[test]
fn every_batch_is_read_and_zeros_after_them_are_ignored() {
    let Written { mut bytes, ends } = written(3);
    let len = bytes.len() as u64;
    assert_eq!(after_the_cut(&[&bytes]).unwrap(), (3, vec![len]));
    assert_eq!(after_the_cut(&[&bytes[..ends[0]], &bytes[ends[0]..]]).unwrap().0, 3);
    bytes.resize(bytes.len() + 70_000, 0);
    assert_eq!(after_the_cut(&[&bytes]).unwrap(), (3, vec![len]));
    assert_eq!(after_the_cut(&[]).unwrap(), (0, vec![]));
    assert_eq!(after_the_cut(&[&[0; 100]]).unwrap(), (0, vec![0]));
}

#[test]
fn a_last_batch_cut_anywhere_is_cut_off() {
    let image = written(3);
    let Written { bytes, ends } = &image;
    let expected = (2, vec![ends[1] as u64]);
    for cut in image.offsets(2) {
        assert_eq!(after_the_cut(&[&bytes[..cut]]).unwrap(), expected, "cut at {cut}");
        let mut padded = bytes[..cut].to_vec();
        padded.resize(bytes.len() + 100, 0);
        assert_eq!(after_the_cut(&[&padded]).unwrap(), expected, "zeroes from {cut}");
    }
}

#[test]
fn a_last_batch_changed_anywhere_is_cut_off() {
    let image = written(3);
    let Written { bytes, ends } = &image;
    // Skip the sequence number in the batch header, which the checksum does not cover.
    let unseen = ends[1] + 5..ends[1] + 13;
    for at in image.offsets(2).filter(|at| !unseen.contains(at)) {
        for change in [0x01, 0xff] {
            let mut harmed = bytes.clone();
            harmed[at] ^= change;
            assert_eq!(after_the_cut(&[&harmed]).unwrap(), (2, vec![ends[1] as u64]), "byte {at}");
        }
    }
}

#[test]
fn an_earlier_batch_changed_anywhere_is_damage() {
    let image = written(3);
    let Written { bytes, ends } = &image;
    let starts = [0, ends[0]];
    let is_unseen = |at: usize| starts.iter().any(|start| (start + 5..start + 13).contains(&at));
    for at in image.offsets(0).chain(image.offsets(1)).filter(|at| !is_unseen(*at)) {
        let mut harmed = bytes.clone();
        harmed[at] ^= 0xff;
        let whole = after_the_cut(&[&harmed]).unwrap_err();
        assert!(
            matches!(&whole, StoreError::Damaged { path, .. } if path.ends_with("0.jnl")),
            "{at}: {whole}"
        );
        let sealed = after_the_cut(&[&harmed[..ends[1]], &harmed[ends[1]..]]).unwrap_err();
        assert!(
            matches!(&sealed, StoreError::Damaged { path, .. } if path.ends_with("0.jnl")),
            "{at}: {sealed}"
        );
    }
}

#[test]
fn random_bytes_never_panic() {
    use rand::{RngExt as _, SeedableRng as _};
    let Written { bytes, .. } = written(2);
    for seed in 0..300 {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        let mut harmed = bytes.clone();
        for _ in 0..random.random_range(1..20) {
            let at = random.random_range(0..harmed.len());
            harmed[at] = random.random();
        }
        harmed.truncate(random.random_range(0..=harmed.len()));
        let _ = after_the_cut(&[&harmed]);
    }
}
