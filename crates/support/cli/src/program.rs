//! Parses the command line of a program, and makes its help and manuals.

use crate::{
    Manuals, Sections, Stop, help, reference,
    rewrite::{Overridden, Rewritten, rewrite},
    stop, suggestion,
};
use clap::{ArgMatches, Command, error::ErrorKind};
use std::{ffi::OsString, io, process::ExitCode};

/// The flags with a value that Go IPFS Cluster has too, by the path of their command. Scripts may repeat these, and the last value
/// counts. Any other flag is refused with a second value, because the dropped one could be a filter that protects something.
pub type FlagsOfGo = &'static [(&'static str, &'static [&'static str])];

/// A program's command-line definition, together with the executable name it was invoked as.
#[derive(Debug)]
pub struct Program {
    name: &'static str,
    command: Command,
    sections: Sections,
    flags_of_go: FlagsOfGo,
}

impl Program {
    /// Wraps a clap command. `names` holds the binary's own name, then the name of the Go binary it replaces. The Go
    /// name is used if the file name in `called_as` (`argv[0]`) starts with it. `description` appears only in the
    /// top-level help.
    pub fn new(command: Command, called_as: &str, names: [&'static str; 2], description: &str) -> Self {
        let name = Self::name_of(called_as, names);
        let mut command =
            help::configure(command.name(name).bin_name(name).long_about(description.to_owned()));
        command.build();
        Self { name, command, sections: &[], flags_of_go: &[] }
    }

    /// Groups the commands in the top-level help.
    #[must_use]
    pub fn with_sections(self, sections: Sections) -> Self {
        Self { sections, ..self }
    }

    /// Lets the last value of these flags count.
    #[must_use]
    pub fn with_flags_of_go(self, flags_of_go: FlagsOfGo) -> Self {
        Self { flags_of_go, ..self }
    }

    /// Returns the name that [`Program::new`] would choose, for help strings that are built before the `Program`.
    pub fn name_of(called_as: &str, names: [&'static str; 2]) -> &'static str {
        let file = called_as.rsplit('/').next().unwrap_or_default();
        let [own, other] = names;
        if file.starts_with(other) { other } else { own }
    }

    /// Returns the program name used in help and error messages, as determined by [`Program::new`].
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Parses the words that follow the program's name on the command line.
    ///
    /// # Errors
    /// When there is no command to run, because help was requested or the arguments are invalid.
    pub fn parse(&self, words: impl Iterator<Item = OsString>) -> Result<ArgMatches, Stop> {
        let Rewritten { words, path, unknown, overridden } = rewrite(&self.command, words.collect());
        if let Some(name) = unknown {
            let text =
                format!("No help topic for '{name}'\n{}", self.suggestion(&path, &name).unwrap_or_default());
            return Err(Stop::UnknownCommand { name, group: path, text });
        }
        if let Some(Overridden { long, .. }) = overridden.iter().find(|flag| !self.is_flag_of_go(flag)) {
            let problem = format!("--{long} takes one value, and was given several");
            return Err(self.usage_error(&problem, &path));
        }
        let words = std::iter::once(OsString::from(self.name)).chain(words);
        self.command.clone().try_get_matches_from(words).map_err(|error| match error.kind() {
            ErrorKind::DisplayVersion => Stop::Version(self.version_line()),
            ErrorKind::DisplayHelp => Stop::Show(self.help(&path)),
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand | ErrorKind::MissingSubcommand => {
                if path.is_empty() { Stop::NoCommand(self.help(&path)) } else { Stop::Show(self.help(&path)) }
            }
            _ => {
                let text = error.render().to_string();
                let first = text.split("\n\n").next().unwrap_or_default();
                let problem = first.strip_prefix("error: ").unwrap_or(first);
                self.usage_error(problem, &path)
            }
        })
    }

    fn is_flag_of_go(&self, flag: &Overridden) -> bool {
        self.flags_of_go
            .iter()
            .any(|(command, longs)| *command == flag.command && longs.contains(&flag.long.as_str()))
    }

    fn usage_error(&self, problem: &str, path: &[String]) -> Stop {
        Stop::Usage(format!("Incorrect Usage: {problem}\n\n{}", self.help(path)))
    }

    /// Returns a line that names the command which was probably meant by `typed`, in the group at `path`.
    pub fn suggestion(&self, path: &[String], typed: &str) -> Option<String> {
        let group = path.iter().try_fold(&self.command, |group, name| group.find_subcommand(name))?;
        let words = [self.name].into_iter().chain(path.iter().map(String::as_str));
        let words: Vec<_> = words.chain([suggestion::nearest(group, typed)?]).collect();
        Some(format!("Did you mean `{}`?\n", words.join(" ")))
    }

    /// Renders the help of the command at `path`; an empty path means the program itself.
    pub fn help(&self, path: &[String]) -> String {
        help::render(&self.command, path, self.sections)
    }

    /// Lists every command with its path, including groups and hidden commands.
    pub fn commands(&self) -> Vec<String> {
        let mut found = Vec::new();
        help::list(&self.command, self.name, &mut found);
        found
    }

    /// Renders the generated parts of the program's page in `docs/reference` as Markdown, each with its name: the
    /// `global flags`, the table of all `commands`, and the `flags` of each command.
    pub fn reference(&self) -> [(&'static str, String); 3] {
        reference::render(&self.command)
    }

    /// Makes completions or manual pages, and returns what to print: the completions, or the names of the pages.
    ///
    /// # Errors
    /// A page cannot be written. The error names its file.
    pub fn manuals(&self, manuals: &Manuals) -> io::Result<String> {
        manuals.make(&self.command)
    }

    /// Prints completions or manual pages, and returns the exit code.
    pub fn print_manuals(&self, manuals: &Manuals) -> ExitCode {
        match self.manuals(manuals) {
            Ok(text) => stop::print(io::stdout().lock(), &text, ExitCode::SUCCESS),
            Err(error) => {
                eprintln!("error writing manual pages: {error}");
                ExitCode::FAILURE
            }
        }
    }

    fn version_line(&self) -> String {
        format!("{} version {}\n", self.name, self.command.get_version().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests;
