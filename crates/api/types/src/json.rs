//! Writes JSON with the same bytes as Go's `encoding/json` (reference/objects.md): escapes `<`, `>`, `&`, U+2028 and
//! U+2029 in strings, and formats floats like Go.

mod escaping;

pub use serde_json::from_slice;

use escaping::GoFormatter;
use serde::Serialize;
use serde_json::ser::{CompactFormatter, PrettyFormatter, Serializer};

/// Appends `value` and a newline: one line of a stream, or a whole body.
///
/// # Errors
/// When the type has no JSON form (a map whose keys are not strings); `out` then holds a part of the text.
pub fn to_line<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> serde_json::Result<()> {
    to_compact(value, out)?;
    out.push(b'\n');
    Ok(())
}

/// Gives the objects that come by the million a writer of their own. Generic code is compiled in the crate that calls it,
/// and most callers are optimised for size.
macro_rules! with_own_writer {
    ($($object:ty),*) => {$(
        impl $object {
            /// Appends it as one line of JSON.
            pub fn push_line(&self, out: &mut Vec<u8>) {
                // This cannot fail: it has a JSON form.
                _ = to_line(self, out);
            }
        }
    )*};
}

with_own_writer!(crate::Pin, crate::OwnedPin, crate::VerbosePinInfo, crate::BulkOutcome);

/// Appends `value` without any white space.
pub(crate) fn to_compact<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> serde_json::Result<()> {
    value.serialize(&mut Serializer::with_formatter(out, GoFormatter(CompactFormatter)))
}

/// Appends `value` indented by four spaces, and a newline (reference/cluster-ctl.md#json-output).
///
/// # Errors
/// As [`to_line`].
pub fn to_indented<T: Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) -> serde_json::Result<()> {
    let formatter = GoFormatter(PrettyFormatter::with_indent(b"    "));
    value.serialize(&mut Serializer::with_formatter(&mut *out, formatter))?;
    out.push(b'\n');
    Ok(())
}

#[cfg(test)]
mod tests;
