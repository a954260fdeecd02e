//! Child processes that never outlive this program. Each is killed when its [`Process`] is dropped, and the program
//! drops everything on success, error, panic, and on the usual signals.

use anyhow::{Context, Result, bail};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, PipeReader, Read};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::process::{Child, Command};

/// A Go 1.1.6 daemon panics with this message if it closes its store during a read at shutdown. This still counts as a
/// clean shutdown, because the store has been written completely.
const GO_STOP_PANIC: &str = "panic: pebble: closed";

/// How much of a child's output is kept for error messages.
const TAIL: usize = 8 * 1024;
/// Timeout for draining the output of an exited child. A grandchild process may still hold the pipe open.
const DRAIN_LIMIT: Duration = Duration::from_secs(1);

/// Awaits `future` with a timeout of `limit`. `what` names the awaited event in the timeout error.
pub(crate) async fn within<T>(limit: Duration, what: &str, future: impl Future<Output = T>) -> Result<T> {
    tokio::time::timeout(limit, future)
        .await
        .with_context(|| format!("timed out after {} s waiting for {what}", limit.as_secs_f64()))
}

/// A running child.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    id: u32,
    name: String,
    tail: Arc<Mutex<VecDeque<u8>>>,
    drain: Option<JoinHandle<()>>,
}

impl Process {
    /// Spawns a child in its own process group, so that Ctrl-C in a terminal reaches only the benchmark. The tail of
    /// the child's output is kept for error messages.
    pub(crate) fn start(mut command: Command, name: &str) -> Result<Self> {
        let (reader, writer) = std::io::pipe().context("creating a pipe")?;
        command
            .stdin(Stdio::null())
            .stdout(writer.try_clone().context("sharing a pipe")?)
            .stderr(writer)
            .process_group(0)
            .kill_on_drop(true);
        let child = command.spawn().with_context(|| format!("starting {name}"))?;
        let id = child.id().with_context(|| format!("{name} ended at once"))?;
        let tail = Arc::<Mutex<VecDeque<u8>>>::default();
        let kept = Arc::clone(&tail);
        // Drain the output on a thread: a task would share the load generator's thread, and could stall a verbose
        // child.
        let drain = std::thread::spawn(move || drain(reader, &kept));
        Ok(Self { child, id, name: name.to_owned(), tail, drain: Some(drain) })
    }

    /// Runs this executable as a helper server, and returns the process and its first line of output. The server exits
    /// when its standard input is closed.
    pub(crate) fn start_server(mut command: Command, name: &str) -> Result<(Self, String)> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).kill_on_drop(true);
        let mut child = command.spawn().with_context(|| format!("starting {name}"))?;
        let id = child.id().with_context(|| format!("{name} ended at once"))?;
        let output = child.stdout.take().with_context(|| format!("{name} has no output"))?;
        let mut line = String::new();
        let output = output.into_owned_fd().context("taking the output")?;
        BufReader::new(std::fs::File::from(output)).read_line(&mut line).context("reading its first line")?;
        Ok((
            Self { child, id, name: name.to_owned(), tail: Arc::default(), drain: None },
            line.trim().to_owned(),
        ))
    }

    /// Returns the child's process ID.
    pub(crate) fn id(&self) -> u32 {
        self.id
    }

    /// Returns an error with the child's last output if the child has exited.
    pub(crate) fn check_alive(&mut self) -> Result<()> {
        match self.child.try_wait().context("checking on a child process")? {
            None => Ok(()),
            Some(status) => bail!("{} ended ({status}); its last output:\n{}", self.name, self.last_output()),
        }
    }

    /// Waits for the child to exit.
    pub(crate) async fn wait(&mut self, limit: Duration) -> Result<ExitStatus> {
        let what = format!("the end of {}", self.name);
        within(limit, &what, self.child.wait()).await?.context("waiting for a child")
    }

    /// Waits for the child to exit, and fails unless it exited successfully.
    pub(crate) async fn wait_success(&mut self, limit: Duration) -> Result<()> {
        let status = self.wait(limit).await?;
        if !status.success() {
            bail!("{} failed ({status}); its last output:\n{}", self.name, self.last_output());
        }
        Ok(())
    }

    /// Sends SIGTERM and waits for the child to exit.
    pub(crate) async fn stop(mut self, limit: Duration) -> Result<()> {
        self.signal(Signal::TERM)?;
        let status = self.wait(limit).await?;
        if status.success() {
            return Ok(());
        }
        let words = self.last_output();
        if words.contains(GO_STOP_PANIC) {
            return Ok(());
        }
        bail!("{} did not stop in order ({status}); its last output:\n{words}", self.name)
    }

    /// Kills the child with SIGKILL and waits for it to exit.
    pub(crate) async fn kill(mut self) -> Result<()> {
        self.signal(Signal::KILL)?;
        self.wait(Duration::from_secs(60)).await?;
        Ok(())
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let pid = i32::try_from(self.id).ok().and_then(Pid::from_raw).context("process id")?;
        kill_process(pid, signal).with_context(|| format!("signalling {}", self.name))
    }

    /// Returns the last output of an exited child.
    fn last_output(&self) -> String {
        let deadline = Instant::now() + DRAIN_LIMIT;
        while self.drain.as_ref().is_some_and(|drain| !drain.is_finished()) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(1));
        }
        let mut tail = self.tail.lock();
        String::from_utf8_lossy(tail.make_contiguous()).into_owned()
    }
}

fn drain(mut reader: PipeReader, kept: &Mutex<VecDeque<u8>>) {
    let mut buffer = vec![0; 64 * 1024];
    // Treat a read error as EOF.
    while let Ok(read @ 1..) = reader.read(&mut buffer) {
        let mut tail = kept.lock();
        tail.extend(&buffer[read.saturating_sub(TAIL)..read]);
        let surplus = tail.len().saturating_sub(TAIL);
        tail.drain(..surplus);
    }
}

#[cfg(test)]
mod tests {
    use super::Process;
    use std::time::Duration;
    use tokio::process::Command;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[tokio::test]
    async fn a_failure_quotes_the_end_of_the_output() {
        let mut child = Process::start(shell("echo first; echo out of luck >&2; exit 3"), "child").unwrap();
        let error = child.wait_success(Duration::from_secs(20)).await.unwrap_err().to_string();
        assert!(error.contains("child failed"), "{error}");
        assert!(error.ends_with("first\nout of luck\n"), "{error}");
    }

    #[tokio::test]
    async fn a_dropped_child_is_gone() {
        let child = Process::start(shell("exec sleep 600"), "child").unwrap();
        let status = format!("/proc/{}/stat", child.id());
        assert!(std::fs::exists(&status).unwrap());
        drop(child);
        let deadline = std::time::Instant::now() + Duration::from_secs(20);
        // The child is killed immediately, but stays a zombie until it is reaped.
        while std::fs::read_to_string(&status).is_ok_and(|stat| !stat.contains(") Z ")) {
            assert!(std::time::Instant::now() < deadline, "the child still runs");
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn a_timeout_says_what_was_awaited() {
        let mut child = Process::start(shell("exec sleep 600"), "the sleeper").unwrap();
        let error = child.wait(Duration::from_millis(20)).await.unwrap_err().to_string();
        assert_eq!(error, "timed out after 0.02 s waiting for the end of the sleeper");
        child.kill().await.unwrap();
    }
}
