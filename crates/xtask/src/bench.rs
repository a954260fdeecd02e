//! `cargo xtask bench` (docs/benchmarks.md).
//!
//! A `[[bench]]` target of one file is one benchmark. In a target with a `main.rs`, each file beside that is one, and the
//! program takes its name as the first argument: fewer programs are faster to link.

use crate::{
    Result,
    cargo::{self, cargo},
    process,
};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Options {
    /// The Cargo profile. With `dev`, a run only shows that the benchmark works
    #[arg(long, default_value = "release")]
    profile: String,
    /// The name of the benchmark, and its arguments
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

struct Benchmark {
    target: String,
    /// The first line of its documentation.
    about: String,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let benchmarks = benchmarks()?;
    let name = options.arguments.first().map_or("--help", String::as_str);
    if benchmarks.contains_key(name) {
        return process::run(command(name, &options.profile)?.args(&options.arguments[1..]));
    }
    println!("Usage: cargo xtask bench [--profile PROFILE] <BENCHMARK> [ARGUMENTS]...\n\nBenchmarks:");
    benchmarks.iter().for_each(|(name, Benchmark { about, .. })| println!("  {name:16} {about}"));
    if ["--help", "-h"].contains(&name) {
        Ok(())
    } else {
        Err(format!("there is no benchmark {name}").into())
    }
}

/// Returns the command that builds and runs a benchmark.
pub(crate) fn command(name: &str, profile: &str) -> Result<Command> {
    let Benchmark { target, .. } =
        benchmarks()?.remove(name).ok_or(format!("there is no benchmark {name}"))?;
    // Not `cargo bench`, which would add an argument of its own.
    let mut command = cargo(&["test", "--locked", "--workspace", "--features=all-tiers", "--bench", &target]);
    command.args(["--profile", profile, "--"]).args((target != name).then_some(name));
    Ok(command)
}

fn benchmarks() -> Result<BTreeMap<String, Benchmark>> {
    let metadata = cargo::metadata()?;
    let packages = metadata["packages"].as_array().into_iter().flatten();
    let mut found = BTreeMap::new();
    for target in packages.filter_map(|package| package["targets"].as_array()).flatten() {
        let [Some("bench"), Some(target), Some(root)] =
            [&target["kind"][0], &target["name"], &target["src_path"]].map(|value| value.as_str())
        else {
            continue;
        };
        for file in files_of(Path::new(root))? {
            let name = file.file_stem().unwrap_or_default().to_string_lossy().replace('_', "-");
            let source = fs::read_to_string(&file)?;
            let about = source.lines().next().unwrap_or_default().trim_start_matches("//! ").to_owned();
            found.insert(name, Benchmark { target: target.to_owned(), about });
        }
    }
    Ok(found)
}

/// Returns the file of each benchmark in the target that begins at `root`.
fn files_of(root: &Path) -> Result<Vec<PathBuf>> {
    let Some(folder) = root.parent().filter(|_| root.ends_with("main.rs")) else {
        return Ok(vec![root.to_owned()]);
    };
    let files = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
    Ok(files.filter(|file| file != root && file.extension().is_some_and(|end| end == "rs")).collect())
}
