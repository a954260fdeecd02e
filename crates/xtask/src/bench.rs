//! `cargo xtask bench`: every `[[bench]]` target of the workspace is a subcommand (docs/benchmarks.md).

use crate::{
    Result,
    cargo::{self, cargo},
    process,
};
use std::{collections::BTreeMap, fs};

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

pub(crate) fn run(options: &Options) -> Result<()> {
    let benchmarks = benchmarks()?;
    let name = options.arguments.first().map_or("--help", String::as_str);
    if benchmarks.contains_key(name) {
        return run_one(name, &options.profile, &options.arguments[1..]);
    }
    println!("Usage: cargo xtask bench [--profile PROFILE] <BENCHMARK> [ARGUMENTS]...\n\nBenchmarks:");
    benchmarks.iter().for_each(|(name, about)| println!("  {name:16} {about}"));
    if ["--help", "-h"].contains(&name) {
        Ok(())
    } else {
        Err(format!("there is no benchmark {name}").into())
    }
}

pub(crate) fn run_one(name: &str, profile: &str, arguments: &[String]) -> Result<()> {
    // Not `cargo bench`, which would add an argument of its own.
    let mut command = cargo(&["test", "--locked", "--workspace", "--features=all-tiers", "--bench", name]);
    process::run(command.args(["--profile", profile, "--"]).args(arguments))
}

/// Returns each benchmark with the first line of its documentation.
fn benchmarks() -> Result<BTreeMap<String, String>> {
    let metadata = cargo::metadata()?;
    let packages = metadata["packages"].as_array().into_iter().flatten();
    let mut found = BTreeMap::new();
    for target in packages.filter_map(|package| package["targets"].as_array()).flatten() {
        if let [Some("bench"), Some(name), Some(path)] =
            [&target["kind"][0], &target["name"], &target["src_path"]].map(|value| value.as_str())
        {
            let source = fs::read_to_string(path)?;
            let about = source.lines().next().unwrap_or_default().trim_start_matches("//! ");
            found.insert(name.to_owned(), about.to_owned());
        }
    }
    Ok(found)
}
