//! Runs a program under `strace`.

use super::{decode::TRACED, error::PowercutError, recording::Recording};
use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    time::{Duration, Instant},
};

/// How long `strace` may take to start the program.
const START_LIMIT: Duration = Duration::from_secs(20);
/// How long the program may take to end after it was asked to stop. The limit is high, because `strace` slows the
/// program down.
const STOP_LIMIT: Duration = Duration::from_secs(60);
/// The polling interval while waiting for a process to start or exit.
const LOOK: Duration = Duration::from_millis(5);

/// Says whether programs can be traced here: `strace` must be installed and permitted.
pub fn is_permitted() -> bool {
    let mut probe = Command::new("strace");
    probe.args(["-f", "--seccomp-bpf", "-e", "trace=close", "-o", "/dev/null", "true"]);
    probe.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    probe.status().is_ok_and(|status| status.success())
}

/// Starts programs under `strace`.
#[derive(Debug)]
pub struct Recorder;

impl Recorder {
    /// Starts `program` under `strace` to record its changes to the folder `root`. The trace and a copy of the initial
    /// contents of `root` are saved in `folder`. The program's stdin and stdout are piped.
    ///
    /// # Errors
    /// If `root` cannot be copied, or `strace` does not start the program.
    pub fn start(folder: &Path, root: &Path, program: &Command) -> Result<Running> {
        Recording::begin(folder, root)?;
        let errors = folder.join("stderr");
        let mut strace = Command::new("strace");
        strace.args([
            "-f",
            "--seccomp-bpf",
            "-qq",
            "-s",
            "16777216",
            "-xx",
            "--decode-fds=path",
            "-e",
            "signal=none",
        ]);
        strace.arg("-e").arg(format!("trace={}", TRACED.replace(char::is_whitespace, "")));
        strace.arg("-o").arg(Recording::trace_path(folder)).arg("--").arg(program.get_program());
        strace.args(program.get_args()).current_dir(folder);
        for (name, value) in program.get_envs() {
            match value {
                Some(value) => strace.env(name, value),
                None => strace.env_remove(name),
            };
        }
        strace.stdin(Stdio::piped()).stdout(Stdio::piped());
        strace.stderr(File::create(&errors).map_err(PowercutError::io("create", &errors))?);
        let mut child = strace.spawn().context("strace does not start")?;
        let stdin = child.stdin.take();
        let stdout = child.stdout.take();
        let mut running = Running { strace: child, errors, stdin, stdout };
        running.wait_for_program()?;
        Ok(running)
    }
}

/// A program that runs under `strace`. Dropping this value kills the program.
#[derive(Debug)]
pub struct Running {
    strace: Child,
    errors: PathBuf,
    /// The program's standard input.
    pub stdin: Option<ChildStdin>,
    /// The program's standard output.
    pub stdout: Option<ChildStdout>,
}

impl Running {
    /// Returns the last lines of the program's standard error.
    pub fn errors(&self) -> String {
        let text = fs::read(&self.errors).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(20)..].join("\n")
    }

    /// Says whether the program has ended.
    ///
    /// # Errors
    /// If the process status cannot be queried.
    pub fn has_ended(&mut self) -> Result<bool> {
        Ok(self.strace.try_wait()?.is_some())
    }

    /// Asks the program to stop, closes its input and waits for its end. Kills it if that takes too long.
    ///
    /// # Errors
    /// If it had to be killed.
    pub fn stop(mut self) -> Result<()> {
        self.stdin = None;
        self.send(Signal::TERM);
        let deadline = Instant::now() + STOP_LIMIT;
        while Instant::now() < deadline {
            if self.has_ended()? {
                return Ok(());
            }
            std::thread::sleep(LOOK);
        }
        bail!("the program did not stop within {STOP_LIMIT:?}: {}", self.errors())
    }

    fn send(&self, signal: Signal) {
        if let Some(program) = self.program() {
            // If this fails, the program has already ended.
            let _ = kill_process(program, signal);
        }
    }

    /// Returns the PID of the traced program, a child of `strace`. The PID is not cached, because at startup `strace`
    /// also forks short-lived children to probe for kernel features.
    fn program(&self) -> Option<Pid> {
        let children = format!("/proc/{0}/task/{0}/children", self.strace.id());
        let text = fs::read_to_string(children).unwrap_or_default();
        text.split_whitespace().next().and_then(|pid| pid.parse().ok()).and_then(Pid::from_raw)
    }

    fn wait_for_program(&mut self) -> Result<()> {
        let deadline = Instant::now() + START_LIMIT;
        while Instant::now() < deadline && !self.has_ended()? {
            if self.program().is_some() {
                return Ok(());
            }
            std::thread::sleep(LOOK);
        }
        Err(PowercutError::Strace { detail: self.errors() }.into())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if matches!(self.strace.try_wait(), Ok(None)) {
            self.send(Signal::KILL);
            // `strace` should end when its program is gone. If it does not, kill it.
            let deadline = Instant::now() + Duration::from_secs(5);
            while Instant::now() < deadline && matches!(self.strace.try_wait(), Ok(None)) {
                std::thread::sleep(LOOK);
            }
            let _ = self.strace.kill();
            let _ = self.strace.wait();
        }
    }
}
