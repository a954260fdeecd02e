//! Values as dag-json and as plain JSON.

use super::{Dialect, Entries, Input, MAX_ENCODED, Node, ValueError, checked_map};
use crate::{
    Malformed,
    cid_format::parse,
    document::{
        BAD_LINK,
        json::{NOT_JSON, take, take_sign},
    },
};
use cid::multibase::Base;
use serde::de::IgnoredAny;

pub(super) fn decode(block: &[u8], dialect: Dialect) -> Result<Node, ValueError> {
    // From here on, the syntax is known to be right.
    serde_json::from_slice::<IgnoredAny>(block).or(Err(NOT_JSON))?;
    read(&mut Input { rest: block, dialect, values: 0 }, 0)
}

fn read(input: &mut Input<'_>, depth: usize) -> Result<Node, ValueError> {
    input.count_value(depth)?;
    if take_sign(&mut input.rest, b'[').is_some() {
        let mut items = Vec::new();
        while goes_on(&mut input.rest, b']') {
            items.push(read(input, depth + 1)?);
        }
        Ok(Node::List(items))
    } else if take_sign(&mut input.rest, b'{').is_some() {
        let mut entries = Vec::new();
        while goes_on(&mut input.rest, b'}') {
            let key: String = take(&mut input.rest).ok_or(NOT_JSON)?;
            take_sign(&mut input.rest, b':');
            entries.push((key.into_bytes(), read(input, depth + 1)?));
        }
        if input.dialect == Dialect::Dag { link_bytes_or_map(entries) } else { checked_map(entries) }
    } else {
        Ok(scalar(&mut input.rest).ok_or(Malformed("a number is out of range, or a text is not Unicode"))?)
    }
}

fn goes_on(rest: &mut &[u8], end: u8) -> bool {
    take_sign(rest, b',').is_some() || take_sign(rest, end).is_none()
}

fn scalar(rest: &mut &[u8]) -> Option<Node> {
    let start = rest.trim_ascii_start();
    if start.starts_with(b"\"") {
        return Some(Node::Text(take::<String>(rest)?.into_bytes()));
    }
    take::<IgnoredAny>(rest)?;
    Some(match str::from_utf8(&start[..start.len() - rest.len()]).ok()? {
        "null" => Node::Null,
        word @ ("true" | "false") => Node::Bool(word == "true"),
        // `serde_json` may be off in the last bit, which would change the CID.
        float if float.contains(['.', 'e', 'E']) => {
            Node::Float(float.parse().ok().filter(|float: &f64| float.is_finite())?)
        }
        integer => Node::Integer(integer.parse::<i64>().ok()?.into()),
    })
}

// Its CIDs would make each level of the recursion take much more of the stack.
#[inline(never)]
fn link_bytes_or_map(entries: Entries) -> Result<Node, ValueError> {
    fn only<'a>(entries: &'a Entries, name: &str) -> Option<&'a Node> {
        entries
            .first()
            .filter(|(key, _)| entries.len() == 1 && key == name.as_bytes())
            .map(|(_, value)| value)
    }
    let reserved = only(&entries, "/");
    if let Some(Node::Text(text)) = reserved {
        return Ok(Node::Link(parse(&String::from_utf8_lossy(text)).ok_or(BAD_LINK)?.into()));
    }
    if let Some(Node::Map(inner)) = reserved
        && let Some(Node::Text(text)) = only(inner, "bytes")
    {
        let bytes = Base::Base64.decode(String::from_utf8_lossy(text).trim_end_matches('='));
        return Ok(Node::Bytes(bytes.or(Err(Malformed("bytes are not in base64")))?));
    }
    checked_map(entries)
}

pub(super) fn encode(node: &Node, dialect: Dialect) -> Result<Vec<u8>, ValueError> {
    let mut writer = Writer { out: String::new(), dialect };
    writer.value(node, 0)?;
    if matches!(node, Node::List(_) | Node::Map(_)) {
        writer.new_line(0);
    }
    Ok(writer.out.into_bytes())
}

