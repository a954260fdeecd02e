//! Tells text from other bytes, and the formats of text from each other.

use super::LOOKED_AT;
use serde::de::IgnoredAny;

const BYTE_ORDER_MARKS: [(&[u8], &str); 5] = [
    (b"\xef\xbb\xbf", "utf-8"),
    (b"\0\0\xfe\xff", "utf-32be"),
    (b"\xff\xfe\0\0", "utf-32le"),
    (b"\xfe\xff", "utf-16be"),
    (b"\xff\xfe", "utf-16le"),
];

/// The tags by which browsers know HTML, in the standard "MIME Sniffing".
const HTML_TAGS: &str =
    "!doctype html,!--,html,head,body,title,script,style,iframe,table,div,font,h1,br,a,b,p";

/// Formats of XML, by a text near the start.
const XML_FORMATS: [(&str, &str); 9] = [
    ("<svg", "image/svg+xml"),
    ("<rss", "application/rss+xml"),
    ("xmlns=\"http://www.w3.org/2005/atom\"", "application/atom+xml"),
    ("<kml", "application/vnd.google-earth.kml+xml"),
    ("<gpx", "application/gpx+xml"),
    ("<x3d", "model/x3d+xml"),
    ("<collada", "model/vnd.collada+xml"),
    ("<!doctype html", "application/xhtml+xml"),
    ("<html xmlns=", "application/xhtml+xml"),
];

/// Other formats, by their first letters.
const BEGINNINGS: [(&str, &str); 6] = [
    ("<?php", "text/x-php"),
    ("{\\rtf", "text/rtf"),
    ("webvtt", "text/vtt"),
    ("begin:vcard", "text/vcard"),
    ("begin:vcalendar", "text/calendar"),
    ("warc/1.", "application/warc"),
];

/// Returns the encoding; `None` if this is no text.
pub(super) fn charset(start: &[u8]) -> Option<&'static str> {
    if let Some((_, charset)) = BYTE_ORDER_MARKS.iter().find(|(mark, _)| start.starts_with(mark)) {
        Some(charset)
    } else if start.iter().any(|byte| *byte < b' ' && !b"\t\n\x0c\r\x1b".contains(byte)) {
        None
    } else if std::str::from_utf8(start).err().is_none_or(|error| error.error_len().is_none()) {
        Some("utf-8")
    } else if start.iter().any(|byte| (0x80..0xa0).contains(byte)) {
        Some("windows-1252")
    } else {
        Some("iso-8859-1")
    }
}

pub(super) fn kind(start: &[u8]) -> &'static str {
    let is_cut = start.len() == LOOKED_AT;
    let text = String::from_utf8_lossy(start);
    let lower = text.trim_start_matches('\u{feff}').to_ascii_lowercase();
    markup(lower.trim_ascii_start())
        .or_else(|| BEGINNINGS.iter().find(|(first, _)| lower.starts_with(first)).map(|(_, kind)| *kind))
        .or_else(|| script(&text))
        .or_else(|| json(&text, is_cut))
        .or_else(|| is_subtitles(&text).then_some("application/x-subrip"))
        .or_else(|| is_table(&text, ',', is_cut).then_some("text/csv"))
        .or_else(|| is_table(&text, '\t', is_cut).then_some("text/tab-separated-values"))
        .or_else(|| is_mail(&lower).then_some("message/rfc822"))
        .unwrap_or("text/plain")
}

fn markup(lower: &str) -> Option<&'static str> {
    let begins_with = |tag: &str| {
        let rest = lower.strip_prefix('<').and_then(|rest| rest.strip_prefix(tag));
        rest.is_some_and(|rest| rest.starts_with(|next: char| next == '>' || next.is_ascii_whitespace()))
    };
    if begins_with("?xml") {
        return Some(
            XML_FORMATS.iter().find(|(mark, _)| lower.contains(mark)).map_or("text/xml", |(_, kind)| kind),
        );
    }
    let mut first_tag = lower;
    while let Some((_, rest)) = first_tag.strip_prefix("<!--").and_then(|comment| comment.split_once("-->")) {
        first_tag = rest;
    }
    // A browser draws nothing without the namespace.
    if first_tag.starts_with("<svg") && first_tag.contains("http://www.w3.org/2000/svg") {
        return Some("image/svg+xml");
    }
    HTML_TAGS.split(',').any(begins_with).then_some("text/html")
}

