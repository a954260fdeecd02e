//! Builds the fuzz targets (`tests/fuzz`) with the workspace's own toolchain and runs each for a while.

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use parking_lot::Mutex;
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

/// Run every fuzz target, starting with the seeds in tests/fuzz/corpus and the inputs that earlier runs found
/// (target/corpus). A target fails if it crashes, needs more than 2 GiB, or needs 10 seconds for an input; it then
/// writes that input to a file.
#[derive(Debug, Parser)]
#[command(name = "fuzz")]
struct Arguments {
    /// Seconds for each target
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Run only these targets, separated by commas
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Build the targets, but run none
    #[arg(long)]
    build_only: bool,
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

fn main() -> Result<()> {
    if std::env::var_os(IS_COMPILER).is_some() {
        return compile();
    }
    let arguments = Arguments::parse();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().context("the tests folder has no parent")?;
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root.join("target"), PathBuf::from);
    let program = build(root, &target)?;
    if arguments.build_only {
        return Ok(());
    }
    let corpus = root.join("tests/fuzz/corpus");
    // Get the fuzz target names from the corpus, which has one subfolder per target.
    let mut names: Vec<String> = fs::read_dir(&corpus)?
        .map(|folder| Ok(folder?.file_name().to_string_lossy().into_owned()))
        .collect::<Result<_>>()?;
    names.sort();
    if let Some(unknown) = arguments.only.iter().find(|name| !names.contains(name)) {
        bail!("there is no fuzz target {unknown}; the targets are {}", names.join(", "));
    }
    names.retain(|name| arguments.only.is_empty() || arguments.only.contains(name));
    let names = Mutex::new(names.into_iter());
    // In a closure, so that the lock is released before the body of the loop runs.
    let next = || names.lock().next();
    let work = || -> Result<()> {
        while let Some(name) = next() {
            println!("{}", fuzz(&program, &name, [&target.join("corpus"), &corpus], arguments.seconds)?);
        }
        Ok(())
    };
    thread::scope(|scope| {
        let workers = thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..workers).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .try_for_each(|worker| worker.join().unwrap_or_else(|_| bail!("a worker panicked")))
    })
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
        .output()
        .with_context(|| format!("running the target {name}"))?;
    let log = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{name}: {}\n{log}", output.status);
    let stat = |key: &str| log.lines().find_map(|line| line.strip_prefix(key)).unwrap_or("?").trim();
    let (runs, peak) = (stat("stat::number_of_executed_units:"), stat("stat::peak_rss_mb:"));
    Ok(format!("{name}: {runs} runs in {seconds} s, peak {peak} MB"))
}

/// Builds the binary that contains all fuzz targets. To avoid rebuilding dependencies, only the workspace's crates (and
/// the generics they instantiate) are instrumented.
fn build(root: &Path, target: &Path) -> Result<PathBuf> {
    let status = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["build", "--locked", "--workspace", "--example", "libfuzzer"])
        .args(["--features", "cluster-fuzz/libfuzzer", "--target-dir"])
        .arg(target)
        .current_dir(root)
        .env("RUSTC_WORKSPACE_WRAPPER", std::env::current_exe()?)
        .env(IS_COMPILER, "1")
        // An incremental build would split a crate into several codegen units; libFuzzer needs a single one.
        .env("CARGO_INCREMENTAL", "0")
        .status()
        .context("cannot start cargo")?;
    ensure!(status.success(), "cargo could not build the fuzz targets");
    Ok(target.join("debug/examples/libfuzzer"))
}

/// Acts as cargo's `rustc` wrapper: runs the compiler given in the first argument, with [`FLAGS`] added.
fn compile() -> Result<()> {
    let mut arguments = std::env::args_os().skip(1);
    let compiler = arguments.next().context("cargo did not name the compiler")?;
    // Level 1 is for the sake of the simulators. Here it would add minutes to the build.
    let arguments =
        arguments.map(|argument| if argument == "opt-level=1" { "opt-level=0".into() } else { argument });
    let status = Command::new(compiler).args(arguments).args(FLAGS).status().context("cannot run rustc")?;
    std::process::exit(status.code().unwrap_or(1));
}
