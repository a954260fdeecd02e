//! Prints the added files and folders, honouring output flags such as `--quiet`.

use super::AddArgs;
use crate::{
    failure::Failure,
    output::Output,
    text::{Text, cid},
};
use cluster_client::api_types::{AddedOutput, PeerText};
use std::{
    cell::RefCell,
    collections::HashSet,
    hash::{BuildHasher, RandomState},
    io::{self, Write},
};

pub(super) struct Printer<'a, 'o> {
    args: &'a AddArgs,
    pub(super) output: &'a RefCell<&'o mut Output>,
    /// Entries held back until the upload has finished.
    held: Vec<AddedOutput>,
    /// Known once the peer has admitted an incremental upload. Until then its entries are `early`.
    allocations: Option<Vec<PeerText>>,
    early: Vec<AddedOutput>,
    /// Hashes of the entries that this attempt and the earlier ones have printed.
    printed: Vec<u64>,
    printed_before: HashSet<u64>,
    hasher: RandomState,
}

impl<'a, 'o> Printer<'a, 'o> {
    pub(super) fn new(args: &'a AddArgs, output: &'a RefCell<&'o mut Output>) -> Self {
        let (held, allocations, early, printed, printed_before, hasher) = Default::default();
        Self { args, output, held, allocations, early, printed, printed_before, hasher }
    }

    pub(super) fn take(&mut self, entry: AddedOutput) -> Result<(), Failure> {
        if self.args.quieter {
            self.held.clear();
        } else if !self.args.no_stream {
            let hash = self.hasher.hash_one((&entry.name, entry.cid.as_str()));
            self.printed.push(hash);
            // The root is always the last line.
            let is_new = entry.copies.is_some() || !self.printed_before.contains(&hash);
            return if is_new { self.print(&entry) } else { Ok(()) };
        }
        self.held.push(entry);
        Ok(())
    }

    /// Takes an entry that this program has imported.
    pub(super) fn take_imported(&mut self, entry: AddedOutput) -> Result<(), Failure> {
        match &self.allocations {
            _ if self.args.quieter => {}
            Some(allocations) => {
                self.take(AddedOutput { allocations: Some(allocations.clone()), ..entry })?
            }
            None => self.early.push(entry),
        }
        Ok(())
    }

    pub(super) fn on_admitted(&mut self, allocations: Vec<PeerText>) -> Result<(), Failure> {
        self.allocations = Some(allocations);
        std::mem::take(&mut self.early).into_iter().try_for_each(|entry| self.take_imported(entry))
    }

    /// Prepares for an attempt that yields the entries again.
    pub(super) fn restart(&mut self) {
        self.printed_before.extend(self.printed.drain(..));
        (self.held, self.early) = Default::default();
    }

    pub(super) fn finish(self) -> Result<(), Failure> {
        if self.args.no_stream && self.output.borrow().is_json() {
            return if self.held.is_empty() {
                Ok(())
            } else {
                Ok(self.output.borrow_mut().array(&self.held)?)
            };
        }
        self.held.iter().try_for_each(|entry| self.print(entry))
    }

    fn print(&self, entry: &AddedOutput) -> Result<(), Failure> {
        let mut output = self.output.borrow_mut();
        if (self.args.quiet || self.args.quieter) && !output.is_json() {
            output.object_above_progress(&entry.cid.to_string())?;
        } else {
            output.object_above_progress(entry)?;
        }
        Ok(())
    }
}

impl Text for AddedOutput {
    fn write_text(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "added {} {}", cid(&self.cid), self.name)
    }
}
