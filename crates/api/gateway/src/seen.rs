//! Remembers which blocks a response has met, in limited memory.

use std::{
    collections::HashSet,
    hash::{BuildHasher, Hash, RandomState},
};

/// A set, kept as hashes of 128 bits with keys that no client knows. Once it is full, it takes no more.
pub struct Seen {
    keys: [RandomState; 2],
    hashes: HashSet<[u64; 2]>,
    capacity: usize,
}

impl Seen {
    /// Creates a set that remembers at most `capacity` items.
    pub fn up_to(capacity: usize) -> Self {
        Self { keys: Default::default(), hashes: HashSet::new(), capacity }
    }

    /// Returns whether the set is at its capacity.
    pub fn is_full(&self) -> bool {
        self.hashes.len() >= self.capacity
    }

    /// Returns whether the set remembers `item`.
    pub fn has(&self, item: &impl Hash) -> bool {
        self.hashes.contains(&self.hash(item))
    }

    /// Notes `item`, and returns whether it was unknown.
    pub fn is_new(&mut self, item: &impl Hash) -> bool {
        if self.is_full() { !self.has(item) } else { self.hashes.insert(self.hash(item)) }
    }

    fn hash(&self, item: &impl Hash) -> [u64; 2] {
        self.keys.each_ref().map(|key| key.hash_one(item))
    }
}
