use super::*;
use crate::car::{before_block, car_header};

fn block(data: &'static [u8]) -> Block {
    let cid = crate::CidFormat::default().cid(cid_format::RAW, data).unwrap();
    Block { cid, data: Bytes::from_static(data) }
}

fn version_1(roots: &[LongCid], blocks: &[Block]) -> Vec<u8> {
    let mut file = car_header(roots).unwrap();
    for block in blocks {
        file.extend(before_block(block));
        file.extend_from_slice(&block.data);
    }
    file
}

/// Wraps a CARv1 file in a CARv2 container, with padding before the payload and an index after it.
fn version_2(inner: &[u8]) -> Vec<u8> {
    let mut file = b"\x0a\xa1\x67version\x02".to_vec();
    file.extend([0; 16]);
    for number in [60, inner.len() as u64, 60 + inner.len() as u64] {
        file.extend(number.to_le_bytes());
    }
    file.extend([7; 9]);
    file.extend_from_slice(inner);
    file.extend(b"an index");
    file
}

/// Parses the CAR `file`, feeding it to the reader `size` bytes at a time.
fn read(file: &[u8], size: usize) -> Result<(Vec<LongCid>, Vec<Block>), CarError> {
    let mut car = CarReader::new(1000);
    let mut blocks = Vec::new();
    for piece in file.chunks(size) {
        car.push(piece);
        while let Some(block) = car.next_block()? {
            blocks.push(block);
        }
    }
    let roots = car.roots().unwrap_or_default().to_vec();
    car.finish().map(|()| (roots, blocks))
}

#[test]
fn both_versions_give_roots_and_blocks_however_they_arrive() {
    let blocks = [block(b"one"), block(b"two"), block(b"")];
    let long = LongCid::new_v1(cid_format::RAW, multihash::Multihash::wrap(0, &[7; 128]).unwrap());
    for roots in [vec![], vec![blocks[1].cid, long]] {
        let inner = version_1(&roots, &blocks);
        for file in [version_2(&inner), inner] {
            for size in [1, 7, 1000] {
                assert_eq!(read(&file, size).unwrap(), (roots.clone(), blocks.to_vec()));
            }
        }
    }
}

#[test]
fn invalid_car_files_are_errors() {
    let good = version_1(&[], &[block(b"one")]);
    let error = |file: &[u8]| read(file, 5).unwrap_err().to_string();
    assert_eq!(error(&good[..good.len() - 1]), "the CAR file is cut off after 0 blocks");
    assert_eq!(error(b""), "the CAR file is cut off after 0 blocks");
    let mut changed = good.clone();
    *changed.last_mut().unwrap() = b'x';
    assert!(error(&changed).starts_with("mismatch in content integrity"));
    assert_eq!(error(b"\x0a\xa1\x67version\x03"), "invalid CAR version: 3");
    assert_eq!(
        error(b"<html><body><p>This is a page of some kind, but no CAR file</p></body></html>"),
        "invalid CAR header"
    );
    assert!(error(&[good, vec![0xff; 10]].concat()).contains("invalid length"));
    let long = Block { data: vec![0; 1001].into(), ..block(b"") };
    assert!(error(&version_1(&[], &[long])).contains("but the limit is"));
    assert!(error(&[0xff, 0xff, 0xff, 0x7f]).contains("but the limit is"));
}

#[test]
fn damaged_files_never_panic() {
    use rand::{RngExt as _, SeedableRng as _};
    let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(4);
    let blocks = [block(b"one"), block(b"two")];
    let inner = version_1(&[blocks[0].cid], &blocks);
    for file in [version_2(&inner), inner] {
        let mut errors = 0;
        for _ in 0..20_000 {
            let mut bad = file.clone();
            let at = random.random_range(0..file.len());
            bad[at] = random.random();
            errors += u32::from(read(&bad, random.random_range(1..200)).is_err());
        }
        assert!(errors > 10_000, "{errors} of 20,000 files were refused");
    }
}
