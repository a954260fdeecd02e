//! Chooses the value of one key. Of all live elements, the one with the greatest priority wins; on a tie, the one with
//! the bytewise greatest value (reference/wire-protocol.md#merging). The order in which elements arrive does not
//! matter.

use super::BlockId;
use cluster_core::mutate::{Defect, active};
use crdts::{CmRDT, CvRDT};
use std::convert::Infallible;

/// A candidate value for a key. Entries are ordered by priority, then by value, with the block ID as the tie-breaker.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// Priority of the block.
    pub priority: u64,
    /// The encoded pin.
    pub value: Vec<u8>,
    /// Block that added the element.
    pub block: BlockId,
}

/// Tracks the winning (greatest) [`Entry`] among those passed to [`Register::offer`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Register(Option<Entry>);

impl Register {
    /// Makes the given element the winner if it ranks higher than the current winner.
    pub fn offer(&mut self, priority: u64, value: &[u8], block: BlockId) {
        let better = match &self.0 {
            None => true,
            Some(best) if active(Defect::WrongTieBreak) && priority == best.priority => {
                value < &best.value[..]
            }
            Some(best) => (priority, value, block) > (best.priority, &best.value[..], best.block),
        };
        if better {
            self.0 = Some(Entry { priority, value: value.to_vec(), block });
        }
    }

    /// Returns the winning value and its block.
    pub fn winner(&self) -> Option<(&[u8], BlockId)> {
        self.0.as_ref().map(|entry| (entry.value.as_slice(), entry.block))
    }
}

impl CmRDT for Register {
    type Op = Entry;
    type Validation = Infallible;

    fn validate_op(&self, _: &Entry) -> Result<(), Infallible> {
        Ok(())
    }

    fn apply(&mut self, op: Entry) {
        self.offer(op.priority, &op.value, op.block);
    }
}

impl CvRDT for Register {
    type Validation = Infallible;

    fn validate_merge(&self, _: &Self) -> Result<(), Infallible> {
        Ok(())
    }

    fn merge(&mut self, other: Self) {
        if let Some(entry) = other.0 {
            self.apply(entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registers() -> Vec<Register> {
        let mut all = vec![Register::default()];
        for priority in [1, 2] {
            for value in [b"a".as_slice(), b"b", b""] {
                for block in [BlockId([1; 32]), BlockId([2; 32])] {
                    let mut register = Register::default();
                    register.offer(priority, value, block);
                    all.push(register);
                }
            }
        }
        all
    }

    fn merged(left: &Register, right: &Register) -> Register {
        let mut result = left.clone();
        result.merge(right.clone());
        result
    }

    #[test]
    fn merging_is_commutative_associative_and_idempotent() {
        let all = registers();
        for a in &all {
            assert_eq!(merged(a, a), *a);
            for b in &all {
                assert_eq!(merged(a, b), merged(b, a));
                for c in &all {
                    assert_eq!(merged(&merged(a, b), c), merged(a, &merged(b, c)));
                }
            }
        }
    }

    #[test]
    fn priority_beats_value_and_value_breaks_ties() {
        let mut register = Register::default();
        register.offer(2, b"a", BlockId([1; 32]));
        register.offer(1, b"z", BlockId([2; 32]));
        assert_eq!(register.winner(), Some((b"a".as_slice(), BlockId([1; 32]))));
        register.offer(2, b"b", BlockId([3; 32]));
        assert_eq!(register.winner(), Some((b"b".as_slice(), BlockId([3; 32]))));
    }
}
