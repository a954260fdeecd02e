//! The fuzz targets: one for each format of untrusted input. Each crate implements its targets in its `fuzzing` module.
//! Each target has a folder of seeds in `corpus`.

/// A fuzz target: its name, and the function that reads the fuzzer's input. A panic is a bug.
pub type Target = (&'static str, fn(&[u8]));

/// Lists the targets of all crates.
pub fn targets() -> impl Iterator<Item = Target> {
    let all = [
        cluster_core::fuzzing::TARGETS.as_slice(),
        cluster_unixfs::fuzzing::TARGETS.as_slice(),
        cluster_api_types::fuzzing::TARGETS.as_slice(),
        cluster_mfs::fuzzing::TARGETS.as_slice(),
        cluster_shards::fuzzing::TARGETS.as_slice(),
        cluster_ipns::fuzzing::TARGETS.as_slice(),
        cluster_consensus::fuzzing::TARGETS.as_slice(),
        cluster_api_server::fuzzing::TARGETS.as_slice(),
        cluster_gateway::fuzzing::TARGETS.as_slice(),
        cluster_kubo_rpc::fuzzing::TARGETS.as_slice(),
        cluster_pinsvc::fuzzing::TARGETS.as_slice(),
        cluster_rest::fuzzing::TARGETS.as_slice(),
        cluster_config::fuzzing::TARGETS.as_slice(),
        cluster_public_net::fuzzing::TARGETS.as_slice(),
        cluster_net::fuzzing::TARGETS.as_slice(),
    ];
    all.into_iter().flatten().copied()
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs, path::Path};

    #[test]
    fn every_target_reads_its_seeds_and_their_prefixes() {
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
        let folders = fs::read_dir(&corpus).unwrap().map(|folder| folder.unwrap().file_name());
        let mut without_target: BTreeSet<String> = folders.map(|name| name.into_string().unwrap()).collect();
        for (name, target) in super::targets() {
            assert!(without_target.remove(name), "{name} has no seeds, or is the name of two targets");
            for seed in fs::read_dir(corpus.join(name)).unwrap() {
                let bytes = fs::read(seed.unwrap().path()).unwrap();
                // Also run the target on truncated copies of the seed file, at no more than 256 different lengths.
                let step = bytes.len() / 256 + 1;
                (0..bytes.len()).step_by(step).for_each(|length| target(&bytes[..length]));
                target(&bytes);
            }
        }
        assert!(without_target.is_empty(), "{without_target:?}");
    }
}
