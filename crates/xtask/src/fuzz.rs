//! Builds the fuzz targets (`tests/fuzz`) with the workspace's own toolchain and runs each for a while.

use crate::{
    Result,
    cargo::{self, ROOT, cargo},
    process,
};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    thread,
};

#[derive(clap::Args)]
#[command(
    after_help = "Each target starts from tests/fuzz/corpus and from the inputs that earlier runs found (target/corpus).
It fails if it crashes, or needs more than 2 GiB or 10 seconds for an input, which it then writes to a file."
)]
pub(crate) struct Options {
    /// Seconds for each target
    #[arg(long, default_value_t = 60)]
    pub(crate) seconds: u64,
    /// Run only these targets, separated by commas
    #[arg(long, value_delimiter = ',')]
    pub(crate) only: Vec<String>,
}

/// Compiler flags that record which code an input reaches; libFuzzer needs that to find new inputs.
const FLAGS: [&str; 6] = [
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
    "-Ccodegen-units=1",
];

/// Set in the environment when cargo invokes this program as its `rustc` wrapper.
const IS_COMPILER: &str = "CLUSTER_FUZZ_IS_COMPILER";

pub(crate) fn run(options: &Options) -> Result<()> {
    let corpus = Path::new(ROOT).join("tests/fuzz/corpus");
    // Get the fuzz target names from the corpus, which has one subfolder per target.
    let mut names: Vec<String> = fs::read_dir(&corpus)?
        .map(|folder| Ok(folder?.file_name().to_string_lossy().into_owned()))
        .collect::<Result<_>>()?;
    names.sort();
    if let Some(unknown) = options.only.iter().find(|name| !names.contains(name)) {
        return Err(format!("there is no fuzz target {unknown}; the targets are {}", names.join(", ")).into());
    }
    names.retain(|name| options.only.is_empty() || options.only.contains(name));
    let target = cargo::target()?;
    let program = build(&target)?;
    let found = target.join("corpus");
    for names in names.chunks(thread::available_parallelism().map_or(1, usize::from)) {
        thread::scope(|scope| {
            let program = &program;
            let folders = [&found, &corpus];
            let start = |name| scope.spawn(move || fuzz(program, name, folders, options.seconds));
            for worker in Vec::from_iter(names.iter().map(String::as_str).map(start)) {
                println!("{}", worker.join().map_err(|_| "a worker panicked")??);
            }
            Result::Ok(())
        })?;
    }
    Ok(())
}

/// Runs a fuzz target on its corpus folders under `found` and `seeds`, and returns a summary.
fn fuzz(program: &Path, name: &str, [found, seeds]: [&PathBuf; 2], seconds: u64) -> Result<String> {
    let found = found.join(name);
    fs::create_dir_all(&found)?;
    let output = Command::new(program)
        .env("FUZZ_TARGET", name)
        .current_dir(&found)
        .args([&found, &seeds.join(name)])
        .args([
            format!("-max_total_time={seconds}"),
            "-timeout=10".to_owned(),
            "-rss_limit_mb=2048".to_owned(),
            "-print_final_stats=1".to_owned(),
        ])
        .output()?;
    let log = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        return Err(format!("{name}: {}\n{log}", output.status).into());
    }
    let stat = |key: &str| log.lines().find_map(|line| line.strip_prefix(key)).unwrap_or("?").trim();
    let runs = stat("stat::number_of_executed_units:");
    let peak = stat("stat::peak_rss_mb:");
    Ok(format!("{name}: {runs} runs in {seconds} s, peak {peak} MB"))
}

/// Builds the binary that contains all fuzz targets. To avoid rebuilding dependencies, only the workspace's crates (and
/// the generics they instantiate) are instrumented.
fn build(target: &Path) -> Result<PathBuf> {
    process::run(
        cargo(&["build", "--locked", "--workspace", "--example=libfuzzer", "--features=libfuzzer"])
            // Not `current_exe`, which names a deleted file once Cargo has linked this program again.
            .env("RUSTC_WORKSPACE_WRAPPER", target.join("debug/xtask"))
            .env(IS_COMPILER, "1")
            // An incremental build would split a crate into several codegen units; libFuzzer needs a single one.
            .env("CARGO_INCREMENTAL", "0"),
    )?;
    Ok(target.join("debug/examples/libfuzzer"))
}

/// If Cargo has started this program as its `rustc` wrapper, runs the compiler with [`FLAGS`] added.
pub(crate) fn act_as_compiler() -> Option<Result<ExitCode>> {
    env::var_os(IS_COMPILER)?;
    let mut arguments = env::args_os().skip(1);
    Some(
        process::run(Command::new(arguments.next()?).args(arguments).args(FLAGS)).map(|()| ExitCode::SUCCESS),
    )
}
