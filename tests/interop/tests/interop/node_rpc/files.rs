//! The same `files` calls go to Kubo and to the node, which must give the same answers and roots (reference/files.md).

use cluster_e2e::kubo_rpc::Pair;
use serde_json::json;
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    ops::Range,
};

struct Dice(DefaultHasher);

impl Dice {
    fn below(&mut self, limit: usize) -> usize {
        limit.hash(&mut self.0);
        self.0.finish() as usize % limit
    }

    fn pick<T: Copy>(&mut self, among: &[T]) -> T {
        among[self.below(among.len())]
    }

    /// No two folders have the same name: between such, Kubo's `mv` copies.
    fn folder(&mut self) -> &'static str {
        self.pick(&["/a", "/a", "/a/b", "/c"])
    }

    fn file(&mut self) -> String {
        let folder = self.folder();
        format!("{}/{}", self.pick(&["", folder]), self.pick(&["x", "y"]))
    }

    fn bytes(&mut self, count: usize) -> Vec<u8> {
        let pattern = Vec::from_iter((0..251).map(|_| b'a' + self.below(26) as u8));
        pattern.repeat(count / 251 + 1)[..count].to_vec()
    }
}

fn write(pair: &Pair, dice: &mut Dice, path: &str, format: &str) {
    let stat = pair.files(&format!("stat?arg={path}")).unwrap_or_default();
    let size = stat["Size"].as_u64().unwrap_or(0) as usize;
    let inside = dice.below(size + 1);
    let beyond = size + dice.pick(&[1, 5000, 5000, 720_000, 1_500_000]);
    let offset = dice.pick(&[0, 0, size, inside, beyond]);
    let count = dice.pick(&[0, 3, 100, 5000, 262_144, 600_000]);
    // Kubo damages a file whose bytes are in its dag-pb root when it appends.
    let is_fragile = stat["Blocks"] == 0 && stat["CumulativeSize"] != size && offset + count > size;
    let truncates = is_fragile || dice.below(4) == 0;
    let leaves = if count > 0 { dice.pick(&["", "", "&raw-leaves=true", "&raw-leaves=false"]) } else { "" };
    // A server that refuses a large upload may cut the connection.
    let making = if count <= 100 { dice.pick(&["", "&e=true", "&e=true&n=2"]) } else { "&e=true&p=true" };
    let offset = if truncates { offset % 10_000 } else { offset };
    pair.both(
        &format!("files/write?arg={path}&o={offset}&t={truncates}{making}{leaves}{format}"),
        Some(&dice.bytes(count)),
    );
    // Each has put in its own time.
    if stat["Mtime"].is_number() {
        pair.files(&format!("touch?arg={path}&mtime=7"));
    }
}

fn step(pair: &Pair, dice: &mut Dice) {
    let file = dice.file();
    let other = dice.file();
    let folder = dice.folder();
    let any = dice.pick(&[&file[..], &file, folder]);
    let switch = dice.below(2) == 0;
    let format = dice.pick(&["", "", "&cid-version=0", "&cid-version=1", "&hash=sha2-512"]);
    let call = match dice.below(20) {
        0 => format!("mkdir?arg={folder}&p={switch}&flush={}{format}", dice.below(2) == 0),
        1 => format!("cp?arg={file}&arg={other}&p={switch}"),
        2 => format!("{}?arg={folder}&arg=/{}", dice.pick(&["cp", "mv"]), dice.pick(&["d", "e"])),
        3 => format!("mv?arg={file}&arg={}", dice.pick(&[&other[..], "/a/", "/"])),
        4 => format!("rm?arg={any}&{}=true", dice.pick(&["r", "force", "flush"])),
        5 => format!("chmod?arg={}&arg={any}", dice.pick(&["644", "0700", "4755"])),
        6 => {
            format!("touch?arg={any}&mtime={}&mtime-nsecs={}", dice.pick(&[-5, 1_700_000_000]), dice.below(2))
        }
        7 => format!("chcid?arg={any}{format}"),
        8 => format!("ls?arg={any}&long={switch}"),
        9 => format!("stat?arg={any}&with-local={switch}"),
        10 => format!("flush?arg={any}"),
        11 => format!("read?arg={any}&o={}&n={}", dice.below(200), dice.below(900_000)),
        12 => {
            let count = dice.pick(&[0, 9, 3000]);
            let options = dice.pick(&["", "&chunker=size-100", "&chunker=size-100&max-file-links=3"]);
            let added =
                pair.both(&format!("add?pin=false{options}{format}"), Some(&dice.bytes(count))).unwrap();
            let exists = pair.files(&format!("stat?arg={file}")).is_some();
            format!("cp?arg=/ipfs/{}&arg={file}&force={exists}", added["Hash"].as_str().unwrap())
        }
        _ => {
            write(pair, dice, &file, format);
            format!("stat?arg={file}")
        }
    };
    pair.files(&call);
    pair.files("flush").unwrap();
}

/// Makes the folder `/a` so large that one more long name has it sharded.
fn fill(pair: &Pair) {
    let link = |number| json!({ "Hash": { "/": "bafkqaaa" }, "Name": format!("{number:01000}"), "Tsize": 0 });
    let folder = json!({ "Data": { "/": { "bytes": "CAE" } }, "Links": Vec::from_iter((0..260).map(link)) });
    let put = pair.both("dag/put?store-codec=dag-pb", Some(folder.to_string().as_bytes())).unwrap();
    pair.files(&format!("cp?arg=/ipfs/{}&arg=/a", put["Cid"]["/"].as_str().unwrap())).unwrap();
}

fn compare(seeds: Range<u64>) {
    let pair = Pair::start();
    for seed in seeds {
        println!("seed {seed}");
        let mut dice = Dice(DefaultHasher::new());
        let is_sharded = seed % 4 == 0;
        seed.hash(&mut dice.0);
        let long = |number: u64| format!("arg=/a/{:01500}", 100 * seed + number);
        if is_sharded {
            fill(&pair);
            (0..6).for_each(|number| _ = pair.files(&format!("cp?arg=/ipfs/bafkqaaa&{}", long(number))));
            assert!(pair.files("stat?arg=/a").unwrap()["Blocks"].as_u64() <= Some(256));
            pair.files("ls?arg=/a");
        }
        (0..50).for_each(|_| step(&pair, &mut dice));
        for number in (0..6).filter(|_| is_sharded) {
            pair.files(&format!("rm?{}", long(number)));
            pair.files("flush");
        }
        pair.files("rm?force=true&arg=/a&arg=/c&arg=/d&arg=/e&arg=/x&arg=/y").unwrap();
    }
}

#[test]
fn random_calls_lead_to_kubos_roots() {
    compare(0..2);
}

#[test]
#[ignore = "soak"]
fn many_seeds_lead_to_kubos_roots() {
    let first = std::env::var("FILES_SEED").map_or(3, |seed| seed.parse().unwrap());
    compare(first..first + 100);
}
