//! Buffers log lines in order to write them to standard error in batches.

use parking_lot::{Condvar, Mutex};
use std::{
    io::{self, Write},
    sync::Arc,
    thread,
    time::Duration,
};
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// How long a line may stay buffered. Unbuffered writes would wake the process reading the log on every request, which
/// costs a busy peer a sixth of its throughput.
const WAIT: Duration = Duration::from_millis(25);

/// Buffer capacity in bytes. A thread that overfills the buffer flushes it itself, blocking if necessary, so no line is
/// ever dropped.
const CAPACITY: usize = 256 * 1024;

/// Buffers log lines for the output `O`. Warnings and errors are flushed immediately, other lines within [`WAIT`].
#[derive(Debug)]
pub(super) struct LineBuffer<O> {
    waiting: Mutex<Vec<u8>>,
    more: Condvar,
    output: Mutex<Output<O>>,
}

/// The log's destination, and the status line currently shown there.
#[derive(Debug)]
struct Output<O> {
    inner: O,
    /// The status line displayed below the log on a terminal, without a trailing newline.
    status: String,
}

/// Terminal escape sequence that moves the cursor to the first column and erases the line.
pub(super) const ERASE_LINE: &str = "\r\x1b[K";

impl<O: Write + Send + 'static> LineBuffer<O> {
    /// Starts the thread that writes to `output`.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub(super) fn start(output: O) -> io::Result<Arc<Self>> {
        let waiting = Mutex::default();
        let more = Condvar::new();
        let output = Mutex::new(Output { inner: output, status: String::new() });
        let buffer = Arc::new(Self { waiting, more, output });
        let kept = Arc::clone(&buffer);
        thread::Builder::new().name("log".to_owned()).spawn(move || kept.run())?;
        Ok(buffer)
    }

    fn run(&self) {
        loop {
            self.more.wait_while(&mut self.waiting.lock(), |waiting| waiting.is_empty());
            thread::sleep(WAIT);
            self.flush();
        }
    }

    /// Writes out all buffered lines.
    pub(super) fn flush(&self) {
        // Lock the output before taking the lines, so that concurrent flushes cannot reorder them.
        let mut output = self.output.lock();
        let mut lines = std::mem::take(&mut *self.waiting.lock());
        if lines.is_empty() {
            return;
        }
        if !output.status.is_empty() {
            // Erase the status line and redraw it below the new log lines, all in a single write to avoid flicker.
            lines = [ERASE_LINE.as_bytes(), &lines, output.status.as_bytes()].concat();
        }
        output.write(&lines);
    }

    /// Sets the status line shown below the log; an empty `text` removes it. The output must be a terminal, and `text`
    /// must fit on one line.
    pub(super) fn show_status(&self, text: &str) {
        let mut output = self.output.lock();
        text.clone_into(&mut output.status);
        output.write(format!("{ERASE_LINE}{text}").as_bytes());
    }

    pub(super) fn push(&self, line: &[u8], at_once: bool) {
        let mut waiting = self.waiting.lock();
        let was_empty = waiting.is_empty();
        waiting.extend_from_slice(line);
        let full = waiting.len() > CAPACITY;
        drop(waiting);
        if at_once || full {
            self.flush();
        } else if was_empty {
            self.more.notify_one();
        }
    }
}

impl<O: Write> Output<O> {
    fn write(&mut self, bytes: &[u8]) {
        // Ignore errors: there is nowhere to report a failure to write the log.
        let _ = self.inner.write_all(bytes).and_then(|()| self.inner.flush());
    }
}

/// Adapts a `LineBuffer` for use as the `tracing` subscriber's writer.
pub(super) struct Lines<O>(pub(super) Arc<LineBuffer<O>>);

/// A writer that appends one log line to the `LineBuffer`.
pub(super) struct Line<'a, O> {
    buffer: &'a LineBuffer<O>,
    at_once: bool,
}

impl<O: Write + Send + 'static> Write for Line<'_, O> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.buffer.push(line, self.at_once);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a, O: Write + Send + 'static> MakeWriter<'a> for Lines<O> {
    type Writer = Line<'a, O>;

    fn make_writer(&'a self) -> Self::Writer {
        Line { buffer: &self.0, at_once: true }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> Self::Writer {
        Line { buffer: &self.0, at_once: *metadata.level() <= Level::WARN }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    struct Sink(mpsc::Sender<String>);

    impl Write for Sink {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.send(String::from_utf8_lossy(bytes).into_owned()).map_err(io::Error::other)?;
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn sink() -> (Arc<LineBuffer<Sink>>, mpsc::Receiver<String>) {
        let (sender, written) = mpsc::channel();
        (LineBuffer::start(Sink(sender)).unwrap(), written)
    }

    #[test]
    fn lines_wait_for_each_other_and_are_written_by_themselves() {
        let (buffer, written) = sink();
        buffer.push(b"one\n", false);
        buffer.push(b"two\n", false);
        let mut all = String::new();
        while all != "one\ntwo\n" {
            all += &written.recv_timeout(Duration::from_secs(30)).unwrap();
        }
        buffer.push(b"three\n", false);
        assert_eq!(written.recv_timeout(Duration::from_secs(30)).unwrap(), "three\n");
    }

    #[test]
    fn an_error_takes_along_what_waits_and_so_does_a_full_buffer() {
        let (buffer, written) = sink();
        buffer.push(b"one\n", false);
        buffer.push(b"error\n", true);
        let all: String = written.try_iter().collect();
        assert_eq!(all, "one\nerror\n");
        buffer.push(&vec![b'x'; CAPACITY + 1], false);
        assert_eq!(written.try_iter().map(|text| text.len()).sum::<usize>(), CAPACITY + 1);
    }
    /// Returns the text left visible on a terminal after printing `bytes`.
    fn shown(bytes: &str) -> String {
        let mut parts = bytes.split(ERASE_LINE);
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            text.truncate(text.rfind('\n').map_or(0, |end| end + 1));
            text += part;
        }
        text
    }

    #[test]
    fn a_status_stays_below_the_lines_until_it_is_taken_away() {
        let (buffer, written) = sink();
        let mut all = String::new();
        buffer.push(b"one\n", true);
        buffer.show_status("half");
        buffer.push(b"two\n", true);
        buffer.show_status("done");
        buffer.push(b"three\nfour\n", true);
        all.extend(written.try_iter());
        assert_eq!(shown(&all), "one\ntwo\nthree\nfour\ndone");
        buffer.show_status("");
        all.extend(written.try_iter());
        assert_eq!(shown(&all), "one\ntwo\nthree\nfour\n");
        buffer.push(b"five\n", true);
        assert_eq!(written.try_iter().collect::<String>(), "five\n");
    }
}
