//! Hooks through which a consensus backend adds its own logic and rows to the pinset writer.

use super::{counters::Counters, mutation::Mutation, staged::Staged};
use crate::{PeerId, Pin, PinKey, ports::datastore::StoreError, tables::Rows};

/// A validated change to one pin, which the pinset writer passes to the consensus backend.
#[derive(Debug, Clone, Copy)]
pub struct Accepted<'a> {
    /// Key of the pin that changes.
    pub key: &'a PinKey,
    /// The new encoded pin; `None` if the pin is being removed.
    pub value: Option<&'a [u8]>,
    /// The encoded pin before the change; `None` if the pin did not exist.
    pub previous: Option<&'a [u8]>,
}

/// A consensus backend's hooks into the pinset writer. Rows staged by a hook are committed in the same batch as the
/// change that triggered it.
///
/// # Contract
/// * A failed method may leave the backend's in-memory state inconsistent, as long as [`Backend::reload`] repairs it.
///   The writer calls `reload` after every failed commit.
/// * The outputs that `seal` returns are carried out only after the batch is durable.
pub trait Backend: Send {
    /// A message from the consensus backend's worker to the pinset writer, such as DAG blocks to merge.
    type Input: Send;
    /// Work to do after the commit, such as announcing a head.
    type Output: Send;

    /// Loads the backend's in-memory state from the store. Called at startup and after a failed commit.
    ///
    /// # Errors
    /// When the store fails.
    fn reload(&mut self, staged: &Staged, counters: &Counters) -> Result<(), StoreError>;

    /// Adds to `value`, the encoded pin of a repair, whatever the backend needs to tell it from a user's change.
    /// `previous` is the pin that it replaces. Called before [`Backend::accept`].
    ///
    /// # Errors
    /// When the store fails.
    fn mark_repair(
        &self,
        _staged: &Staged,
        _key: &PinKey,
        _previous: &[u8],
        _value: &mut Vec<u8>,
    ) -> Result<(), StoreError> {
        Ok(())
    }

    /// Makes `value`, the encoded `pin`, stay derived from claims whichever program repairs it.
    fn mark_derived(&self, _pin: &Pin, _value: &mut Vec<u8>) {}

    /// Notes in `value` that an upload to the peer `local` has made it.
    fn mark_upload(&self, _local: &PeerId, _value: &mut Vec<u8>) {}

    /// Returns the encoded versions of a pin that have lost to the present one, but were never unpinned.
    ///
    /// # Errors
    /// When the store fails.
    fn hidden_versions(&self, _: &Staged, _key: &PinKey) -> Result<Vec<Vec<u8>>, StoreError> {
        Ok(Vec::new())
    }

    /// Returns whether the pin was removed by a change that is not sent yet. A new pin replaces that change, so the removed
    /// versions then stay as hidden ones.
    ///
    /// # Errors
    /// When the store fails.
    fn has_unsent_removal(&self, _: &Staged, _key: &PinKey) -> Result<bool, StoreError> {
        Ok(false)
    }

    /// Records a change that passed validation (`plan`). Called before the pin's row is updated.
    ///
    /// # Errors
    /// When the store fails.
    fn accept(&mut self, mutation: &mut Mutation<'_>, change: Accepted<'_>) -> Result<(), StoreError>;

    /// Records the rows of tables that belong to the change of `key` that was just accepted.
    ///
    /// # Errors
    /// When the store fails.
    fn accept_rows(&mut self, _: &mut Mutation<'_>, _key: &PinKey, _: &Rows) -> Result<(), StoreError> {
        Ok(())
    }

    /// Applies a message from the backend's worker, staging any resulting pin changes through `mutation`.
    ///
    /// # Errors
    /// When the store fails.
    fn apply(&mut self, mutation: &mut Mutation<'_>, input: Self::Input) -> Result<(), StoreError>;

    /// Returns whether the batch should be written at once, because somebody waits for the staged changes.
    fn is_urgent(&self) -> bool {
        false
    }

    /// Stages the backend's final rows just before the batch is written. Returns the work to do after the commit.
    ///
    /// # Errors
    /// When the store fails.
    fn seal(&mut self, mutation: &mut Mutation<'_>) -> Result<Vec<Self::Output>, StoreError>;

    /// Returns whether the most recently sealed batch ([`Backend::seal`]) has data that exists only on this peer.
    /// Readers must not see such a batch until it is durable, because no other peer could restore it after a crash.
    fn sealed_own(&self) -> bool {
        false
    }

    /// Returns whether the backend, rather than the writer, prunes old idempotency records ([`super::requests::trim`]).
    /// The writer prunes by the local clock, but Raft peers must all prune at the same log index, or a retried request
    /// could have different results on different peers.
    fn forgets_requests(&self) -> bool {
        false
    }
}

/// A no-op consensus backend, for a pinset that is not replicated to other peers.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoBackend;

impl Backend for NoBackend {
    type Input = std::convert::Infallible;
    type Output = std::convert::Infallible;

    fn reload(&mut self, _: &Staged, _: &Counters) -> Result<(), StoreError> {
        Ok(())
    }

    fn accept(&mut self, _: &mut Mutation<'_>, _: Accepted<'_>) -> Result<(), StoreError> {
        Ok(())
    }

    fn apply(&mut self, _: &mut Mutation<'_>, input: Self::Input) -> Result<(), StoreError> {
        match input {}
    }

    fn seal(&mut self, _: &mut Mutation<'_>) -> Result<Vec<Self::Output>, StoreError> {
        Ok(Vec::new())
    }
}
