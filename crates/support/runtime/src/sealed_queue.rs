//! A queue on disk for bytes that this machine may not store.
//!
//! The file has no name, and its key is only in memory. So nothing that can be read stays behind, not even after a crash.

use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    rand::{self, SystemRandom},
};
use std::{collections::VecDeque, fs::File, io, os::unix::fs::FileExt, path::Path};

/// The queue leaves at least so many bytes of the disk free.
const MIN_FREE_BYTES: u64 = 64 << 20;

/// Holds records of bytes, first in, first out. Its methods block.
pub struct SealedQueue {
    file: File,
    key: LessSafeKey,
    records: VecDeque<Record>,
    /// Where the next record goes.
    end: u64,
}

struct Record {
    offset: u64,
    length: usize,
}

impl SealedQueue {
    /// Creates an empty queue in `folder`.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub fn new(folder: &Path) -> io::Result<Self> {
        let key: [u8; 32] = rand::generate(&SystemRandom::new()).map_err(cipher_failed)?.expose();
        let key = UnboundKey::new(&AES_256_GCM, &key).map_err(cipher_failed)?;
        let file = tempfile::tempfile_in(folder)?;
        Ok(Self { file, key: LessSafeKey::new(key), records: VecDeque::new(), end: 0 })
    }

    /// Appends a record.
    ///
    /// # Errors
    /// If it cannot be written, or if the queue would take more than half of the free space: the stores need that disk too.
    /// The earlier records can still be read.
    pub fn push(&mut self, mut bytes: Vec<u8>) -> io::Result<()> {
        let disk = rustix::fs::fstatvfs(&self.file)?;
        let free_after = (disk.f_bavail * disk.f_frsize).saturating_sub(bytes.len() as u64);
        if free_after < MIN_FREE_BYTES.max(self.end) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let offset = self.end;
        self.key
            .seal_in_place_append_tag(nonce_at(offset), Aad::empty(), &mut bytes)
            .map_err(cipher_failed)?;
        // Before the write, so that no nonce serves twice if that fails.
        self.end += bytes.len() as u64;
        self.file.write_all_at(&bytes, offset)?;
        self.records.push_back(Record { offset, length: bytes.len() });
        Ok(())
    }

    /// Takes the oldest record.
    ///
    /// # Errors
    /// If it cannot be read, or is damaged.
    pub fn pop(&mut self) -> io::Result<Option<Vec<u8>>> {
        let Some(Record { offset, length }) = self.records.pop_front() else { return Ok(None) };
        let mut bytes = vec![0; length];
        self.file.read_exact_at(&mut bytes, offset)?;
        let opened =
            self.key.open_in_place(nonce_at(offset), Aad::empty(), &mut bytes).map_err(cipher_failed)?;
        let length = opened.len();
        bytes.truncate(length);
        Ok(Some(bytes))
    }
}

fn nonce_at(offset: u64) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..size_of::<u64>()].copy_from_slice(&offset.to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}

fn cipher_failed(_: ring::error::Unspecified) -> io::Error {
    io::Error::other("a temporary file cannot be encrypted or decrypted")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn records_return_in_order_and_are_not_readable_on_the_disk() {
        let folder = tempfile::tempdir().unwrap();
        let mut queue = SealedQueue::new(folder.path()).unwrap();
        let records = [b"patient record".to_vec(), Vec::new(), b"patient record".repeat(1000)];
        for record in &records {
            queue.push(record.clone()).unwrap();
        }
        let mut on_disk = Vec::new();
        queue.file.read_to_end(&mut on_disk).unwrap();
        assert!(on_disk.len() > 14_000 && !String::from_utf8_lossy(&on_disk).contains("patient"));
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| queue.pop().unwrap())), records);
    }
}
