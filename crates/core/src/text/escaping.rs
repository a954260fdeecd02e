//! Keeps text that somebody else chose from moving the cursor, passing for a line of its own, or reordering its line.

use std::borrow::Cow;

/// Returns whether a terminal would obey `letter` instead of showing it.
pub fn is_command(letter: char) -> bool {
    let is_direction = matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    letter.is_control() || is_direction || matches!(letter, '\u{2028}' | '\u{2029}')
}

/// Writes line breaks, control characters and marks of direction as escapes, such as `\n` and `\u{202e}`.
pub fn plain(text: &str) -> Cow<'_, str> {
    if !text.contains(is_command) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::new();
    for letter in text.chars() {
        if is_command(letter) { shown.extend(letter.escape_default()) } else { shown.push(letter) }
    }
    Cow::Owned(shown)
}
