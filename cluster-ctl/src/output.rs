//! Standard output, as JSON, text or tables (reference/cluster-ctl.md#json-output, reference/cluster-ctl.md#text-output).

use crate::{
    progress::Progress,
    table::Table,
    text::{Text, plain, write_plain},
};
use cluster_client::api_types::{core::text::is_command, json};
use serde::Serialize;
use std::{
    fmt::Display,
    io::{self, BufWriter, IsTerminal, StdoutLock, Write},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encoding {
    Text,
    Json,
}

pub(crate) struct Output {
    encoding: Encoding,
    out: BufWriter<StdoutLock<'static>>,
    /// With `--enc table`. Objects that have no rows are printed as text.
    table: Option<Table>,
    /// Whether standard output is a terminal, in which case each object is flushed immediately.
    live: bool,
    progress: Progress,
}

impl Output {
    /// Locks standard output. `encoding` is the value of `--encoding`. Returns `None` if that encoding is not
    /// supported.
    pub(crate) fn new(encoding: &str) -> Option<Self> {
        let table = (encoding == "table").then(Table::for_stdout);
        let encoding = match encoding {
            "text" | "table" => Encoding::Text,
            "json" => Encoding::Json,
            _ => return None,
        };
        let live = io::stdout().is_terminal();
        Some(Self {
            encoding,
            out: BufWriter::new(io::stdout().lock()),
            table,
            live,
            progress: Progress::new(),
        })
    }

    pub(crate) fn progress(&mut self) -> &mut Progress {
        &mut self.progress
    }

    /// Updates the progress line for a printed object: clears the line if stdout is a terminal, otherwise increments
    /// its count.
    fn on_object(&mut self) {
        if self.live { self.progress.end() } else { self.progress.received() }
    }

    pub(crate) fn object<T: Serialize + Text>(&mut self, object: &T) -> io::Result<()> {
        self.on_object();
        match self.encoding {
            Encoding::Text => self.text(object)?,
            Encoding::Json => self.json(object)?,
        }
        if self.live { self.out.flush() } else { Ok(()) }
    }

    /// Prints one object, keeping the progress line visible below it.
    pub(crate) fn object_above_progress<T: Serialize + Text>(&mut self, object: &T) -> io::Result<()> {
        let Self { encoding, out, live, progress, .. } = self;
        progress.suspend(|| {
            match encoding {
                Encoding::Text => write_plain(object, out)?,
                Encoding::Json => write_json(out, object, *live)?,
            }
            if *live { out.flush() } else { Ok(()) }
        })
    }

    /// Prints one object of an endless stream and flushes it. In JSON the object takes one line.
    pub(crate) fn line<T: Serialize + Text>(&mut self, object: &T) -> io::Result<()> {
        self.on_object();
        match self.encoding {
            Encoding::Text => write_plain(object, &mut self.out)?,
            Encoding::Json => {
                let mut bytes = Vec::new();
                json::to_line(object, &mut bytes).map_err(io::Error::other)?;
                write_encoded(&mut self.out, &bytes, self.live)?;
            }
        }
        self.out.flush()
    }

    /// Prints a list. In JSON the list is one array.
    pub(crate) fn array<T: Serialize + Text>(&mut self, objects: &[T]) -> io::Result<()> {
        self.progress.end();
        match self.encoding {
            Encoding::Text => objects.iter().try_for_each(|object| self.text(object)),
            Encoding::Json => self.json(objects),
        }
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.progress.end();
        self.out.write_all(bytes)
    }

    /// Returns whether a person can answer a question.
    pub(crate) fn can_ask() -> bool {
        io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Writes the lines of a question, and reads the answer.
    pub(crate) async fn ask(&mut self, lines: &[&str]) -> String {
        self.progress.end();
        lines.iter().for_each(|line| self.note(line));
        // On another thread, so that this one notices if the peer closes the idle connection.
        let typed = tokio::task::spawn_blocking(|| io::stdin().lines().next()?.ok()).await;
        typed.ok().flatten().unwrap_or_default().trim().to_owned()
    }

    /// Like [`Output::ask`], for a question whose answer is yes or no.
    pub(crate) async fn agrees(&mut self, lines: &[&str]) -> bool {
        matches!(&*self.ask(lines).await.to_lowercase(), "y" | "yes")
    }

    /// Writes a line to standard error, after all that was printed before.
    pub(crate) fn note(&mut self, text: &dyn Display) {
        // A failure shows again at the last flush.
        _ = self.flush();
        self.progress.suspend(|| _ = writeln!(io::stderr(), "{}", plain(&text.to_string())));
    }

    pub(crate) fn is_json(&self) -> bool {
        self.encoding == Encoding::Json
    }

    pub(crate) fn table(&mut self) -> Option<&mut Table> {
        self.table.as_mut()
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        if let Some(table) = &mut self.table {
            table.flush(&mut self.out)?;
        }
        self.out.flush()
    }

    /// Flushes at the end of a command, and names the columns that had no room.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        self.flush()?;
        let hidden = Vec::from_iter(self.table.iter().flat_map(|table| table.hidden.iter().copied()));
        if self.live && !hidden.is_empty() {
            self.note(&format!("hidden: {} (| less -S shows all)", hidden.join(", ")));
        }
        Ok(())
    }

    fn text(&mut self, object: &dyn Text) -> io::Result<()> {
        if let Some(table) = &mut self.table {
            let rows = object.rows();
            if !rows.is_empty() {
                return rows.into_iter().try_for_each(|row| table.push(row, &mut self.out));
            }
            table.flush(&mut self.out)?;
        }
        write_plain(object, &mut self.out)
    }

    fn json<T: Serialize + ?Sized>(&mut self, value: &T) -> io::Result<()> {
        write_json(&mut self.out, value, self.live)
    }
}

fn write_json<T: Serialize + ?Sized>(out: &mut dyn Write, value: &T, is_terminal: bool) -> io::Result<()> {
    let mut bytes = Vec::new();
    json::to_indented(value, &mut bytes).map_err(io::Error::other)?;
    write_encoded(out, &bytes, is_terminal)
}

/// JSON leaves some letters as they are that a terminal obeys. Programs get the bytes of Go IPFS Cluster.
fn write_encoded(out: &mut dyn Write, json: &[u8], is_terminal: bool) -> io::Result<()> {
    if !is_terminal {
        return out.write_all(json);
    }
    String::from_utf8_lossy(json).chars().try_for_each(|letter| match letter > '~' && is_command(letter) {
        true => write!(out, "\\u{:04x}", u32::from(letter)),
        false => write!(out, "{letter}"),
    })
}