struct Writer {
    out: String,
    dialect: Dialect,
}

impl Writer {
    fn value(&mut self, node: &Node, depth: usize) -> Result<(), ValueError> {
        match node {
            Node::Null => self.out += "null",
            Node::Bool(is_true) => self.out += &is_true.to_string(),
            Node::Integer(number) => self.out += &number.to_string(),
            Node::Float(number) => self.out += &float(*number),
            Node::Text(text) => self.text(text),
            Node::Bytes(_) | Node::Link(_) if self.dialect == Dialect::Plain => {
                return Err(ValueError::Unfit("json has neither links nor bytes"));
            }
            Node::Bytes(bytes) => {
                self.out += &format!(r#"{{"/":{{"bytes":"{}"}}}}"#, Base::Base64.encode(bytes))
            }
            Node::Link(cid) => self.out += &format!(r#"{{"/":"{cid}"}}"#),
            Node::List(items) => {
                self.members(['[', ']'], items.iter().map(|item| (None, item)).collect(), depth)?
            }
            Node::Map(entries) => {
                let mut entries = Vec::from_iter(entries.iter().map(|(key, value)| (Some(&key[..]), value)));
                if self.dialect == Dialect::Dag {
                    entries.sort_unstable_by_key(|(key, _)| *key);
                }
                self.members(['{', '}'], entries, depth)?;
            }
        }
        if self.out.len() > MAX_ENCODED { Err(ValueError::TooLarge) } else { Ok(()) }
    }

    fn members(
        &mut self,
        [open, close]: [char; 2],
        members: Vec<(Option<&[u8]>, &Node)>,
        depth: usize,
    ) -> Result<(), ValueError> {
        self.out.push(open);
        for (at, (key, value)) in members.iter().enumerate() {
            self.out.extend((at > 0).then_some(','));
            self.new_line(depth + 1);
            if let Some(key) = key {
                self.text(key);
                self.out += if self.dialect == Dialect::Dag { ":" } else { ": " };
            }
            self.value(value, depth + 1)?;
        }
        if !members.is_empty() {
            self.new_line(depth);
        }
        self.out.push(close);
        Ok(())
    }

    /// Kubo indents plain JSON, also in blocks.
    fn new_line(&mut self, depth: usize) {
        if self.dialect == Dialect::Plain {
            self.out.push('\n');
            self.out.extend(std::iter::repeat_n('\t', depth));
        }
    }

    fn text(&mut self, text: &[u8]) {
        self.out.push('"');
        for chunk in text.utf8_chunks() {
            for letter in chunk.valid().chars() {
                match letter {
                    '"' | '\\' | '\n' | '\r' | '\t' => self.out.extend(letter.escape_default()),
                    ..' ' | '\u{2028}' | '\u{2029}' => self.out += &format!("\\u{:04x}", u32::from(letter)),
                    _ => self.out.push(letter),
                }
            }
            self.out.extend(chunk.invalid().iter().map(|_| "\\ufffd"));
        }
        self.out.push('"');
    }
}

/// Writes a number as JavaScript does.
fn float(number: f64) -> String {
    let is_plain = matches!(number.abs(), 0.0 | 1e-6..1e21);
    let shortest = if is_plain { number.to_string() } else { format!("{number:e}") };
    // Midway between two shortest texts, the even one counts. Rust takes that only if it is given the precision.
    let places =
        shortest.split_once('.').map_or(0, |(_, rest)| rest.bytes().take_while(u8::is_ascii_digit).count());
    let even = if is_plain { format!("{number:.places$}") } else { format!("{number:.places$e}") };
    let text = if places > 0 && even.parse() == Ok(number) { even } else { shortest };
    if number.abs() < 1.0 { text } else { text.replace('e', "e+") }
}
