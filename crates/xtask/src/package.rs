//! `cargo package-release`: builds the programs, and packs them as an archive and as a Debian package.

mod deb;
mod files;
mod licences;
mod platform;
mod tree;

use crate::{
    Result,
    cargo::{ROOT, cargo, target},
    process::{self, output},
};
use platform::Platform;
use std::{env, fs, path::PathBuf, process::Command};

const NAME: &str = "ipfs-cluster-rs";
const VERSION: &str = env!("CARGO_PKG_VERSION");
const PROGRAMS: [&str; 3] = ["cluster-service", "cluster-ctl", "cluster-follow"];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Build for this platform [default: that of this machine]
    #[arg(long, value_name = "TRIPLE")]
    target: Option<Platform>,
    /// Pack the three programs in this folder, and build nothing
    #[arg(long, value_name = "FOLDER")]
    bin_dir: Option<PathBuf>,
    /// Write to this folder [default: target/dist]
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
    /// Leave out the Debian package, which needs dpkg-dev
    #[arg(long)]
    no_deb: bool,
    /// Compress little or not at all, for a trial
    #[arg(long)]
    fast: bool,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let platform =
        options.target.or_else(Platform::of_this_machine).ok_or("packages are for Linux: give --target")?;
    platform.check_tools()?;
    if !options.no_deb {
        deb::check_tools()?;
    }
    let programs = options.bin_dir.clone().map_or_else(|| build(platform), Ok)?;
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

    let name = format!("{NAME}-{VERSION}-{}-linux", platform.architecture());
    let prefix = work.join(&name);
    let time = time();
    tree::fill(&prefix, &programs, platform)?;
    let mut files = vec![format!("{name}.tar.gz")];
    output(
        Command::new("tar")
            .args(["--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"])
            .args([&format!("--mtime=@{time}"), "--use-compress-program"])
            .args([if options.fast { "gzip -n1" } else { "gzip -n9" }, "--file", &files[0], &name])
            .current_dir(&work),
    )?;
    if !options.no_deb {
        files.push(deb::pack(&work, &prefix, platform, &time, options.fast)?);
    }
    // The sums of this version's packages for other platforms stay.
    let earlier = fs::read_to_string(out.join("SHA256SUMS")).unwrap_or_default();
    let is_kept = |line: &str| {
        let file = line.split_once("  ").map_or("", |(_, file)| file);
        file.replace('~', "-").contains(VERSION)
            && out.join(file).is_file()
            && !files.iter().any(|new| new == file)
    };
    let kept = String::from_iter(earlier.split_inclusive('\n').filter(|line| is_kept(line.trim_end())));
    fs::write(
        work.join("SHA256SUMS"),
        kept + &output(Command::new("sha256sum").args(&files).current_dir(&work))?,
    )?;
    files.push("SHA256SUMS".to_owned());

    for file in files {
        fs::rename(work.join(&file), out.join(&file))?;
        println!("{}", out.join(file).display());
    }
    Ok(fs::remove_dir_all(work)?)
}

/// Builds the programs, and returns their folder.
fn build(platform: Platform) -> Result<PathBuf> {
    let mut build = cargo(&["build", "--release", "--locked"]);
    let mut folder = target()?;
    if platform.is_foreign() {
        platform.cross_compile(&mut build);
        folder.push(platform.triple());
    }
    process::run(build.args(PROGRAMS.map(|name| format!("--package={name}"))))?;
    Ok(folder.join("release"))
}

/// Returns the time for all packed files, in seconds. It is not the present one, so that the same programs give the
/// same checksums.
fn time() -> String {
    let of_commit = || output(Command::new("git").args(["log", "-1", "--format=%ct"]).current_dir(ROOT)).ok();
    env::var("SOURCE_DATE_EPOCH").ok().or_else(of_commit).as_deref().unwrap_or("0").trim().to_owned()
}
