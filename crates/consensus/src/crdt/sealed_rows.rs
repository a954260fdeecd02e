//! Rows of tables that travel in the block of the pin with which they were written
//! (internals/tables.md#rows-and-a-pin-in-one-change). Followers and Go peers get that block too, so the rows are encrypted.

use super::{CrdtBackend, rows::PendingRow};
use cluster_core::{
    PeerId, PinKey,
    pinset::{RowReader, RowWriter, Staged, mutation::Mutation},
    ports::datastore::{StoreError, Tree},
    tables::{Change, Rows, Seals, staged_row},
};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use sha2::{Digest, Sha256};

const VERSION: u8 = 1;

/// The rows that wait for a block are in [`Tree::Meta`] under this, the key of their pin, and their hash.
pub(super) const WAITING: &[u8] = b"crdt/sealed/";

/// The most bytes for one pin in one block, so that the largest pin fits beside them. The rest spreads by comparison.
const MAX_SEALED: usize = 256 << 10;

fn cipher(key: &[u8; 32]) -> Option<LessSafeKey> {
    UnboundKey::new(&CHACHA20_POLY1305, key).ok().map(LessSafeKey::new)
}

fn seal(author: &PeerId, key: &[u8; 32], rows: &Rows) -> Option<Vec<u8>> {
    let mut text = rows.encode();
    // A counter or a random generator would repeat itself on a machine that is put back to a snapshot.
    let nonce: [u8; NONCE_LEN] =
        *Sha256::new().chain_update(key).chain_update(&text).finalize().first_chunk()?;
    cipher(key)?
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut text)
        .ok()?;
    Some(RowWriter::new(VERSION).bytes(&author.to_bytes()).raw(&nonce).raw(&text).finish())
}

/// Returns the author, the nonce and the encrypted rows.
fn split(sealed: &[u8]) -> Option<(PeerId, &[u8], &[u8])> {
    let mut from = RowReader::new(sealed, VERSION)?;
    Some((PeerId::from_bytes(from.bytes()?).ok()?, from.fixed(NONCE_LEN)?, from.rest()))
}

fn open(key: &[u8; 32], nonce: &[u8], text: &[u8]) -> Option<Rows> {
    let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;
    Rows::decode(cipher(key)?.open_in_place(nonce, Aad::empty(), &mut text.to_vec()).ok()?)
}

impl CrdtBackend {
    /// Keeps `rows` for the block that the pending operation on `pin` goes into.
    pub(super) fn add_sealed(
        &mut self,
        mutation: &mut Mutation<'_>,
        pin: &PinKey,
        rows: &Rows,
    ) -> Result<(), StoreError> {
        // An unpin of what is in no block yet needs no tombstone. But a comparison may have seen the rows that it deletes.
        if self.pending(mutation.staged, pin)?.is_none() {
            let removal = PendingRow::Remove { since: mutation.now, observed: Vec::new(), heads: Vec::new() };
            self.set_pending(mutation, pin, Some(removal))?;
        }
        if let Some(keys) = staged_row::<Seals>(mutation.staged, &mutation.local)?
            && let Some(sealed) = seal(&mutation.local, &keys.0[0], rows)
        {
            let key = [WAITING, pin.as_bytes(), &Sha256::digest(&sealed)[..16]].concat();
            match self.has_stored_sealed {
                true => mutation.staged.put(Tree::Meta, key, sealed),
                false => mutation.staged.put_transient(Tree::Meta, key, sealed),
            }
            self.may_have_sealed = true;
        }
        Ok(())
    }

    /// Takes out the rows that wait with `pin`.
    pub(super) fn take_sealed(&self, staged: &mut Staged, pin: &PinKey) -> Result<Vec<Vec<u8>>, StoreError> {
        let mut taken = Vec::new();
        let mut size = 0;
        if self.may_have_sealed {
            let prefix = [WAITING, pin.as_bytes()].concat();
            let rows = match self.has_stored_sealed {
                true => staged.prefix(Tree::Meta, &prefix)?,
                false => staged.prefix_new(Tree::Meta, &prefix),
            };
            for (key, sealed) in rows {
                staged.delete(Tree::Meta, key);
                size += sealed.len();
                taken.extend((size <= MAX_SEALED).then_some(sealed));
            }
        }
        Ok(taken)
    }

    /// Merges the rows of a block. A pin never waits for a key: without it, the rows come by comparison.
    pub(super) fn merge_sealed(
        &self,
        mutation: &mut Mutation<'_>,
        sealed: &[Vec<u8>],
    ) -> Result<(), StoreError> {
        for (author, nonce, text) in sealed.iter().filter(|_| !self.is_follower).filter_map(|one| split(one))
        {
            let keys = staged_row::<Seals>(mutation.staged, &author)?;
            if let Some(rows) = keys.and_then(|keys| keys.0.iter().find_map(|key| open(key, nonce, text))) {
                mutation.changes.extend(Change::from(rows).stage(mutation.staged)?);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster_core::tables::Version;

    #[test]
    fn only_the_key_opens_the_rows_and_only_unchanged() {
        let author = PeerId::random();
        let rows =
            Rows::from_iter([("claim/a/owner".to_owned(), Version { val: vec![1], marker: (7, author) })]);
        let sealed = seal(&author, &[1; 32], &rows).unwrap();
        assert!(!sealed.windows(5).any(|part| part == b"owner"));
        let (named, nonce, text) = split(&sealed).unwrap();
        assert_eq!((named, open(&[1; 32], nonce, text)), (author, Some(rows)));
        assert_eq!(open(&[2; 32], nonce, text), None);
        assert_eq!(open(&[1; 32], nonce, &text[1..]), None);
    }
}
