//! `cargo package-release`: builds the programs, and packs them as an archive and as a Debian package.

mod deb;
mod licences;
mod options;
mod tools;
mod tree;

use options::Options;
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};
use tools::output;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The root of the repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

const NAME: &str = "ipfs-cluster-rs";
const VERSION: &str = include_str!("../../../cluster-service/suite-version").trim_ascii();
const PROGRAMS: [&str; 3] = ["cluster-service", "cluster-ctl", "cluster-follow"];

fn main() -> ExitCode {
    match Options::parse(env::args().skip(1)).and_then(|options| options.as_ref().map_or(Ok(()), release)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("package-release failed: {error}");
            ExitCode::FAILURE
        }
    }
}

fn release(options: &Options) -> Result<()> {
    if options.with_deb {
        deb::check_tools()?;
    }
    let programs = options.programs.clone().map_or_else(build, Ok)?;
    if let Some(name) = PROGRAMS.iter().find(|name| !programs.join(name).is_file()) {
        return Err(format!("{} has no {name}", programs.display()).into());
    }
    let out = options.out.clone().map_or_else(|| target().map(|target| target.join("dist")), Ok)?;
    let out = std::path::absolute(out)?;
    // A run that failed leaves this folder behind.
    let work = out.join(".package-release");
    if work.exists() {
        fs::remove_dir_all(&work)?;
    }

    let name = format!("{NAME}-{VERSION}-{}-{}", env::consts::ARCH, env::consts::OS);
    let (prefix, time) = (work.join(&name), time());
    tree::fill(&prefix, &programs)?;
    let mut files = vec![format!("{name}.tar.gz")];
    output(
        Command::new("tar")
            .args(["--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"])
            .args([&format!("--mtime=@{time}"), "--use-compress-program"])
            .args([if options.is_fast { "gzip -n1" } else { "gzip -n9" }, "--file", &files[0], &name])
            .current_dir(&work),
    )?;
    if options.with_deb {
        files.push(deb::pack(&work, &prefix, &time, options.is_fast)?);
    }
    fs::write(work.join("SHA256SUMS"), output(Command::new("sha256sum").args(&files).current_dir(&work))?)?;
    files.push("SHA256SUMS".to_owned());

    for file in files {
        fs::rename(work.join(&file), out.join(&file))?;
        println!("{}", out.join(file).display());
    }
    Ok(fs::remove_dir_all(work)?)
}

/// Builds the programs, and returns their folder.
fn build() -> Result<PathBuf> {
    let target = target()?;
    let status = cargo(&["build", "--release", "--locked", "--target-dir"])
        .arg(&target)
        .args(PROGRAMS.iter().flat_map(|name| ["--package", name]))
        .status()?;
    if status.success() { Ok(target.join("release")) } else { Err("the programs did not build".into()) }
}

fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or("cargo".into()));
    command.args(arguments).current_dir(ROOT);
    command
}

/// Returns cargo's target folder, in whose `debug` this program is.
fn target() -> Result<PathBuf> {
    Ok(env::current_exe()?.ancestors().nth(2).map(Path::to_owned).ok_or("no target folder: name --out")?)
}

/// Returns the time for all packed files, in seconds. It is not the present one, so that the same programs give the
/// same checksums.
fn time() -> String {
    let of_commit = || output(Command::new("git").args(["log", "-1", "--format=%ct"]).current_dir(ROOT)).ok();
    env::var("SOURCE_DATE_EPOCH").ok().or_else(of_commit).as_deref().unwrap_or("0").trim().to_owned()
}
