use super::*;

const TEXT: &str = "{\n\"name\": \"Zoë 🦀\"\n}";

fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(order).collect()
}

/// Returns one byte at a time, like a slow pipe.
struct Slow<'a>(&'a [u8]);

impl Read for Slow<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = buffer.len().min(1);
        self.0.read(&mut buffer[..length])
    }
}

/// Reads `input` through a `TextReader`. Returns the decoded text, and the error that ended it, if any.
fn streamed(input: impl Read) -> (String, Option<NotText>) {
    let mut bytes = Vec::new();
    let error = TextReader::new(input).read_to_end(&mut bytes).err();
    let error = error.map(|error| *error.get_ref().unwrap().downcast_ref::<NotText>().unwrap());
    (String::from_utf8_lossy_owned(bytes), error)
}

#[test]
fn every_supported_encoding_gives_the_same_text() {
    let marked = format!("\u{feff}{TEXT}");
    for bytes in [
        TEXT.as_bytes().to_vec(),
        marked.as_bytes().to_vec(),
        utf16(&marked, u16::to_le_bytes),
        utf16(&marked, u16::to_be_bytes),
    ] {
        assert_eq!(decode(&bytes).unwrap(), TEXT, "{bytes:?}");
        assert_eq!(streamed(&bytes[..]), (TEXT.to_owned(), None), "{bytes:?}");
        assert_eq!(streamed(Slow(&bytes)), (TEXT.to_owned(), None), "{bytes:?}");
    }
    for short in ["", "a", "ab", "ä"] {
        assert_eq!(decode(short.as_bytes()).unwrap(), short);
        assert_eq!(streamed(short.as_bytes()), (short.to_owned(), None));
    }
}

#[test]
fn unsupported_encodings_are_refused() {
    let utf32 = |order: fn(u32) -> [u8; 4]| TEXT.chars().flat_map(|c| order(c.into())).collect::<Vec<u8>>();
    for (bytes, expected) in [
        (b"{\n\"name\": \"Zo\xeb\"\n}".to_vec(), NotText::CodePage { line: 2 }),
        (b"Zo\xeb".to_vec(), NotText::CodePage { line: 1 }),
        (utf32(u32::to_le_bytes), NotText::Nul { line: 1 }),
        (utf16(TEXT, u16::to_le_bytes), NotText::Nul { line: 1 }),
    ] {
        assert_eq!(decode(&bytes), Err(expected));
        assert_eq!(streamed(&bytes[..]).1, Some(expected));
        assert_eq!(streamed(Slow(&bytes)).1, Some(expected));
    }
}

#[test]
fn utf_16_that_was_appended_to_utf_8_is_refused() {
    let mixed = [b"one\n".to_vec(), utf16("two\r\n", u16::to_le_bytes)].concat();
    assert_eq!(decode(&mixed), Err(NotText::Nul { line: 2 }));
}

#[test]
fn a_text_of_many_chunks_is_whole() {
    let long = "Zoë 🦀\n".repeat(50_000);
    for bytes in [long.as_bytes().to_vec(), utf16(&format!("\u{feff}{long}"), u16::to_le_bytes)] {
        let (text, error) = streamed(&bytes[..]);
        assert!(error.is_none() && text == long);
    }
    let broken = [long.as_bytes(), b"\xeb"].concat();
    assert_eq!(streamed(&broken[..]).1, Some(NotText::CodePage { line: 50_001 }));
}
