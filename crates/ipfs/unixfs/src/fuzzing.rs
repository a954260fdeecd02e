//! Fuzz targets that parse arbitrary bytes as a CAR file or as a block. Any panic indicates a bug.

use crate::{
    Block, LongCid,
    car::CarReader,
    cid_format::{CBOR, DAG_CBOR, DAG_JOSE, DAG_JSON, DAG_PB, JSON, RAW},
    links::links,
    read::{FolderReader, Resolver, Step, inspect},
    value::Value,
};

/// A fuzz target: its name, and the function that reads the bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All targets.
pub const TARGETS: [Target; 3] = [("car", car), ("node", node), ("value", value)];

/// Reads a CAR file as a whole and in small pieces, and checks that the results are equal.
pub fn car(bytes: &[u8]) {
    let whole = read_car(bytes, bytes.len());
    for size in [1, 7] {
        assert_eq!(read_car(bytes, size), whole, "in pieces of {size} bytes");
    }
}

fn read_car(bytes: &[u8], size: usize) -> (Vec<Block>, Result<(), String>) {
    let mut reader = CarReader::new(1 << 20);
    let mut blocks = Vec::new();
    for piece in bytes.chunks(size.max(1)) {
        reader.push(piece);
        loop {
            match reader.next_block() {
                Ok(Some(block)) => blocks.push(block),
                Ok(None) => break,
                Err(error) => return (blocks, Err(error.to_string())),
            }
        }
    }
    let end = reader.finish().map_err(|error| error.to_string());
    (blocks, end)
}

/// Reads the bytes as a block in each codec: its links, a path through it, and its entries as a folder. Stops when a
/// reader asks for a second block.
pub fn node(bytes: &[u8]) {
    let Ok(hash) = multihash::Multihash::wrap(0x12, &[0; 32]) else { return };
    let cid = LongCid::new_v1(DAG_PB, hash);
    let _ = inspect(&cid, bytes);
    for codec in [DAG_PB, DAG_CBOR, DAG_JOSE, DAG_JSON] {
        let cid = LongCid::new_v1(codec, hash);
        let _ = links(&cid, bytes);
        let mut path = Resolver::new(&cid, "a/0");
        let _ = (path.step(), path.supply(bytes.to_vec().into()), path.step());
    }
    let mut folder = FolderReader::new(&cid);
    if folder.supply(bytes.to_vec().into()).is_ok() {
        while let Ok(Step::Ready(_)) = folder.step() {}
    }
}

/// Converts the bytes from each codec to each other. What a binary codec has written must come out the same again.
pub fn value(bytes: &[u8]) {
    const CODECS: [u64; 7] = [DAG_PB, DAG_CBOR, DAG_JOSE, CBOR, RAW, DAG_JSON, JSON];
    for value in CODECS.into_iter().flat_map(|codec| Value::decode(codec, bytes)) {
        for codec in CODECS {
            let Ok(block) = value.clone().encode(codec) else { continue };
            let again = Value::decode(codec, &block).and_then(|value| value.encode(codec));
            // JSON cannot tell a large float from an integer, or some maps from links.
            assert!(matches!(codec, DAG_JSON | JSON) || again == Ok(block), "{codec:#x}");
        }
    }
}
