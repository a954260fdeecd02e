//! The `config` commands.

use super::CommandError;
use cluster_config::{
    Config, ConfigFiles, Conversion, ConvertError, Converted, Environment, KeyChange, KeyError, Report,
    is_secret_key,
};
use cluster_core::text::TextReader;
use cluster_runtime::{NewFile, PRIVATE, keep_copy_if_changed};
use std::{
    io::{self, Read, Write},
    path::{Path, PathBuf},
};
use zeroize::Zeroizing;

/// The arguments of the `config` command.
#[derive(Debug, Clone)]
pub struct ConfigOptions {
    /// The folder that holds the peer's configuration, identity and state.
    pub base: PathBuf,
    /// The subcommand to run.
    pub command: ConfigCommand,
}

/// The subcommands of `config`.
#[derive(Debug, Clone)]
pub enum ConfigCommand {
    /// Print the effective settings and where each was set, or all errors if the configuration is invalid.
    Check,
    /// Print the value of a key.
    Get(String),
    /// Set keys in the file: `KEY=VALUE` each, or one key and its value. The value `-` is read from standard input.
    Set(Assignments),
    /// Remove keys from the file.
    Unset(Vec<String>),
    /// Convert the configuration from TOML to JSON, or from JSON to TOML.
    Convert(ConfigConvert),
}

/// The arguments of `config set`. `Debug` hides them, because one may be a secret that was given by mistake.
#[derive(Clone)]
pub struct Assignments(pub Vec<String>);

impl std::fmt::Debug for Assignments {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Assignments")
    }
}

/// The arguments of `config convert`.
#[derive(Debug, Clone)]
pub struct ConfigConvert {
    /// File to read; `None` means the configuration file of the base folder.
    pub file: Option<PathBuf>,
    /// File to write; `None` means standard output.
    pub output: Option<PathBuf>,
    /// Overwrite an existing file.
    pub force: bool,
    /// The Go datastore, such as `pebble`, to write a section for in JSON output. Go IPFS Cluster requires such a
    /// section.
    pub datastore: String,
}

pub(super) fn run(options: ConfigOptions, environment: &Environment) -> Result<(), CommandError> {
    match options.command {
        ConfigCommand::Check => check(&options.base, environment),
        ConfigCommand::Get(key) => {
            let value = Config::value_of(&options.base, &key, environment).map_err(CommandError::GetKey)?;
            print(format!("{value}\n").as_bytes()).map_err(|source| CommandError::Print { source })
        }
        ConfigCommand::Set(Assignments(words)) => Ok(set(&options.base, &words, environment)?),
        ConfigCommand::Unset(keys) => {
            Ok(change(&options.base, &Vec::from_iter(keys.iter().map(|key| (&**key, None))), environment)?)
        }
        ConfigCommand::Convert(convert) => Ok(run_convert(&options.base, convert)?),
    }
}

fn check(base: &Path, environment: &Environment) -> Result<(), CommandError> {
    let report = Report::of(base, environment)?;
    print(report.text.as_bytes()).map_err(|source| CommandError::Print { source })?;
    for warning in &report.warnings {
        eprintln!("ignoring a setting in {}: {warning}", report.place);
    }
    for line in &report.without_effect {
        eprintln!("{line}");
    }
    for open in &report.open_apis {
        eprintln!("warning: {open}");
    }
    Ok(())
}

fn set(base: &Path, words: &[String], environment: &Environment) -> Result<(), KeyError> {
    let refused =
        |key: &str, problem: &str| KeyError::Refused { key: key.to_owned(), problem: problem.to_owned() };
    let pairs = match words {
        [key, value] if !key.contains('=') => Some(vec![(key.as_str(), value.as_str())]),
        _ => words.iter().map(|word| word.split_once('=')).collect(),
    };
    let pairs: Vec<_> =
        pairs.ok_or_else(|| refused("the arguments", "expected KEY=VALUE for each setting"))?;
    if let Some((key, _)) = pairs.iter().find(|(key, value)| *value != "-" && is_secret_key(key)) {
        return Err(refused(
            key,
            "other users can see arguments: give - for the value, and the secret on standard input",
        ));
    }
    let mut input = Zeroizing::new(String::new());
    match Vec::from_iter(pairs.iter().filter(|(_, value)| *value == "-"))[..] {
        [] => {}
        [(key, _)] => {
            let read = TextReader::new(io::stdin()).read_to_string(&mut input);
            read.map_err(|error| refused(key, &error.to_string()))?;
            if input.trim().is_empty() {
                return Err(refused(key, "standard input has no value"));
            }
        }
        _ => return Err(refused("the arguments", "only one value can come from standard input")),
    }
    let value = |given| if given == "-" { input.trim_end_matches(['\r', '\n']) } else { given };
    change(
        base,
        &Vec::from_iter(pairs.into_iter().map(|(key, given)| (key, Some(value(given))))),
        environment,
    )
}

fn change(base: &Path, changes: &[(&str, Option<&str>)], environment: &Environment) -> Result<(), KeyError> {
    let KeyChange { path, has_changed, warnings } = KeyChange::apply(base, changes, environment)?;
    match has_changed {
        true => eprintln!("changed {}. A running peer reads it at its next start.", path.display()),
        false => eprintln!("{} is unchanged.", path.display()),
    }
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    Ok(())
}

fn run_convert(base: &Path, options: ConfigConvert) -> Result<(), ConvertError> {
    let ConfigConvert { file, output, force, datastore } = options;
    let file = match file {
        Some(file) => file,
        None => Config::file(base)?.0,
    };
    let Converted { text, format, left_out } = Conversion { file: file.clone(), datastore }.run()?;
    match &output {
        None => print(text.as_bytes())
            .map_err(|source| ConvertError::Write { path: "standard output".into(), source })?,
        Some(path) => write(path, text.as_bytes(), force)?,
    }
    for sentence in left_out {
        eprintln!("left out of the converted configuration: {sentence}");
    }
    if let Some(path) = output {
        eprintln!("configuration written to {}.", path.display());
        let files = ConfigFiles::of(path.parent().unwrap_or(Path::new("")));
        let other = files.path(format.other());
        if path == files.path(format) && other.exists() {
            eprintln!(
                "the peer will not start with two configuration files: move {} out of the folder",
                other.display()
            );
        }
    }
    Ok(())
}

fn write(path: &Path, bytes: &[u8], force: bool) -> Result<(), ConvertError> {
    let written = NewFile::beside(path, PRIVATE).and_then(|mut new| {
        new.file().write_all(bytes)?;
        if force { keep_copy_if_changed(path, bytes).and_then(|()| new.replace()) } else { new.create() }
    });
    written.map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => ConvertError::Exists { path: path.to_owned() },
        _ => ConvertError::Write { path: path.to_owned(), source },
    })
}

fn print(bytes: &[u8]) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(bytes)?;
    out.flush()
}
