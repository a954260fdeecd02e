//! Reads one denylist as people save it: in any encoding and with any line ends, and with other lists appended to it.
//!
//! Each line is a rule, a comment or part of a header. Otherwise a note names it.

use super::rules::{Added, Rules};
use cluster_core::text;
use std::collections::BTreeMap;

/// The format's limit for a line, in bytes.
const MAX_LINE: usize = 2 << 20;

const NO_RULE: &str = "is no rule, and is skipped";
const IN_HEADER: &str = "names content, but is part of a header, and so denies nothing";
const MORE_TEXT: &str =
    "has more than a rule and hints, and only its first word counts. Write a space as %20";
const RUN_TOGETHER: &str = "seems to be two rules without a line break between them";
const ANY_ROOT: &str = "does not begin with /ipfs/, /ipns/ or //, and so names a path in all content";
const EMPTY: &str =
    "is skipped, because it denies the empty file or folder, which is part of much other content";

/// Returns the rules, and notes on the lines that may not do what they were meant to.
///
/// # Errors
/// When the file is no text, or has an unknown version.
pub(super) fn read(bytes: &[u8]) -> Result<(Rules, Vec<String>), String> {
    let text = text::decode_lossy(bytes).map_err(|error| error.to_string())?;
    let mut reader = Reader::default();
    // The lines since the last rule. Only a later `---` tells whether they are a header.
    let mut undecided: Vec<(u32, &str)> = Vec::new();
    for (number, line) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
        if line.len() > MAX_LINE {
            return Err(format!("line {number} has more than 2 MiB"));
        }
        let line = line
            .trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\u{fffd}' | '\u{200b}'));
        // A header that was appended to a file without a last line break.
        let line = line.strip_suffix("version: 1").filter(|rest| !rest.is_empty()).unwrap_or(line);
        if line == "---" {
            let header =
                undecided.iter().position(|(_, line)| key_of(line).is_some()).unwrap_or(undecided.len());
            for (number, line) in undecided.drain(header..) {
                check_version(line)?;
                if line
                    .split_whitespace()
                    .any(|word| word.starts_with("/ipfs/") || word.starts_with("/ipns/"))
                {
                    reader.note(number, IN_HEADER);
                }
            }
            undecided.drain(..).for_each(|(number, line)| reader.add_other(number, line));
        } else if !line.is_empty() && !line.starts_with('#') && !reader.add(number, line) {
            undecided.push((number, line));
        }
    }
    undecided.into_iter().for_each(|(number, line)| reader.add_other(number, line));
    let note = |(what, (first, count)): (&str, (u32, u32))| match count {
        1 => format!("line {first} {what}"),
        _ => format!("line {first} {what} ({count} such lines)"),
    };
    Ok((reader.rules, reader.notes.into_iter().map(note).collect()))
}

#[derive(Default)]
struct Reader {
    rules: Rules,
    /// For each kind of note, its first line and the number of its lines.
    notes: BTreeMap<&'static str, (u32, u32)>,
}

impl Reader {
    /// Adds a line that names a CID, a name or a hash. No header has such a line. Returns false for any other.
    fn add(&mut self, number: u32, line: &str) -> bool {
        let (rule, has_more) = first_word(line);
        match self.rules.add(rule, number) {
            Added::Other => return false,
            Added::Invalid => self.note(number, NO_RULE),
            Added::Empty => self.note(number, EMPTY),
            Added::Rule if has_more => self.note(number, MORE_TEXT),
            Added::Rule
                if rule.get(3..).is_some_and(|rest| rest.contains("/ipfs/") || rest.contains("/ipns/")) =>
            {
                self.note(number, RUN_TOGETHER);
            }
            Added::Rule => {}
        }
        true
    }

    /// Adds a line that has turned out to be no part of a header.
    fn add_other(&mut self, number: u32, line: &str) {
        let (rule, has_more) = first_word(line);
        let is_added = !has_more && !rule.contains(':') && self.rules.add_for_any_root(rule, number);
        self.note(number, if is_added { ANY_ROOT } else { NO_RULE });
    }

    fn note(&mut self, number: u32, what: &'static str) {
        self.notes.entry(what).or_insert((number, 0)).1 += 1;
    }
}

/// Returns the first word without the quotes of a spreadsheet, and whether anything but hints and a comment follows.
fn first_word(line: &str) -> (&str, bool) {
    let mut words = line.split_whitespace();
    let first = cluster_core::pasted::bare(words.next().unwrap_or_default());
    let is_hint = |word: &str| word.contains([':', '=']) && !word.starts_with('/');
    (first, words.take_while(|word| !word.starts_with('#')).any(|word| !is_hint(word)))
}

fn key_of(line: &str) -> Option<&str> {
    let (key, value) = line.split_once(':')?;
    (value.is_empty() || value.starts_with(' ')).then_some(key)
}

/// Of a header's fields, only the version matters.
fn check_version(line: &str) -> Result<(), String> {
    let version = line.strip_prefix("version:").and_then(|rest| rest.split('#').next());
    match version.map(|version| version.trim().trim_matches(['"', '\''])) {
        None | Some("" | "0" | "1") => Ok(()),
        Some(other) => Err(format!("it has version {other:?}, and only 1 is known")),
    }
}
