//! The platform that a package is for, and the tools for one that is not this machine's.

use std::{env, path::Path, process::Command};

/// A Linux on which the programs run.
#[derive(Clone, Copy, clap::ValueEnum)]
pub(crate) enum Platform {
    #[value(name = "x86_64-unknown-linux-gnu", alias = "x86_64", alias = "amd64")]
    X86_64,
    #[value(name = "aarch64-unknown-linux-gnu", alias = "aarch64", alias = "arm64")]
    Aarch64,
}

impl Platform {
    /// Returns `None` on a machine of another kind.
    pub(super) fn of_this_machine() -> Option<Self> {
        [Self::X86_64, Self::Aarch64].into_iter().find(|platform| !platform.is_foreign())
    }

    pub(super) fn architecture(self) -> &'static str {
        match self {
            Self::X86_64 => "x86_64",
            Self::Aarch64 => "aarch64",
        }
    }

    pub(super) fn debian_architecture(self) -> &'static str {
        match self {
            Self::X86_64 => "amd64",
            Self::Aarch64 => "arm64",
        }
    }

    pub(super) fn triple(self) -> String {
        format!("{}-unknown-linux-gnu", self.architecture())
    }

    pub(super) fn is_foreign(self) -> bool {
        (env::consts::ARCH, env::consts::OS) != (self.architecture(), "linux")
    }

    /// Returns the prefix of Debian's cross tools, which is also the folder of their libraries below `/usr`.
    pub(super) fn gnu_name(self) -> String {
        format!("{}-linux-gnu", self.architecture())
    }

    /// Has `cargo` build for this platform, with Debian's cross compiler unless the user has named a linker.
    pub(super) fn cross_compile(self, cargo: &mut Command) {
        let variable = format!("CARGO_TARGET_{}_LINKER", self.triple().replace('-', "_").to_uppercase());
        let linker = env::var(&variable).unwrap_or_else(|_| format!("{}-gcc", self.gnu_name()));
        cargo.args(["--target", &self.triple()]).env(variable, linker);
    }

    /// Returns a command that runs `program`, if need be under `qemu-user`.
    pub(super) fn run(self, program: &Path) -> Command {
        if !self.is_foreign() {
            return Command::new(program);
        }
        let mut qemu = Command::new(format!("qemu-{}", self.architecture()));
        qemu.args(["-L", &format!("/usr/{}", self.gnu_name())]).arg(program);
        qemu
    }

    /// Fails before the long build, if a tool is missing that is needed after it.
    pub(super) fn check_tools(self) -> crate::Result<()> {
        let qemu = format!("qemu-{}", self.architecture());
        if self.is_foreign() && Command::new(&qemu).arg("--version").output().is_err() {
            let gnu = self.gnu_name().replace('_', "-");
            let triple = self.triple();
            return Err(format!(
                "{qemu} is missing: the programs write their own manual pages.\n\
                 Run `apt install qemu-user gcc-{gnu}` and `rustup target add {triple}`"
            )
            .into());
        }
        Ok(())
    }
}
