//! A tolerant parser for the parameters of a header such as `form-data; name="file"; filename="a b.txt"`.

use percent_encoding::percent_decode;

/// Returns the parameters with lowercased names. An extended parameter such as `filename*` is renamed to `filename` and
/// listed first, so that it takes precedence over the plain one.
pub(crate) fn parameters(header: &[u8]) -> Vec<(String, Vec<u8>)> {
    let mut found: Vec<(String, Vec<u8>)> = Vec::new();
    let mut extended = Vec::new();
    let mut rest = header.splitn(2, |byte| *byte == b';').nth(1).unwrap_or_default();
    while !rest.is_empty() {
        let name_end = rest.iter().position(|byte| matches!(byte, b'=' | b';')).unwrap_or(rest.len());
        let name = String::from_utf8_lossy(rest[..name_end].trim_ascii()).to_ascii_lowercase();
        rest = &rest[name_end..];
        let mut value = Vec::new();
        if let Some(after) = rest.strip_prefix(b"=") {
            (value, rest) = take_value(after.trim_ascii_start());
        }
        // Skip anything between the value and the next semicolon.
        let next = rest.iter().position(|byte| *byte == b';').map_or(rest.len(), |at| at + 1);
        rest = &rest[next..];
        match name.strip_suffix('*') {
            Some(name) => extended.extend(decode_extended(&value).map(|value| (name.to_owned(), value))),
            None if name.is_empty() => {}
            None => found.push((name, value)),
        }
    }
    extended.append(&mut found);
    extended
}

/// Parses the quoted or unquoted parameter value at the start of `text`. Returns the value and the remaining input.
fn take_value(text: &[u8]) -> (Vec<u8>, &[u8]) {
    let Some(quoted) = text.strip_prefix(b"\"") else {
        let end = text.iter().position(|byte| *byte == b';').unwrap_or(text.len());
        return (text[..end].trim_ascii_end().to_vec(), &text[end..]);
    };
    let mut value = Vec::new();
    let mut at = 0;
    while let Some(byte) = quoted.get(at) {
        match (byte, quoted.get(at + 1)) {
            (b'"', _) => return (value, &quoted[at + 1..]),
            // Only `"` and `\` can be escaped. Any other backslash is literal, as in a Windows path.
            (b'\\', Some(escaped @ (b'"' | b'\\'))) => {
                value.push(*escaped);
                at += 1;
            }
            _ => value.push(*byte),
        }
        at += 1;
    }
    (value, &[])
}

/// Decodes an extended value such as `utf-8'en'a%20b.txt`.
fn decode_extended(value: &[u8]) -> Option<Vec<u8>> {
    let mut parts = value.splitn(3, |byte| *byte == b'\'');
    let charset = parts.next()?;
    let _language = parts.next()?;
    let text = parts.next()?;
    let is_known = [&b"utf-8"[..], b"us-ascii"].iter().any(|known| known.eq_ignore_ascii_case(charset));
    is_known.then(|| percent_decode(text).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_common_forms_of_file_names_are_read() {
        let filename = |header: &str| {
            let all = parameters(header.as_bytes());
            let found = all.into_iter().find(|(name, _)| name == "filename");
            found.map(|(_, value)| String::from_utf8(value).unwrap())
        };
        for (header, expected) in [
            ("form-data; name=\"file\"; filename=\"a b;c.txt\"", Some("a b;c.txt")),
            ("file; filename=\"d%2Fa.txt\"", Some("d%2Fa.txt")),
            ("form-data; FileName = a b.txt ; name=file", Some("a b.txt")),
            ("form-data; filename=\"say \\\"hi\\\".txt\"", Some("say \"hi\".txt")),
            ("form-data; filename=\"C:\\dir\\a.txt\"", Some("C:\\dir\\a.txt")),
            ("form-data; filename=\"x\"; filename*=UTF-8''%C3%A9%20a.txt", Some("é a.txt")),
            ("form-data; filename*=utf-8'en'a.txt; filename=\"x\"", Some("a.txt")),
            ("form-data; filename=\"x\"; filename*=latin-9''%E9", Some("x")),
            ("form-data; filename=\"never closed", Some("never closed")),
            ("form-data; filename=\"\"", Some("")),
            ("form-data;;; name; =x", None),
            ("", None),
        ] {
            assert_eq!(filename(header).as_deref(), expected, "{header}");
        }
    }
}
