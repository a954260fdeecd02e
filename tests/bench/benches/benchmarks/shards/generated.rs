//! Makes tiny sharded roots at rest, as the files for an upload and an import. Uploading each would take hours.

use cluster_core::{
    Cid, PeerId, PinOptions, ReplicationFactors, UnixMillis,
    ports::datastore::Datastore,
    shards::{Form, Layout, Part, PartKind, Record, exports, read},
    tables::{Change, Rows, UsesShards, Version, Write, stored},
};
use cluster_datastore::MemoryStore;
use cluster_shards::{Entry, List, Manifest, Shard};
use cluster_unixfs::{
    Block, HashFunction, LongCid, car,
    cid_format::{self, DAG_PB, shorten},
    links::stated_size,
    node::DagWriter,
};
use data_encoding::BASE64;
use serde_json::json;
use std::{fs, path::Path};

/// The time of the first root: 2026-01-01T00:00:00Z.
const FIRST: UnixMillis = UnixMillis(1_767_225_600_000);

const PER_SECOND: u64 = 10;

/// Returns the content of a root.
pub(super) fn content(number: u64) -> String {
    format!("the root number {number}")
}

fn dag_block(data: Vec<u8>) -> Block {
    Block {
        cid: cid_format::of_block(DAG_PB, HashFunction::SHA2_256, None, &data).unwrap(),
        data: data.into(),
    }
}

/// Makes a file of one block. It has CIDv0, which listings sort after all shards.
fn file_block(number: u64) -> Block {
    let text = content(number);
    let length = u8::try_from(text.len()).unwrap();
    // The UnixFS fields `Type` (a file), `Data` and `filesize`.
    let unixfs = [&[0x08, 2, 0x12, length][..], text.as_bytes(), &[0x18, length][..]].concat();
    let block = dag_block(DagWriter::default().finish(&unixfs).0);
    Block { cid: LongCid::new_v0(*block.cid.hash()).unwrap(), ..block }
}

/// Roots that each have one shard and a manifest, with one copy.
pub(super) struct Generated {
    holder: PeerId,
    pub(super) roots: Vec<Cid>,
    /// The blocks, as in a CAR file.
    sections: Vec<u8>,
    /// The shards and manifests, each with its size.
    parts: Vec<(LongCid, u64)>,
    /// Their lines in an export.
    pins: String,
    writes: Vec<Write>,
}

impl Generated {
    pub(super) fn new(count: u64, holder: PeerId) -> Self {
        let mut generated = Self {
            holder,
            roots: Vec::new(),
            sections: Vec::new(),
            parts: Vec::new(),
            pins: String::new(),
            writes: vec![Write::set::<UsesShards>(&(), true)],
        };
        (0..count).for_each(|number| generated.add_root(number));
        generated
    }

    fn add_block(&mut self, block: &Block) {
        self.sections.extend_from_slice(&car::before_block(block)[..]);
        self.sections.extend_from_slice(&block.data);
    }

    fn add_part(&mut self, kind: PartKind, block: &Block) -> Part {
        let size = stated_size(&block.cid, &block.data);
        self.add_block(block);
        self.parts.push((block.cid, size));
        Part { kind, cid: shorten(&block.cid).unwrap(), size }
    }

    fn add_root(&mut self, number: u64) {
        let file = file_block(number);
        let root = shorten(&file.cid).unwrap();
        self.add_block(&file);
        self.roots.push(root);

        let list = List::from_iter([Entry { cid: file.cid, size: file.data.len() as u64 }]);
        let shard = self.add_part(PartKind::Data, &list.encode().0);
        let shards = vec![Shard { cid: shard.cid, size: shard.size, is_interior: false }];
        let mut pages = Manifest { root, shards }.encode().unwrap();
        let head = pages.pop().unwrap();
        pages.iter().for_each(|page| self.add_block(page));
        let manifest = self.add_part(PartKind::Manifest, &head);

        let second = number / PER_SECOND % 86_400;
        let created = UnixMillis(FIRST.0 + 1000 * second);
        let options = PinOptions {
            name: format!("root-{number}"),
            replication: ReplicationFactors { min: 1, max: 1 },
            shard_size: 65_536,
            ..PinOptions::default()
        };
        let layout =
            Layout { manifest: manifest.cid, top: shard.cid, parts: 2, bytes: shard.size + manifest.size };
        let begun = Record::new(number + 1, self.holder, options.clone(), created);
        let split = Record { root: Some(root), layout: Some(layout), ..begun };
        let pinned = split.edited(split.wish_for(Form::Shards, options), self.holder, created);
        let record = Record { is_settled: true, ..pinned };
        self.writes.push(record.to_write());
        for part in [shard, manifest] {
            let mut claim = part.claim(&record, Vec::new());
            claim.pin.timestamp = Some(created.seconds());
            if part.kind == PartKind::Manifest {
                // Otherwise the job takes the root for one of 0.6.0, and settles it again.
                claim.pin.options.metadata = exports::label(&record);
            }
            self.writes.push(claim.to_write());
            self.add_pin(part.cid, second);
        }
    }

    /// An import takes a pin for a derived one if it is what the claims give.
    fn add_pin(&mut self, cid: Cid, second: u64) {
        let line = json!({
            "cid": cid.to_string(),
            "type": "pin",
            "name": "",
            "mode": "recursive",
            "max_depth": -1,
            "replication_factor_min": 1,
            "replication_factor_max": 1,
            "allocations": [self.holder.to_string()],
            "timestamp": format!("2026-01-01T{:02}:{:02}:{:02}Z", second / 3600, second / 60 % 60, second % 60),
        });
        self.pins.push_str(&line.to_string());
        self.pins.push('\n');
    }

    fn rows(&self) -> Rows {
        let empty = MemoryStore::new();
        stored::stamp(&*empty.snapshot().unwrap(), self.writes.clone(), self.holder, FIRST).unwrap()
    }

    /// Returns whether the job would have nothing to do. No API says that, so this fills a store of its own.
    pub(super) fn is_at_rest(&self) -> bool {
        let store = MemoryStore::new();
        Change::from(self.rows()).store(&store).unwrap();
        read::backlog(&*store.snapshot().unwrap()).unwrap().is_empty()
    }

    /// Writes `blocks.car`, `pins.json` and `tables.json` into `folder`.
    pub(super) fn write(mut self, folder: &Path) {
        let mut level = std::mem::take(&mut self.parts);
        while level.len() > 1 {
            level = Vec::from_iter(level.chunks(1000).map(|children| self.add_parent(children)));
        }
        let header = car::car_header(&[level[0].0]).unwrap();
        fs::write(folder.join("blocks.car"), [&header[..], &self.sections[..]].concat()).unwrap();
        fs::write(folder.join("pins.json"), &self.pins).unwrap();

        let mut tables = String::new();
        for (name, Version { val, marker: (time, author) }) in self.rows().iter() {
            let line = json!({"name": name, "value": BASE64.encode(val), "time": time, "author": author.to_string()});
            tables.push_str(&line.to_string());
            tables.push('\n');
        }
        fs::write(folder.join("tables.json"), tables).unwrap();
    }

    /// The CAR file needs one root above all its blocks.
    fn add_parent(&mut self, children: &[(LongCid, u64)]) -> (LongCid, u64) {
        let mut node = DagWriter::default();
        children.iter().for_each(|(cid, size)| node.link(&[], &cid.to_bytes(), *size));
        let (data, size) = node.finish(&[]);
        let parent = dag_block(data);
        self.add_block(&parent);
        (parent.cid, size)
    }
}
