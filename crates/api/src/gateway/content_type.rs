//! Guesses the media type of a file, which UnixFS does not store.

use std::borrow::Cow;

/// How many bytes at the start of a file are looked at.
const LOOKED_AT: usize = 1024;

/// Goes by the `name`, or else by the bytes at the `start` of the file.
pub(super) fn of(name: Option<&str>, start: Option<&[u8]>) -> Cow<'static, str> {
    let by_name = name.and_then(|name| mime_guess::from_path(name).first_raw());
    match by_name.or_else(|| start.and_then(by_content)).unwrap_or("application/octet-stream") {
        // A web page may declare its own encoding.
        "text/html" => "text/html".into(),
        // Browsers download this type, although people want to read it.
        "text/markdown" | "text/x-markdown" => "text/plain; charset=utf-8".into(),
        text if text.starts_with("text/") => format!("{text}; charset=utf-8").into(),
        other => other.into(),
    }
}

fn by_content(start: &[u8]) -> Option<&'static str> {
    let start = &start[..start.len().min(LOOKED_AT)];
    let is_utf8 = std::str::from_utf8(start).map_or_else(|error| error.error_len().is_none(), |_| true);
    let is_text = is_utf8 && !start.iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace());
    match infer::get(start).map(|kind| kind.mime_type()) {
        Some("text/html") => Some("text/html"),
        _ if is_text
            && start.trim_ascii_start().starts_with(b"<")
            && memchr::memmem::find(start, b"<svg").is_some() =>
        {
            Some("image/svg+xml")
        }
        Some(known @ ("application/pdf" | "text/xml")) => Some(known),
        // Some formats are known by two or three letters, with which a text may begin too.
        _ if is_text => Some("text/plain"),
        known => known,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_counts_before_the_content() {
        assert_eq!(of(Some("a.CSS"), Some(b"<html>")), "text/css; charset=utf-8");
        for (start, media_type) in [
            (&b"<!DOCTYPE html>\n<p>"[..], "text/html"),
            (b"<?xml version='1.0'?><svg>", "image/svg+xml"),
            (b"\x89PNG\r\n\x1a\n", "image/png"),
            (b"BMW makes cars, and a cut letter: \xc3", "text/plain; charset=utf-8"),
            (b"\x00\x07\xff", "application/octet-stream"),
        ] {
            assert_eq!(of(Some("no-extension"), Some(start)), media_type);
        }
    }
}