fn script(text: &str) -> Option<&'static str> {
    let words = text.strip_prefix("#!")?.lines().next()?.split_ascii_whitespace();
    let program =
        words.filter_map(|word| word.rsplit('/').next()).find(|name| !matches!(*name, "env" | "-S"))?;
    Some(match program.trim_end_matches(|last: char| last == '.' || last.is_ascii_digit()) {
        "sh" | "bash" | "dash" | "ksh" | "zsh" | "csh" | "tcsh" => "text/x-shellscript",
        "node" | "nodejs" => "text/javascript",
        "python" => "text/x-python",
        "perl" => "text/x-perl",
        "ruby" => "text/x-ruby",
        "php" => "text/x-php",
        "lua" => "text/x-lua",
        "tclsh" | "wish" => "text/x-tcl",
        _ => return None,
    })
}

fn json(text: &str, is_cut: bool) -> Option<&'static str> {
    let is_json = |text: &str, is_cut: bool| {
        // The digit completes a number that was cut after its sign or point.
        let parsed = |end: &str| {
            serde_json::from_str::<IgnoredAny>(&[text, end].concat())
                .map(drop)
                .map_err(|error| error.is_eof())
        };
        parsed("").is_ok() || (is_cut && (parsed("") == Err(true) || parsed("0") == Err(true)))
    };
    if !text.trim_ascii_start().starts_with(['{', '[']) {
        return None;
    }
    if !is_json(text, is_cut) {
        let count = text.lines().count();
        let are_all = text
            .lines()
            .zip(1..)
            .all(|(line, number)| line.is_empty() || is_json(line, is_cut && number == count));
        return (count > 1 && are_all).then_some("application/x-ndjson");
    }
    let dense: Vec<u8> = text.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let shapes = [
        "Feature",
        "FeatureCollection",
        "GeometryCollection",
        "Point",
        "LineString",
        "Polygon",
        "MultiPoint",
        "MultiLineString",
        "MultiPolygon",
    ];
    let asset = top_entry(&dense, "\"asset\":{").and_then(|asset| top_entry(asset, "\"version\":\""));
    Some(match top_entry(&dense, "\"type\":\"").and_then(|value| value.split(|byte| *byte == b'"').nth(1)) {
        Some(name) if shapes.iter().any(|shape| shape.as_bytes() == name) => "application/geo+json",
        _ if asset.is_some_and(|version| matches!(version, [b'"', b'1' | b'2', b'.', b'0', b'"', ..])) => {
            "model/gltf+json"
        }
        _ => "application/json",
    })
}

/// Finds `entry`, which is a key and the first byte of its value, in the outermost map of `dense`. Returns the rest from that
/// byte on. Like Kubo, this looks no further than the first list.
fn top_entry<'a>(dense: &'a [u8], entry: &str) -> Option<&'a [u8]> {
    let dense = dense.split(|byte| *byte == b'[').next()?;
    let count = |sign: u8, end: usize| memchr::memchr_iter(sign, &dense[..end]).count();
    let at = memchr::memmem::find_iter(dense, entry).find(|at| count(b'{', *at) == count(b'}', *at) + 1)?;
    dense.get(at + entry.len() - 1..)
}

fn is_subtitles(text: &str) -> bool {
    let mut lines = text.lines();
    let shape = |line: &str| line.replace(|letter: char| letter.is_ascii_digit(), "0");
    lines.next() == Some("1")
        && lines.next().is_some_and(|line| shape(line) == "00:00:00,000 --> 00:00:00,000")
}

/// Returns whether the first rows all have the same number of fields.
fn is_table(text: &str, separator: char, is_cut: bool) -> bool {
    let mut rows = Vec::new();
    let mut fields = 0;
    let mut is_quoted = false;
    let whole_lines = if is_cut { text.rsplit_once('\n').map_or("", |(whole, _)| whole) } else { text };
    for line in whole_lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        for field in line.split(separator) {
            // A quote inside of a field that does not begin with one is just a letter.
            is_quoted ^= (is_quoted || field.starts_with('"')) && field.matches('"').count() % 2 == 1;
            fields += usize::from(!is_quoted);
        }
        if !is_quoted {
            rows.push(std::mem::take(&mut fields));
        }
    }
    rows.len() > 1 && rows.iter().take(10).all(|fields| *fields == rows[0] && *fields > 1)
}

fn is_mail(lower: &str) -> bool {
    let names =
        ["from", "to", "cc", "date", "subject", "received", "return-path", "delivered-to", "content-type"];
    let is_header = |line: &str| line.split_once(": ").is_some_and(|(name, _)| names.contains(&name));
    let mut lines = lower.lines().take(21);
    lines.next().is_some_and(is_header) && lines.any(is_header)
}
