//! Guesses the media type of a file, which UnixFS does not store. Pages are written against Kubo, so the types are Kubo's.

mod binary;
mod text;

use std::borrow::Cow;

/// How many bytes at the start of a file are looked at.
pub(crate) const LOOKED_AT: usize = 3072;

pub(crate) const UNKNOWN: &str = "application/octet-stream";

pub(crate) fn by_name(name: Option<&str>) -> Option<Cow<'static, str>> {
    Some(match mime_guess::from_path(name?).first_raw()? {
        // Browsers download this type, although people want to read it.
        "text/markdown" | "text/x-markdown" => with_charset("text/plain", "utf-8"),
        other => with_charset(other, "utf-8"),
    })
}

pub(crate) fn by_content(start: &[u8]) -> Cow<'static, str> {
    let start = &start[..start.len().min(LOOKED_AT)];
    match (binary::by_signature(start), text::charset(start)) {
        (Some(known), _) => known.into(),
        // Some formats are known by two or three letters, with which a text may begin too.
        (None, Some(charset)) => with_charset(text::kind(start), charset),
        (None, None) => binary::kind(start).unwrap_or(UNKNOWN).into(),
    }
}

fn with_charset(media_type: &'static str, charset: &str) -> Cow<'static, str> {
    // A web page may declare its own encoding.
    match media_type.starts_with("text/") && media_type != "text/html" {
        true => format!("{media_type}; charset={charset}").into(),
        false => media_type.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test `gateway` compares many more with Kubo.
    #[test]
    fn a_text_has_its_charset() {
        assert_eq!(by_name(Some("a.CSS")).unwrap(), "text/css; charset=utf-8");
        assert_eq!(by_name(Some("no-extension")), None);
        for (start, media_type) in [
            (&b"<!DOCTYPE html>\n<p>"[..], "text/html"),
            (b"BMW makes cars, and a cut letter: \xc3", "text/plain; charset=utf-8"),
            (b"Gr\xfc\xdfe", "text/plain; charset=iso-8859-1"),
            (b"\x93quoted\x94", "text/plain; charset=windows-1252"),
            (b"\xff\xfeh\0", "text/plain; charset=utf-16le"),
            (b"\x00\x07\xff", UNKNOWN),
        ] {
            assert_eq!(by_content(start), media_type);
        }
    }
}
