//! Writes a backup.

use crate::{Manifest, Passphrase, Recipient, work_factor};
use age::{Encryptor, stream::StreamWriter};
use cluster_core::ports::datastore::{Row, Tree};
use std::io::{self, Write};

/// Encrypts rows as they come. What it writes counts as truncated until [`Writer::finish`].
pub struct Writer<W: Write>(StreamWriter<W>);

impl<W: Write> Writer<W> {
    /// Begins a backup that each of `recipients` can read.
    ///
    /// # Errors
    /// There is no recipient, or `out` fails.
    pub fn to_recipients(recipients: &[Recipient], manifest: &Manifest, out: W) -> io::Result<Self> {
        let encryptor = Encryptor::with_recipients(recipients.iter().map(|recipient| recipient as _));
        Self::begin(encryptor.map_err(io::Error::other)?, manifest, out)
    }

    /// Begins a backup under a passphrase. Deriving the key takes 256 MiB, and about a second.
    ///
    /// # Errors
    /// When `out` fails, or memory is short.
    pub fn with_passphrase(passphrase: Passphrase, manifest: &Manifest, out: W) -> io::Result<Self> {
        work_factor::check_memory(work_factor::WRITTEN).map_err(io::Error::other)?;
        let mut recipient = age::scrypt::Recipient::new(passphrase.0);
        recipient.set_work_factor(work_factor::WRITTEN);
        let encryptor = Encryptor::with_recipients(std::iter::once(&recipient as _));
        Self::begin(encryptor.map_err(io::Error::other)?, manifest, out)
    }

    fn begin(encryptor: Encryptor, manifest: &Manifest, out: W) -> io::Result<Self> {
        let mut out = encryptor.wrap_output(out)?;
        serde_json::to_writer(&mut out, manifest)?;
        out.write_all(b"\n").map(|()| Self(out))
    }

    /// Appends a row.
    ///
    /// # Errors
    /// When the output fails.
    pub fn push(&mut self, tree: Tree, (key, value): &Row) -> io::Result<()> {
        self.0.write_all(&[tree.number()])?;
        for part in [key, value] {
            self.0.write_all(&u32::try_from(part.len()).map_err(io::Error::other)?.to_le_bytes())?;
        }
        self.0.write_all(key).and_then(|()| self.0.write_all(value))
    }

    /// Writes the last chunk, which age marks as such.
    ///
    /// # Errors
    /// When the output fails.
    pub fn finish(self) -> io::Result<W> {
        self.0.finish()
    }
}
