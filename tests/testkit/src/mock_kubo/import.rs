//! Stores uploaded blocks and CAR files in the mock.

use super::{PinnedAs, shared::State};
use cid::{Cid, multihash::Multihash};
use cluster_unixfs::car::CarReader;
use sha2::{Digest, Sha256};

/// Limit on the size of a block, in bytes. The import of a larger one fails.
const MAX_BLOCK: usize = 8 << 20;

/// Handles `dag/import`. `form` is a multipart body that contains one CAR file.
///
/// # Errors
/// If the form or the CAR file is invalid. The error resembles Kubo's message as far as tests need it.
pub(crate) fn import(form: &[u8], state: &mut State) -> Result<String, String> {
    let mut car = CarReader::new(MAX_BLOCK);
    car.push(file_of(form)?);
    let mut count = 0;
    let mut bytes = 0;
    while let Some(block) = car.next_block().map_err(|error| format!("import failed: {error}"))? {
        count += 1;
        bytes += block.data.len();
        state.blocks.insert(&block.cid, &block.data);
    }
    car.finish().map_err(|error| format!("import failed: {error}"))?;
    Ok(format!("{{\"Stats\":{{\"BlockCount\":{count},\"BlockBytesCount\":{bytes}}}}}\n"))
}

/// Handles `block/put`: stores the file in `form` as a dag-cbor block, and pins it.
pub(crate) fn put_block(form: &[u8], state: &mut State) -> Result<String, String> {
    let data = file_of(form)?;
    let cid =
        Cid::new_v1(0x71, Multihash::wrap(0x12, &Sha256::digest(data)).map_err(|error| error.to_string())?);
    state.blocks.insert(&cid, data);
    state.pins.insert(&cid.to_string(), PinnedAs::Recursive);
    Ok(format!("{{\"Key\":\"{cid}\",\"Size\":{}}}\n", data.len()))
}

/// Returns the content of the only file in a multipart body.
fn file_of(form: &[u8]) -> Result<&[u8], String> {
    let line = form.iter().position(|byte| *byte == b'\r').ok_or("the form has no boundary")?;
    let head = form.windows(4).position(|four| four == b"\r\n\r\n").ok_or("the part has no head")?;
    // The file is followed by CRLF (2 bytes), the boundary (`line` bytes), and `--` plus CRLF (4 bytes).
    let end = form.len().checked_sub(line + 6).filter(|end| *end > head).ok_or("the form has no end")?;
    Ok(&form[head + 4..end])
}
