//! The command line.

use crate::Result;
use std::path::PathBuf;

const HELP: &str = "\
Usage: cargo package-release [options]

Builds the programs for this machine, and writes an archive, a Debian package and their checksums.

  --bin-dir FOLDER  pack the three programs in this folder, and build nothing
  --out FOLDER      write there, instead of target/dist
  --no-deb          leave out the Debian package, which needs dpkg-dev
  --fast            compress little or not at all, for a trial";

pub(crate) struct Options {
    pub(crate) programs: Option<PathBuf>,
    pub(crate) out: Option<PathBuf>,
    pub(crate) with_deb: bool,
    pub(crate) is_fast: bool,
}

impl Options {
    /// Returns `None` after it has printed the help.
    pub(crate) fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Option<Self>> {
        let mut options = Self { programs: None, out: None, with_deb: true, is_fast: false };
        while let Some(argument) = arguments.next() {
            let mut folder = || arguments.next().ok_or(format!("{argument} needs a folder"));
            match argument.as_str() {
                "--bin-dir" => options.programs = Some(folder()?.into()),
                "--out" => options.out = Some(folder()?.into()),
                "--no-deb" => options.with_deb = false,
                "--fast" => options.is_fast = true,
                "-h" | "--help" => {
                    println!("{HELP}");
                    return Ok(None);
                }
                _ => return Err(format!("unknown option {argument}\n\n{HELP}").into()),
            }
        }
        Ok(Some(options))
    }
}
