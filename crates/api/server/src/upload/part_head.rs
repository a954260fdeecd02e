//! Parses the headers of a multipart part: entry kind, path, permissions and modification time.
//!
//! `httparse` refuses the continued lines in `kind_path_and_attributes_are_read`, which Go IPFS Cluster accepts.

use super::parameters::parameters;
use cluster_core::ports::add_api::EntryAttributes;
use percent_encoding::percent_decode;

/// The setuid, setgid and sticky bits as (Go `FileMode`, Unix mode) pairs. Clients send the Go encoding.
const GO_PERMISSIONS: [(u32, u32); 3] = [(1 << 23, 0o4000), (1 << 22, 0o2000), (1 << 20, 0o1000)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum PartKind {
    #[default]
    File,
    Folder,
    Symlink,
}

/// The metadata of an uploaded file, folder or symlink, parsed from its multipart headers.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PartHead {
    pub(crate) kind: PartKind,
    /// The path without `.`, `..` and leading or trailing slashes. Empty for a file without a name.
    pub(crate) path: Vec<u8>,
    pub(crate) attributes: EntryAttributes,
}

impl PartHead {
    /// Parses a part's headers. Missing or unknown headers yield an unnamed file, as in Go IPFS Cluster.
    pub(crate) fn parse(head: &[u8]) -> Self {
        let mut parsed = Self::default();
        for (name, value) in headers(head) {
            if name.eq_ignore_ascii_case(b"content-type") {
                let kind = value.split(|byte| *byte == b';').next().unwrap_or_default().trim_ascii();
                parsed.kind = match kind.to_ascii_lowercase().as_slice() {
                    b"application/x-directory" => PartKind::Folder,
                    b"application/symlink" => PartKind::Symlink,
                    _ => PartKind::File,
                };
            } else if name.eq_ignore_ascii_case(b"content-disposition") {
                let parameters = parameters(&value);
                let find = |wanted| parameters.iter().find(|(name, _)| name == wanted);
                parsed.path =
                    find("filename").map(|(_, name)| clean_path(&unescape(name))).unwrap_or_default();
                parsed.attributes = find("name").map(|(_, name)| attributes(name)).unwrap_or_default();
            }
        }
        parsed
    }
}

/// Returns name and value of each header. A line that begins with a space continues the header before it.
fn headers(head: &[u8]) -> Vec<(&[u8], Vec<u8>)> {
    let mut headers: Vec<(&[u8], Vec<u8>)> = Vec::new();
    for line in head.split(|byte| *byte == b'\n') {
        match (line, headers.last_mut()) {
            ([b' ' | b'\t', ..], Some((_, value))) => {
                value.push(b' ');
                value.extend_from_slice(line.trim_ascii());
            }
            _ => {
                if let Some(colon) = line.iter().position(|byte| *byte == b':') {
                    headers.push((line[..colon].trim_ascii(), line[colon + 1..].trim_ascii().to_vec()));
                }
            }
        }
    }
    headers
}

/// Percent-decodes a name, treating `+` as a space. Returns the name unchanged if it has an invalid escape.
fn unescape(name: &[u8]) -> Vec<u8> {
    let is_escape =
        |after: &[u8]| after.get(..2).is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit));
    if !name.split(|byte| *byte == b'%').skip(1).all(is_escape) {
        return name.to_vec();
    }
    let spaced: Vec<u8> = name.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    percent_decode(&spaced).collect()
}

/// Removes `.`, `..` and needless slashes. A `..` never leads above the top folder.
fn clean_path(path: &[u8]) -> Vec<u8> {
    let mut names: Vec<&[u8]> = Vec::new();
    for name in path.split(|byte| *byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    names.join(&b'/')
}

/// Parses the file mode and modification time that clients encode in the form field's name, as in
/// `file?mode=0644&mtime=1700000000&mtime-nsecs=5`.
fn attributes(field: &[u8]) -> EntryAttributes {
    let query = field.splitn(2, |byte| *byte == b'?').nth(1).unwrap_or_default();
    let find = |wanted: &str| {
        let mut pairs = form_urlencoded::parse(query);
        pairs.find(|(key, _)| key == wanted).map(|(_, value)| value.into_owned())
    };
    let mode = find("mode").and_then(|text| u32::from_str_radix(&text, 8).ok()).map(|mode| {
        let special = GO_PERMISSIONS.iter().filter(|(go, _)| mode & go != 0).map(|(_, unix)| unix);
        special.fold(mode & 0o7777, |mode, bit| mode | bit)
    });
    let seconds = find("mtime").and_then(|text| text.parse().ok());
    let nanos = find("mtime-nsecs").and_then(|text| text.parse().ok()).filter(|nanos| *nanos < 1_000_000_000);
    EntryAttributes {
        mode: mode.filter(|mode| *mode != 0),
        mtime: seconds.map(|seconds| (seconds, nanos.unwrap_or_default())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(filename: &str) -> String {
        let head = format!("Content-Disposition: form-data; name=\"file\"; filename=\"{filename}\"\r\n\r\n");
        String::from_utf8(PartHead::parse(head.as_bytes()).path).unwrap()
    }

    #[test]
    fn names_are_unescaped_and_cleaned_as_in_the_go_suite() {
        for (filename, expected) in [
            ("a.txt", "a.txt"),
            ("dir%2Fsub%2Fa+b%20c.txt", "dir/sub/a b c.txt"),
            ("/etc/passwd", "etc/passwd"),
            ("../../x/./y//z/", "x/y/z"),
            ("a/../../b", "b"),
            ("100% + more", "100% + more"),
            ("100%25", "100%"),
            ("%C3%A9", "é"),
            ("", ""),
            ("/", ""),
        ] {
            assert_eq!(path(filename), expected, "{filename}");
        }
    }

    #[test]
    fn kind_path_and_attributes_are_read() {
        let head = b"content-type: Application/X-Directory; x=y\r\nCONTENT-DISPOSITION: form-data;\r\n\tname=\"file?mode=020000000755&mtime=-5&mtime-nsecs=7\";\r\n filename=\"d\"\r\n\r\n";
        let parsed = PartHead::parse(head);
        assert_eq!((parsed.kind, parsed.path.as_slice()), (PartKind::Folder, &b"d"[..]));
        assert_eq!(parsed.attributes, EntryAttributes { mode: Some(0o755), mtime: Some((-5, 7)) });
        let link = PartHead::parse(b"Content-Type: application/symlink\n\n");
        assert_eq!((link.kind, link.path.as_slice()), (PartKind::Symlink, &b""[..]));
        assert_eq!(PartHead::parse(b"\r\n"), PartHead::default());
        assert_eq!(attributes(b"file?mode=040000644").mode, Some(0o4644));
        assert_eq!(attributes(b"file?mode=x&mtime=y"), EntryAttributes::default());
    }
}
