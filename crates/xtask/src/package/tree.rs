//! The files of a release, laid out for `/usr/local`, as the archive holds them.

use super::{
    NAME, PROGRAMS,
    files::{copy, set_modes, write},
    licences,
    platform::Platform,
};
use crate::{Result, cargo::ROOT, process::output};
use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

pub(crate) fn fill(prefix: &Path, programs: &Path, platform: Platform) -> Result<()> {
    let root = Path::new(ROOT);
    let bin = prefix.join("bin");
    let share = prefix.join("share");
    let executables = PROGRAMS.map(|name| format!("bin/{name}"));
    for name in PROGRAMS {
        copy(&programs.join(name), &bin.join(name))?;
        // The names of Go IPFS Cluster.
        symlink(name, bin.join(format!("ipfs-{name}")))?;
    }
    set_modes(prefix, executables.clone())?;

    let pages = share.join("man/man1");
    fs::create_dir_all(&pages)?;
    for name in PROGRAMS {
        let program = || platform.run(&bin.join(name));
        output(program().arg("man").arg(&pages))?;
        write(&pages.join(format!("ipfs-{name}.1")), format!(".so man1/{name}.1\n"))?;
        for (shell, file) in [
            ("bash", format!("bash-completion/completions/{name}")),
            ("zsh", format!("zsh/site-functions/_{name}")),
            ("fish", format!("fish/vendor_completions.d/{name}.fish")),
        ] {
            write(&share.join(file), output(program().args(["completions", shell]))?)?;
        }
    }
    output(Command::new("gzip").arg("-9nr").arg(&pages))?;

    for name in ["README.md", "LICENSE-APACHE", "LICENSE-MIT"] {
        copy(&root.join(name), &share.join("doc").join(NAME).join(name))?;
    }
    write(
        &share.join("doc").join(NAME).join("LICENSES-OF-LIBRARIES"),
        licences::of_libraries(&platform.triple())?,
    )?;
    for name in ["prometheus-alerts.yaml", "grafana-dashboard.json"] {
        copy(&root.join("docs/install").join(name), &share.join(NAME).join(name))?;
    }
    write_units(prefix, "/usr/local/bin")?;
    set_modes(prefix, executables)
}

/// Writes the systemd units, for programs that are installed in `bin`.
pub(crate) fn write_units(prefix: &Path, bin: &str) -> Result<()> {
    for name in ["cluster-service.service", "cluster-follow@.service"] {
        let unit = fs::read_to_string(Path::new(ROOT).join("docs/install").join(name))?;
        write(&prefix.join("lib/systemd/system").join(name), unit.replace("/usr/bin", bin))?;
    }
    Ok(())
}
