//! Prints the added files and folders, honouring output flags such as `--quiet`.

use super::AddArgs;
use crate::{
    failure::Failure,
    output::Output,
    text::{Text, cid},
};
use cluster_client::api_types::AddedOutput;
use std::{
    collections::HashSet,
    hash::{BuildHasher, RandomState},
    io::{self, Write},
};

pub(super) struct Printer<'a> {
    args: &'a AddArgs,

    /// Entries held back until the upload has finished.
    held: Vec<AddedOutput>,

    /// Hashes of the entries that this attempt and the earlier ones have printed.
    printed: Vec<u64>,
    printed_before: HashSet<u64>,
    hasher: RandomState,
}

impl<'a> Printer<'a> {
    pub(super) fn new(args: &'a AddArgs) -> Self {
        Self {
            args,
            held: Vec::new(),
            printed: Vec::new(),
            printed_before: HashSet::new(),
            hasher: RandomState::new(),
        }
    }

    pub(super) fn take(&mut self, entry: AddedOutput, output: &mut Output) -> Result<(), Failure> {
        if self.args.quieter {
            self.held.clear();
        } else if !self.args.no_stream {
            let hash = self.hasher.hash_one((&entry.name, entry.cid.as_str()));
            self.printed.push(hash);
            // The root is always the last line.
            let is_new = entry.copies.is_some() || !self.printed_before.contains(&hash);
            return if is_new { self.print(&entry, output) } else { Ok(()) };
        }
        self.held.push(entry);
        Ok(())
    }

    /// Prepares for an attempt that yields the entries again.
    pub(super) fn restart(&mut self) {
        self.printed_before.extend(self.printed.drain(..));
        self.held.clear();
    }

    pub(super) fn finish(self, output: &mut Output) -> Result<(), Failure> {
        if self.args.no_stream && output.is_json() {
            return if self.held.is_empty() { Ok(()) } else { Ok(output.array(&self.held)?) };
        }
        self.held.iter().try_for_each(|entry| self.print(entry, output))
    }

    fn print(&self, entry: &AddedOutput, output: &mut Output) -> Result<(), Failure> {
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
