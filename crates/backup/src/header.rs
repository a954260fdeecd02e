//! The header of a backup. It identifies the file, and has the file's key, encrypted to each recipient.

use crate::{Identity, ReadError, Recipient};
use age::{DecryptError, Decryptor, secrecy::ExposeSecret};
use age_core::format::{FILE_KEY_BYTES, FileKey, Stanza};
use cluster_core::backup::BackupId;
use sha2::{Digest, Sha256};
use std::{
    cell::RefCell,
    io::{self, BufRead, Read},
};
use zeroize::Zeroizing;

const MAGIC: &[u8] = b"age-encryption.org/";

/// How the last line begins. The nonce of the payload follows that line.
const LAST_LINE: &[u8] = b"--- ";
const NONCE_BYTES: usize = 16;

/// The bytes of an age file before its first chunk. They are random, and say nothing about the rows.
#[derive(Debug, Clone)]
pub struct Header(Vec<u8>);

impl Header {
    /// The longest header, in bytes. That is enough for 10,000 recipients.
    pub const MAX_BYTES: usize = 1 << 20;

    /// Reads it from the start of a file.
    ///
    /// # Errors
    /// The input is not encrypted with age, or ends early.
    pub fn read(input: &mut impl BufRead) -> Result<Self, ReadError> {
        let mut bytes = Vec::new();
        let mut limited = input.take(Self::MAX_BYTES as u64);
        loop {
            let start = bytes.len();
            let length = limited.read_until(b'\n', &mut bytes)?;
            if !bytes.starts_with(MAGIC) {
                return Err(ReadError::NoBackup);
            }
            if length == 0 {
                return Err(ReadError::Damaged);
            }
            if bytes[start..].starts_with(LAST_LINE) {
                break;
            }
        }
        let mut nonce = [0; NONCE_BYTES];
        limited.read_exact(&mut nonce)?;
        bytes.extend(nonce);
        Ok(Self(bytes))
    }

    /// Returns its bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns the ID of the file.
    pub fn id(&self) -> BackupId {
        BackupId(u64::from_be_bytes(Sha256::digest(&self.0).first_chunk().copied().unwrap_or_default()))
    }

    /// Returns whether one of `identities` decrypts the file.
    pub fn is_for(&self, identities: &[Identity]) -> bool {
        !matches!(self.file_key(identities), Err(ReadError::WrongKey))
    }

    /// Encrypts the file's key to `recipient`, for [`Encrypted::with_file_key`](crate::Encrypted::with_file_key). That opens
    /// this one file, and reveals nothing of `identities`.
    ///
    /// # Errors
    /// None of `identities` fits, or the header is damaged.
    pub fn pass_key_to(&self, identities: &[Identity], recipient: &Recipient) -> Result<Vec<u8>, ReadError> {
        let key = self.file_key(identities)?;
        age::encrypt(recipient, &key.0[..]).map_err(|error| ReadError::Io(io::Error::other(error)))
    }

    fn file_key(&self, identities: &[Identity]) -> Result<KnownKey, ReadError> {
        let finder = KeyFinder { identities, found: RefCell::new(None) };
        let decryptor = Decryptor::new_buffered(self.as_bytes()).or(Err(ReadError::NoBackup))?;
        match decryptor.decrypt(std::iter::once(&finder as _)) {
            Ok(_) => finder.found.take().ok_or(ReadError::WrongKey),
            Err(DecryptError::NoMatchingKeys) => Err(ReadError::WrongKey),
            Err(_) => Err(ReadError::Damaged),
        }
    }
}

/// The key of one file, in the role of an identity. age still checks it against the header.
pub(crate) struct KnownKey(Zeroizing<[u8; FILE_KEY_BYTES]>);

impl KnownKey {
    /// Decrypts the result of [`Header::pass_key_to`].
    pub(crate) fn receive(passed: &[u8], identity: &Identity) -> Option<Self> {
        let key = Zeroizing::new(age::decrypt(&identity.0, passed).ok()?);
        Some(Self(Zeroizing::new(key.as_slice().try_into().ok()?)))
    }
}

impl age::Identity for KnownKey {
    fn unwrap_stanza(&self, _: &Stanza) -> Option<Result<FileKey, DecryptError>> {
        Some(Ok(FileKey::new(Box::new(*self.0))))
    }
}

/// Notes the key that one of the identities finds, because age does not return it.
struct KeyFinder<'a> {
    identities: &'a [Identity],
    found: RefCell<Option<KnownKey>>,
}

impl age::Identity for KeyFinder<'_> {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, DecryptError>> {
        let key = self.identities.iter().find_map(|identity| identity.0.unwrap_stanza(stanza))?;
        if let Ok(key) = &key {
            self.found.replace(Some(KnownKey(Zeroizing::new(*key.expose_secret()))));
        }
        Some(key)
    }
}
