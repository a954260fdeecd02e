//! Shell completions and manual pages of a program.

use crate::examples;
use clap::{Args, Command, Subcommand};
use clap_complete::Shell;
use clap_mangen::{
    Man,
    roff::{Roff, roman},
};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Commands that every program has, to print its shell completions and to write its manual pages.
#[derive(Debug, Subcommand)]
pub enum Manuals {
    /// Print a script that completes command lines in a shell
    ///
    /// Save the script where the shell looks for it:
    /// bash: /usr/share/bash-completion/completions
    /// zsh:  a folder of $fpath
    /// fish: ~/.config/fish/completions
    #[command(verbatim_doc_comment, after_help = "completions fish")]
    Completions(CompletionsArgs),
    /// Write a manual page for every command
    #[command(after_help = "man ~/.local/share/man/man1")]
    Man(ManArgs),
}

/// Arguments of `completions`.
#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell to complete command lines in
    #[arg(value_name = "shell", value_enum)]
    shell: Shell,
}

/// Arguments of `man`.
#[derive(Debug, Args)]
pub struct ManArgs {
    /// The folder for the pages; it is created if it is missing. Show a page with `man -l <file>`
    #[arg(value_name = "folder")]
    folder: PathBuf,
}

impl Manuals {
    /// Generates shell completions or man pages, and returns the text to print.
    pub(crate) fn make(&self, command: &Command) -> io::Result<String> {
        match self {
            Self::Completions(CompletionsArgs { shell }) => {
                let mut script = Vec::new();
                let name = command.get_name().to_owned();
                clap_complete::generate(*shell, &mut command.clone(), name, &mut script);
                Ok(String::from_utf8_lossy(&script).into_owned())
            }
            Self::Man(ManArgs { folder }) => {
                fs::create_dir_all(folder).map_err(|error| with_path(folder, &error))?;
                let mut written = String::new();
                write_pages(command, command.get_name(), command.get_name(), folder, &mut written)?;
                Ok(written)
            }
        }
    }
}

/// Writes the manual pages of a command and of all commands below it. The files are called `<program>-<command>.1`.
fn write_pages(
    command: &Command,
    program: &str,
    name: &str,
    folder: &Path,
    written: &mut String,
) -> io::Result<()> {
    let mut page = Vec::new();
    Man::new(command.clone().display_name(name).after_help(None)).title(name.to_owned()).render(&mut page)?;
    let examples = examples::of(command, program);
    if !examples.is_empty() {
        let mut section = Roff::new();
        section
            .control("SH", ["EXAMPLES"])
            .control("nf", [])
            .text([roman(examples.join("\n"))])
            .control("fi", []);
        section.to_writer(&mut page)?;
    }
    let path = folder.join(format!("{name}.1"));
    fs::write(&path, page).map_err(|error| with_path(&path, &error))?;
    *written += &format!("{}\n", path.display());
    for sub in command.get_subcommands() {
        write_pages(sub, program, &format!("{name}-{}", sub.get_name()), folder, written)?;
    }
    Ok(())
}

fn with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display()))
}
