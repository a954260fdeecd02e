//! Reads a backup. age authenticates each chunk and the end, so damage and truncation need no checksum of ours.

use crate::{Header, Identity, Manifest, Passphrase, header::KnownKey, work_factor};
use age::{DecryptError, Decryptor, stream::StreamReader};
use cluster_core::{
    backup::{Ancestry, BackupId, part_of},
    ports::datastore::{Row, Tree},
};
use std::io::{self, BufRead, BufReader, Chain, Cursor, ErrorKind, Read};

/// The longest manifest, key or value, in bytes.
const MAX_PART: u32 = 64 << 20;

/// Why a backup cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// It is something else.
    #[error("it is not a file of `cluster-ctl backup`, or its beginning is damaged")]
    NoBackup,
    /// None of the keys fits.
    #[error(
        "it is encrypted to another key: give --identity with a key of age or the identity.json of a writer, or set CLUSTER_SECRET to the secret that the cluster had then"
    )]
    WrongKey,
    /// The passphrase does not fit.
    #[error("the passphrase is wrong")]
    WrongPassphrase,
    /// It demands more memory than any backup of ours.
    #[error("its scrypt work factor is {0}, and the limit is {max}", max = work_factor::MAX)]
    WorkFactor(u8),
    /// It is not as it was written.
    #[error("it is truncated or damaged")]
    Damaged,
    /// The disk has failed, or memory is short.
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            ErrorKind::UnexpectedEof | ErrorKind::InvalidData => Self::Damaged,
            _ => Self::Io(error),
        }
    }
}

/// A backup of which only the header is read.
pub struct Encrypted<R> {
    decryptor: Decryptor<Input<R>>,
    header: Header,
}

/// The header, which was read already, and the rest of the file.
type Input<R> = Chain<Cursor<Vec<u8>>, R>;

impl<R: BufRead> Encrypted<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// The input is not encrypted with age.
    pub fn open(mut input: R) -> Result<Self, ReadError> {
        let header = Header::read(&mut input)?;
        let whole = Cursor::new(header.as_bytes().to_vec()).chain(input);
        let decryptor = Decryptor::new_buffered(whole).or(Err(ReadError::NoBackup))?;
        Ok(Self { decryptor, header })
    }

    /// Returns the header.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// Returns whether a passphrase opens it, and no identity.
    pub fn needs_passphrase(&self) -> bool {
        self.decryptor.is_scrypt()
    }

    /// Opens it with one of `identities`.
    ///
    /// # Errors
    /// None fits, or the manifest cannot be read.
    pub fn with_identities(self, identities: &[Identity]) -> Result<Reader<R>, ReadError> {
        let input = self.decryptor.decrypt(identities.iter().map(|identity| &identity.0 as _));
        Reader::new(input, &self.header, ReadError::WrongKey)
    }

    /// Opens it with the result of [`Header::pass_key_to`], which `identity` decrypts.
    ///
    /// # Errors
    /// The key does not fit, or the manifest cannot be read.
    pub fn with_file_key(self, passed: &[u8], identity: &Identity) -> Result<Reader<R>, ReadError> {
        let key = KnownKey::receive(passed, identity).ok_or(ReadError::WrongKey)?;
        Reader::new(self.decryptor.decrypt(std::iter::once(&key as _)), &self.header, ReadError::WrongKey)
    }

    /// Opens it with a passphrase.
    ///
    /// # Errors
    /// It does not fit, or the manifest cannot be read.
    pub fn with_passphrase(self, passphrase: Passphrase) -> Result<Reader<R>, ReadError> {
        if let Some(factor) =
            work_factor::of_header(self.header.as_bytes()).filter(|factor| *factor <= work_factor::MAX)
        {
            work_factor::check_memory(factor).map_err(io::Error::other)?;
        }
        let mut identity = age::scrypt::Identity::new(passphrase.0);
        identity.set_max_work_factor(work_factor::MAX);
        Reader::new(
            self.decryptor.decrypt(std::iter::once(&identity as _)),
            &self.header,
            ReadError::WrongPassphrase,
        )
    }
}

/// Yields the rows of a backup. The file is whole only if they end without an error.
pub struct Reader<R> {
    /// Describes the backup.
    pub manifest: Manifest,
    /// The ID under which the peers know it.
    pub id: BackupId,
    input: BufReader<StreamReader<Input<R>>>,
}

impl<R: Read> Reader<R> {
    fn new(
        input: Result<StreamReader<Input<R>>, DecryptError>,
        header: &Header,
        wrong_key: ReadError,
    ) -> Result<Self, ReadError> {
        let mut input = BufReader::new(input.map_err(|error| match error {
            DecryptError::NoMatchingKeys | DecryptError::DecryptionFailed => wrong_key,
            DecryptError::ExcessiveWork { required, .. } => ReadError::WorkFactor(required),
            _ => ReadError::Damaged,
        })?);
        let mut line = Vec::new();
        (&mut input).take(MAX_PART.into()).read_until(b'\n', &mut line)?;
        let manifest: Manifest = serde_json::from_slice(&line).or(Err(ReadError::NoBackup))?;
        Ok(Self { id: manifest.original.unwrap_or_else(|| header.id()), manifest, input })
    }

    /// Returns the ancestry of a store that is restored from it.
    pub fn ancestry(&self) -> Ancestry {
        self.manifest.ancestry.clone().with(self.id, self.manifest.created_unix_ms)
    }

    /// Refuses rows that no peer writes, or not in this order: they would leave a store that contradicts itself.
    pub fn checked(self) -> impl Iterator<Item = Result<(Tree, Row), ReadError>> {
        let mut last = None;
        self.map(move |row| {
            let (tree, row) = row?;
            let part = part_of(tree, &row.0).ok_or(ReadError::Damaged)?;
            let before = last.replace((part, row.0.clone()));
            (before < last).then_some((tree, row)).ok_or(ReadError::Damaged)
        })
    }

    fn read_row(&mut self) -> Result<Option<(Tree, Row)>, ReadError> {
        let Some(&number) = self.input.fill_buf()?.first() else { return Ok(None) };
        self.input.consume(1);
        let tree = Tree::ALL.into_iter().find(|tree| tree.number() == number).ok_or(ReadError::Damaged)?;
        let mut key = self.make_room()?;
        let mut value = self.make_room()?;
        self.input.read_exact(&mut key)?;
        self.input.read_exact(&mut value)?;
        Ok(Some((tree, (key, value))))
    }

    /// Reads a length, and returns a buffer of that size.
    fn make_room(&mut self) -> Result<Vec<u8>, ReadError> {
        let mut bytes = [0; 4];
        self.input.read_exact(&mut bytes)?;
        let length = u32::from_le_bytes(bytes);
        (length <= MAX_PART).then(|| vec![0; length as usize]).ok_or(ReadError::Damaged)
    }
}

impl<R: Read> Iterator for Reader<R> {
    type Item = Result<(Tree, Row), ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read_row().transpose()
    }
}
