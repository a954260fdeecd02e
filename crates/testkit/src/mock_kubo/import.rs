//! Imports CAR files into the mock.

use super::{PinnedAs, shared::State};
use cluster_unixfs::car::CarReader;
use std::fmt::Write;

/// Limit on the size of a block, in bytes. The import of a larger one fails.
const MAX_BLOCK: usize = 8 << 20;

/// Handles `dag/import`. `form` is a multipart body that contains one CAR file.
///
/// # Errors
/// If the form or the CAR file is invalid. The error resembles Kubo's message as far as tests need it.
pub(crate) fn import(form: &[u8], pin_roots: bool, state: &mut State) -> Result<String, String> {
    let line = form.iter().position(|byte| *byte == b'\r').ok_or("the form has no boundary")?;
    let head = form.windows(4).position(|four| four == b"\r\n\r\n").ok_or("the part has no head")?;
    // The file is followed by CRLF (2 bytes), the boundary (`line` bytes), and `--` plus CRLF (4 bytes).
    let end = form.len().checked_sub(line + 6).filter(|end| *end > head).ok_or("the form has no end")?;
    let mut car = CarReader::new(MAX_BLOCK);
    car.push(&form[head + 4..end]);
    let (mut count, mut bytes) = (0, 0);
    while let Some(block) = car.next_block().map_err(|error| format!("import failed: {error}"))? {
        (count, bytes) = (count + 1, bytes + block.data.len());
        state.blocks.insert(&block.cid, block.data.len());
    }
    let roots = car.roots().unwrap_or_default().to_vec();
    car.finish().map_err(|error| format!("import failed: {error}"))?;
    let mut text = String::new();
    for root in roots.iter().filter(|_| pin_roots) {
        state.pins.insert(&root.to_string(), PinnedAs::Recursive);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{{\"Root\":{{\"Cid\":{{\"/\":\"{root}\"}},\"PinErrorMsg\":\"\"}}}}");
    }
    let _ = writeln!(text, "{{\"Stats\":{{\"BlockCount\":{count},\"BlockBytesCount\":{bytes}}}}}");
    Ok(text)
}
