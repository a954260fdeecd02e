//! Runs the commands of a guide exactly as the guide shows them: [`Section`] reads the fenced blocks of a Markdown
//! file, and [`Machine`] runs them.

use anyhow::{Context, Result, bail, ensure};
use cluster_testkit::{kept_logs::create_log, process::KillOnDrop};
use std::{
    collections::VecDeque,
    ffi::OsString,
    fs,
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

/// Timeout for conditions that must eventually hold.
const LIMIT: Duration = Duration::from_secs(120);

/// Polling interval while waiting for a condition.
const POLL: Duration = Duration::from_millis(50);

/// A fenced `sh` code block of a guide.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// Whether the commands need Go IPFS Cluster. Marked by `go` after `sh` on the opening fence.
    pub needs_go: bool,
    /// Whether the block is a single long-running command. Marked by `daemon` after `sh` on the opening fence.
    pub is_daemon: bool,
    /// The shell commands in the code block.
    pub text: String,
}

/// The code blocks of one section of a guide, which a test consumes in order.
#[derive(Debug)]
pub struct Section {
    title: String,
    blocks: VecDeque<Block>,
}

impl Section {
    /// Parses the section of `guide` under the heading `## <title>`.
    ///
    /// # Errors
    /// When there is no such section, or one of its blocks is not `sh`.
    pub fn read(guide: &str, title: &str) -> Result<Self> {
        let heading = format!("## {title}");
        let mut lines = guide.lines().skip_while(|line| *line != heading).skip(1).peekable();
        ensure!(lines.peek().is_some(), "no section {title:?}");
        let mut blocks = VecDeque::new();
        let mut open: Option<Block> = None;
        for line in lines {
            match (&mut open, line.strip_prefix("```")) {
                (None, Some(language)) => {
                    let mut words = language.split_whitespace();
                    ensure!(
                        words.next() == Some("sh"),
                        "section {title:?} has a block of {language:?}, not of sh"
                    );
                    let words: Vec<&str> = words.collect();
                    ensure!(
                        words.iter().all(|word| ["go", "daemon"].contains(word)),
                        "section {title:?}: unknown words in {language:?}"
                    );
                    open = Some(Block {
                        needs_go: words.contains(&"go"),
                        is_daemon: words.contains(&"daemon"),
                        text: String::new(),
                    });
                }
                (Some(_), Some(_)) => blocks.extend(open.take()),
                (Some(block), None) => {
                    block.text.push_str(line);
                    block.text.push('\n');
                }
                (None, None) if line.starts_with("## ") => break,
                (None, None) => {}
            }
        }
        Ok(Self { title: title.to_owned(), blocks })
    }

    /// Returns the section's next code block, checking that it contains the text `part`.
    ///
    /// # Errors
    /// When no block is left or the next one lacks `part`. The guide has then changed, and its test needs updating.
    pub fn next(&mut self, part: &str) -> Result<Block> {
        let block =
            self.blocks.pop_front().with_context(|| format!("{:?} ends before {part:?}", self.title))?;
        ensure!(
            block.text.contains(part),
            "{:?} has {:?} where {part:?} was expected",
            self.title,
            block.text
        );
        Ok(block)
    }

    /// Checks that all blocks of the section have been consumed.
    ///
    /// # Errors
    /// When a block is left.
    pub fn end(self) -> Result<()> {
        ensure!(
            self.blocks.is_empty(),
            "section {:?} has blocks that no test runs: {:?}",
            self.title,
            self.blocks
        );
        Ok(())
    }
}

/// Installs a guide's programs into `folder`. The installed `cluster-ctl` connects to the address in `$REST`.
///
/// # Errors
/// When the folder cannot be written.
pub fn lay_out_programs(folder: &Path, service: &Path, ctl: &Path, go_service: Option<&Path>) -> Result<()> {
    use std::os::unix::fs::{PermissionsExt, symlink};
    symlink(service, folder.join("cluster-service"))?;
    if let Some(go) = go_service {
        symlink(go, folder.join("ipfs-cluster-service"))?;
    }
    let wrapper = folder.join("cluster-ctl");
    fs::write(&wrapper, format!("#!/bin/sh\nexec '{}' --host \"$REST\" \"$@\"\n", ctl.display()))?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755))?;
    Ok(())
}

/// Simulates one machine in a guide: a working directory, environment variables, and at most one running peer.
/// The guide's own commands start that peer, so `Cluster` does not.
#[derive(Debug)]
pub struct Machine {
    folder: PathBuf,
    path: OsString,
    variables: Vec<(String, String)>,
    rest: String,
    daemon: Option<KillOnDrop>,
}

