//! Conformance tests that every implementation of [`Datastore`](cluster_core::ports::datastore::Datastore) must pass.
//! Each case begins with an empty store.
//!
//! Call [`run`] from a storage engine's tests. It prints the name of each case, and panics at the first failure.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod durability;
mod failure;
mod fixture;
mod reads;
mod threads;
mod writes;

pub use fixture::Fixture;

type Case = (&'static str, fn(&mut dyn Fixture));

const CASES: &[Case] = &[
    ("a batch spans trees and is visible as a whole", writes::spans_trees),
    ("the later write to a key wins", writes::later_write_wins),
    ("deletes remove rows, and ignore rows that do not exist", writes::deletes),
    ("trees do not see each other's rows", writes::trees_are_apart),
    ("empty keys and values are rows", writes::empty_keys_and_values),
    ("values of 1 MiB come back", writes::large_values),
    ("commits take effect in order", writes::order),
    ("commits of several threads have one order, and a prefix of it survives", threads::one_order),
    ("a failed write of one thread stops all until the store recovers", threads::failure),
    ("an empty lazy batch does nothing", writes::empty_batch),
    ("pages respect all kinds of bounds", reads::bounds),
    ("pages are cut to the limit and to the longest page", reads::limits),
    ("prefixes end where they should, also after 0xff", reads::prefixes),
    ("many values come in the order of their keys", reads::many),
    ("a snapshot does not see later commits", reads::isolation),
    ("a long snapshot stays valid while much is written", reads::long_snapshot),
    ("a cursor continues after commits", reads::cursor),
    ("flushed commits survive a crash, in order", durability::flushed_survives),
    ("a batch of many megabytes is a batch like any other", durability::large_batch),
    ("lazy commits survive an orderly close", durability::lazy_survives_close),
    ("a crash loses only the last commits", durability::prefix),
    ("an empty flushed batch and sync flush what came before", durability::empty_flush),
    ("a closed handle answers with errors", durability::closed),
    ("after a failed write the store is read-only until it recovers", failure::read_only),
    ("recovery of a healthy store changes nothing", failure::healthy_recovery),
];

/// Runs every case, each on a new store that `new_fixture` makes.
///
/// # Panics
/// If the engine violates the `Datastore` contract.
pub fn run(new_fixture: &dyn Fn() -> Box<dyn Fixture>) {
    for (name, case) in CASES {
        println!("case: {name}");
        case(&mut *new_fixture());
    }
}
