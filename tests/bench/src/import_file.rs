//! Writes generated pins in the export format (internals/state.md#exports).

use anyhow::{Context, Result};
use cluster_testkit::cids;
use std::{
    fs::File,
    io::{BufWriter, Write},
    path::Path,
};

/// One in this many pins has metadata.
pub(crate) const DESCRIBED: u64 = 10;

/// This many pins have the same time of creation.
const PER_SECOND: u64 = 100;

/// Writes `count` pins generated from `seed`, one JSON object per line. Every tenth has the metadata `group=bench`. As
/// in a real pinset, the order of their names and times has nothing to do with the order of their CIDs.
pub(crate) fn write(path: &Path, seed: u64, count: u64) -> Result<()> {
    let file = File::create(path).with_context(|| format!("creating {}", path.display()))?;
    let mut out = BufWriter::with_capacity(1 << 20, file);
    for index in 0..count {
        let metadata = if index.is_multiple_of(DESCRIBED) { "{\"group\":\"bench\"}" } else { "null" };
        let age = index / PER_SECOND;
        let day = age / 86_400 % 31 + 1;
        let hour = age / 3600 % 24;
        let minute = age / 60 % 60;
        let second = age % 60;
        writeln!(
            out,
            "{{\"replication_factor_min\":-1,\"replication_factor_max\":-1,\"name\":\"bench-{index:010}\",\
             \"mode\":\"recursive\",\"shard_size\":0,\"user_allocations\":null,\
             \"expire_at\":\"0001-01-01T00:00:00Z\",\"metadata\":{metadata},\"pin_update\":null,\"origins\":[],\
             \"cid\":\"{}\",\"type\":\"pin\",\"allocations\":[],\"max_depth\":-1,\"reference\":null,\
             \"timestamp\":\"2026-01-{day:02}T{hour:02}:{minute:02}:{second:02}Z\"}}",
            cids::as_str(&cids::text(seed, index))
        )?;
    }
    out.into_inner().context("writing the import file")?.sync_all().context("writing the import file")
}

#[cfg(test)]
mod tests {
    use cluster_testkit::cids;

    #[test]
    fn every_line_is_a_pin() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pins");
        super::write(&path, 9, 3).unwrap();
        let text = std::fs::read_to_string(path).unwrap();
        let pins: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(pins.len(), 3);
        assert_eq!(pins[2]["cid"], cids::as_str(&cids::text(9, 2)));
        assert_eq!((&pins[2]["max_depth"], &pins[2]["type"]), (&(-1).into(), &"pin".into()));
    }
}
