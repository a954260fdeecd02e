//! The Debian package. Its scripts and descriptions are in the folder `debian` of this crate.

use super::{
    NAME, PROGRAMS, VERSION,
    files::{copy, set_modes, write},
    platform::Platform,
    tree::write_units,
};
use crate::{Result, process::output};
use std::{fs, path::Path, process::Command};

const SOURCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/debian");
const SCRIPTS: [&str; 3] = ["postinst", "prerm", "postrm"];

/// Fails before the long build, if the package could not be made after it.
pub(crate) fn check_tools() -> Result<()> {
    let found = output(Command::new("dpkg-shlibdeps").arg("--version"));
    found.map(drop).map_err(|error| format!("{error}\nInstall dpkg-dev, or add --no-deb").into())
}

/// Turns the files in `prefix` into a package in `work`, and returns the name of its file.
pub(crate) fn pack(
    work: &Path,
    prefix: &Path,
    platform: Platform,
    time: &str,
    is_fast: bool,
) -> Result<String> {
    let source = Path::new(SOURCE);
    let root = work.join("package");
    fs::create_dir(&root)?;
    fs::rename(prefix, root.join("usr"))?;
    write_units(&root.join("usr"), "/usr/bin")?;
    let zsh = root.join("usr/share/zsh");
    fs::rename(zsh.join("site-functions"), zsh.join("vendor-completions"))?;
    copy(&source.join("copyright"), &root.join("usr/share/doc").join(NAME).join("copyright"))?;
    for name in SCRIPTS {
        copy(&source.join(name), &root.join("DEBIAN").join(name))?;
    }

    let listed = output(Command::new("find").args(["usr", "-type", "f"]).current_dir(&root))?;
    let mut files = Vec::from_iter(listed.lines());
    files.sort_unstable();
    // For `dpkg --verify`.
    write(&root.join("DEBIAN/md5sums"), output(Command::new("md5sum").args(&files).current_dir(&root))?)?;
    let mut kibibytes = 0;
    for file in files {
        kibibytes += fs::metadata(root.join(file))?.len().div_ceil(1024);
    }

    let architecture = platform.debian_architecture();
    // To Debian, 1.0.0-rc1 would be later than 1.0.0.
    let version = VERSION.replace('-', "~");
    let control = fs::read_to_string(source.join("control"))?
        .replace("@VERSION@", &version)
        .replace("@ARCHITECTURE@", architecture)
        .replace("@SIZE@", &kibibytes.to_string())
        .replace("@LIBRARIES@", &libraries(work, &root, platform)?);
    write(&root.join("DEBIAN/control"), control)?;
    set_modes(&root, SCRIPTS.map(|name| format!("DEBIAN/{name}")))?;

    let file = format!("{NAME}_{version}_{architecture}.deb");
    output(
        Command::new("dpkg-deb")
            .args(["--root-owner-group", if is_fast { "-Znone" } else { "-Zxz" }, "--build"])
            .args([root, work.join(&file)])
            .env("SOURCE_DATE_EPOCH", time),
    )?;
    Ok(file)
}

/// Returns the packages of the shared libraries that the programs need, each with its oldest version that will do.
fn libraries(work: &Path, root: &Path, platform: Platform) -> Result<String> {
    // The tool runs only where it finds this file.
    write(&work.join("debian/control"), "")?;
    let programs = PROGRAMS.map(|name| root.join("usr/bin").join(name));
    let mut tool = Command::new("dpkg-shlibdeps");
    if platform.is_foreign() {
        tool.env("DEB_HOST_ARCH", platform.debian_architecture())
            .arg(format!("-l/usr/{}/lib", platform.gnu_name()));
    } else {
        // Debian's own libraries come first. Those of a compiler outside its packages belong to none.
        tool.arg(format!("-l/usr/lib/{}", platform.gnu_name()));
    }
    let found = output(tool.arg("-O").args(programs).current_dir(work))?;
    // The tool names the packages of the cross libraries, which the target machine does not have.
    let architecture = platform.debian_architecture();
    let found = found.replace(&format!("-{architecture}-cross"), "").replace(&format!(":{architecture}"), "");
    // Static programs need none.
    Ok(found.trim().strip_prefix("shlibs:Depends=").map(|list| format!(", {list}")).unwrap_or_default())
}
