//! Settings of the engine's keyspaces.

use super::{MemoryBudget, layout::Space};
use fjall::{
    CompressionType, KeyspaceCreateOptions,
    compaction::Leveled,
    config::{
        BlockSizePolicy, BloomConstructionPolicy, CompressionPolicy, FilterPolicy, FilterPolicyEntry,
        PartitioningPolicy, RestartIntervalPolicy,
    },
};
use std::sync::Arc;

/// Returns the settings of a new keyspace. fjall stores them, so a keyspace keeps the settings that it was made with.
pub(super) fn options(space: Space, budget: MemoryBudget) -> KeyspaceCreateOptions {
    let memtable = budget.memtable(space);
    // A search looks up a thousand pins and tracker rows that lie far apart, and decompresses a block for each. Their
    // keys are hashes, so prefix compression would save little, and cost a listing an allocation for each key.
    let (block_size, whole_key_every) =
        if matches!(space, Space::Pins | Space::Tracker) { (4 * 1024, 1) } else { (8 * 1024, 16) };
    // The rows of these keyspaces come in no order, so merging their tables is most of the engine's work in a large
    // store. Larger merges into levels that grow more slowly write each row fewer times. The others are looked up for
    // every pin, which favours few tables.
    let (tables_per_merge, level_growth) =
        if matches!(space, Space::Indexes | Space::Blocks) { (8, 5.0) } else { (4, 10.0) };
    // The size of the first level is a multiple of this. The whole change feed must fit into that level, or pruned rows
    // sink to deeper ones, where they stay until these are full.
    let table_size = memtable.max(if space == Space::Events { 32 } else { 4 } * 1024 * 1024);
    // An index row is mostly a hash. Compression would save a ninth, and take its time again at every merge.
    let compression = if space == Space::Indexes { CompressionType::None } else { CompressionType::Lz4 };
    let options = KeyspaceCreateOptions::default()
        // Disable fjall's automatic memtable rotation, which can deadlock. `Engine::hand_over_full_buffers` enforces
        // the size limit instead.
        .max_memtable_size(u64::MAX)
        .data_block_size_policy(BlockSizePolicy::all(block_size))
        .data_block_restart_interval_policy(RestartIntervalPolicy::all(whole_key_every))
        .data_block_compression_policy(CompressionPolicy::all(compression))
        // Split the filter and the index of each table into small blocks. With millions of pins they outgrow the cache,
        // and each lookup would read them whole. The first level is no exception: its tables move down unchanged if the
        // rows come in key order, as in an import.
        .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        .index_block_partitioning_policy(PartitioningPolicy::all(true))
        .compaction_strategy(Arc::new(
            Leveled::default()
                .with_l0_threshold(tables_per_merge)
                .with_level_ratio_policy(vec![level_growth])
                .with_table_target_size(table_size),
        ));
    match space {
        // Most lookups in these keyspaces are misses (such as checking whether a new CID is pinned), which Bloom
        // filters on every level answer without reading the tables.
        Space::Pins | Space::Tracker | Space::Elements | Space::Small => options.filter_policy(
            FilterPolicy::all(FilterPolicyEntry::Bloom(BloomConstructionPolicy::BitsPerKey(10.0))),
        ),
        // Most block lookups are hits, so the last level needs no Bloom filter.
        Space::Blocks => options.expect_point_read_hits(true),
        // These keyspaces are read only by range scans, which cannot use Bloom filters.
        Space::Indexes | Space::Events => options.filter_policy(FilterPolicy::disabled()),
    }
}
