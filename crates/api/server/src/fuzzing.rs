//! The fuzz target of uploads.

use crate::upload::multipart::read_form;

/// A fuzz target: its name and the function that reads the bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All targets.
pub const TARGETS: [Target; 1] = [("multipart", form)];

/// Parses a multipart body with the boundary `b`, and checks that the result does not depend on the chunk size.
fn form(bytes: &[u8]) {
    let whole = read_form(bytes, bytes.len());
    for size in [1, 7] {
        assert_eq!(read_form(bytes, size), whole, "in pieces of {size} bytes");
    }
}
