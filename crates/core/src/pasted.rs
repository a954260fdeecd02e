//! Cleans up pasted values: removes line breaks, quotes and commas that were copied along with them.

use zeroize::Zeroizing;

/// Opening and closing quotes that may surround a pasted value, including word processors' curly quotes.
const QUOTES: [(char, char); 4] = [('"', '"'), ('\'', '\''), ('“', '”'), ('‘', '’')];

/// Strips the quotes surrounding `text`. Returns `None` if `text` is not quoted, or has more quotes inside.
pub fn unquoted(text: &str) -> Option<&str> {
    QUOTES.iter().find_map(|(open, close)| {
        let inner = text.strip_prefix(*open)?.strip_suffix(*close)?;
        (!inner.contains([*open, *close])).then_some(inner)
    })
}

/// Trims whitespace, quotes and commas from a value. Only use this for values that cannot contain those characters,
/// such as numbers, addresses, IDs and secrets.
pub fn bare(text: &str) -> &str {
    let is_blank = |c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}');
    let mut bare = text.trim_matches(is_blank);
    loop {
        let less = bare.strip_suffix(',').unwrap_or(bare).trim_end_matches(is_blank);
        let less = unquoted(less).unwrap_or(less).trim_matches(is_blank);
        if less == bare {
            return bare;
        }
        bare = less;
    }
}

/// Like [`bare`], but also removes inner whitespace, to rejoin a secret that was wrapped across lines.
pub fn joined(secret: &str) -> Zeroizing<String> {
    // Allocate up front: reallocating would leave unzeroed copies of the secret in memory.
    let mut joined = Zeroizing::new(String::with_capacity(secret.len()));
    joined.extend(bare(secret).chars().filter(|c| !c.is_whitespace()));
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_quotes_and_commas_are_removed() {
        for text in [
            "abc",
            " abc\r\n",
            "\"abc\"",
            "'abc'",
            "“abc”",
            "\"abc\",",
            "\"abc,\"\n",
            "\u{feff}abc\u{200b}",
            "abc,\n",
            "\"'abc'\"",
        ] {
            assert_eq!(bare(text), "abc", "{text:?}");
        }
        for text in ["\"a\",\"b\"", "a\"", "\"", "a,b"] {
            assert_eq!(bare(text), text);
        }
        assert_eq!((bare(""), bare("\"\""), bare(" , ")), ("", "", ""));
        assert_eq!(joined("\"ab\r\ncd \n ef\n\",").as_str(), "abcdef");
    }
}