impl Machine {
    /// Creates a shell environment for a guide's commands. `folder` is the working directory, `programs` is the folder
    /// of the binaries, and `rest` is the multiaddress of the peer's REST API.
    ///
    /// # Errors
    /// When the folder cannot be made.
    pub fn new(folder: &Path, programs: &Path, rest: &str) -> Result<Self> {
        fs::create_dir_all(folder)?;
        let mut path = programs.as_os_str().to_owned();
        path.push(":/usr/local/bin:/usr/bin:/bin");
        let mut parts = rest.split('/').skip(2);
        let host = parts.next().unwrap_or_default();
        let port = parts.nth(1).unwrap_or_default();
        let variables = vec![("REST".to_owned(), rest.to_owned())];
        Ok(Self { folder: folder.to_owned(), path, variables, rest: format!("{host}:{port}"), daemon: None })
    }

    /// Sets an environment variable for subsequent commands.
    pub fn set(&mut self, name: &str, value: impl Into<String>) {
        self.variables.retain(|(other, _)| other != name);
        self.variables.push((name.to_owned(), value.into()));
    }

    /// Returns the path of a file in the working folder.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    fn shell(&self, text: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-euc", text]).current_dir(&self.folder).env_clear().env("PATH", &self.path);
        shell.envs(self.variables.iter().map(|(name, value)| (name, value))).stdin(Stdio::null());
        shell
    }

    /// Runs `text` in a shell and returns its exit status and output.
    ///
    /// # Errors
    /// When there is no shell.
    pub fn try_run(&self, text: &str) -> Result<(ExitStatus, String)> {
        let output = self.shell(text).output().context("cannot run sh")?;
        let printed = [&output.stdout[..], &output.stderr].concat();
        Ok((output.status, String::from_utf8_lossy(&printed).into_owned()))
    }

    /// Runs a code block from the guide and returns its output.
    ///
    /// # Errors
    /// When it fails; the error includes its output.
    pub fn run(&self, block: &Block) -> Result<String> {
        ensure!(!block.is_daemon, "{:?} keeps running; start it instead", block.text);
        let (status, printed) = self.try_run(&block.text)?;
        ensure!(status.success(), "{}\n{printed}\n{}", block.text, self.log());
        Ok(printed)
    }

    /// Reruns a code block from the guide until it succeeds.
    ///
    /// # Errors
    /// On timeout. The error includes the last output.
    pub fn run_until(&self, block: &Block) -> Result<String> {
        let deadline = Instant::now() + LIMIT;
        loop {
            match self.run(block) {
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => std::thread::sleep(POLL),
                printed => return printed,
            }
        }
    }

    /// Runs a block that starts a peer, and waits until the API listens. Sets `$PID` to the peer's process ID.
    ///
    /// # Errors
    /// When a peer is running already, or this one ends or does not listen. The error includes its log.
    pub fn start(&mut self, block: &Block) -> Result<()> {
        ensure!(self.daemon.is_none(), "a peer is running already");
        ensure!(
            block.is_daemon && block.text.lines().count() == 1,
            "{:?} is not a single command that keeps running",
            block.text
        );
        let log = create_log(&self.file("log"), "guide")?;
        let mut shell = self.shell(&format!("exec {}", block.text));
        let mut child = KillOnDrop(shell.stdout(log.try_clone()?).stderr(log).spawn()?);
        let deadline = Instant::now() + LIMIT;
        while TcpStream::connect(&self.rest).is_err() {
            if let Some(status) = child.0.try_wait()? {
                bail!("{}ended with {status}:\n{}", block.text, self.log());
            }
            if Instant::now() > deadline {
                bail!("{}does not answer:\n{}", block.text, self.log());
            }
            std::thread::sleep(POLL);
        }
        self.set("PID", child.0.id().to_string());
        self.daemon = Some(child);
        Ok(())
    }

    /// Waits for the peer to exit, after a command of the guide has told it to stop.
    ///
    /// # Errors
    /// When it does not end in time, or fails.
    pub fn wait(&mut self) -> Result<()> {
        let mut child = self.daemon.take().context("no peer runs")?;
        let deadline = Instant::now() + LIMIT;
        loop {
            if let Some(status) = child.0.try_wait()? {
                ensure!(status.success(), "the peer ended with {status}:\n{}", self.log());
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("the peer does not stop:\n{}", self.log());
            }
            std::thread::sleep(POLL);
        }
    }

    /// Returns what the peer logged since its last start.
    pub fn log(&self) -> String {
        fs::read_to_string(self.file("log")).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_are_taken_in_order_and_all_must_be_taken() {
        let guide = "# T\n## A\n```sh\none\n```\ntext\n```sh go daemon\ntwo\n```\n## B\n```sh\nthree\n```\n";
        let mut section = Section::read(guide, "A").unwrap();
        let one = Block { needs_go: false, is_daemon: false, text: "one\n".to_owned() };
        assert_eq!(section.next("on").unwrap(), one);
        let two = section.next("two").unwrap();
        assert!(two.needs_go && two.is_daemon);
        section.end().unwrap();
        assert!(Section::read(guide, "A").unwrap().end().is_err());
        assert!(Section::read(guide, "B").unwrap().next("four").is_err());
        assert!(Section::read(guide, "C").is_err());
        assert!(Section::read("## A\n```python\n```\n", "A").is_err());
    }
}
