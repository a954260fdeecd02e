//! The command line. It is read by hand, because a library for that would have to be built before anything is shown.

use crate::Result;
use std::{path::PathBuf, process::Command};

const HELP: &str = "\
Shows a cluster of three peers at work.

Usage: cargo quickstart [OPTIONS]

  --ipfs PATH        give each peer a Kubo, started with this program, instead of a node inside
  --consensus NAME   crdt or raft [default: crdt]
  --once             end after the demonstration, with status 0 only if everything worked
  --programs FOLDER  use cluster-service and cluster-ctl in this folder, and build nothing
  --folder FOLDER    keep the peers' data in this new folder [default: in the target folder, replaced by each run]";

#[derive(Default)]
pub(crate) struct Options {
    pub(crate) ipfs: Option<PathBuf>,
    pub(crate) consensus: String,
    pub(crate) once: bool,
    pub(crate) programs: Option<PathBuf>,
    pub(crate) folder: Option<PathBuf>,
}

impl Options {
    /// Returns `None` after printing the help.
    pub(crate) fn parse(mut words: impl Iterator<Item = String>) -> Result<Option<Self>> {
        let mut options = Self { consensus: "crdt".to_owned(), ..Self::default() };
        while let Some(word) = words.next() {
            let (name, attached) =
                word.split_once('=').map_or((&*word, None), |(name, value)| (name, Some(value.to_owned())));
            let value = || attached.or_else(|| words.next()).ok_or_else(|| format!("{name} needs a value"));
            match name {
                "--ipfs" => options.ipfs = Some(value()?.into()),
                "--consensus" => options.consensus = value()?,
                "--programs" => options.programs = Some(value()?.into()),
                "--folder" => options.folder = Some(value()?.into()),
                "--once" => options.once = true,
                "--help" | "-h" => {
                    println!("{HELP}");
                    return Ok(None);
                }
                _ => return Err(format!("unknown option {word}\n\n{HELP}").into()),
            }
        }
        // Find mistakes before the build, which takes minutes.
        if !["crdt", "raft"].contains(&&*options.consensus) {
            return Err("--consensus must be crdt or raft".into());
        }
        if let Some(ipfs) = &options.ipfs {
            crate::process::output(Command::new(ipfs).arg("version"))?;
        }
        Ok(Some(options))
    }
}
