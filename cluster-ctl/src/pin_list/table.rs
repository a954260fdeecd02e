//! Reads tables with a header, as spreadsheets export them.

use super::entry::{Entries, ListFormatError, pin};
use cluster_client::parse_cid;
use csv::{ReaderBuilder, StringRecord, Trim};
use std::io::{self, Read};

/// Recognized headers for the CID column, in order of preference.
const CID_COLUMNS: [&str; 7] = ["cid", "ipfs_hash", "ipfs hash", "ipfs_pin_hash", "ipfshash", "hash", "root"];

/// Recognized headers for the pin name column, in order of preference.
const NAME_COLUMNS: [&str; 5] = ["name", "pin name", "filename", "file name", "title"];

/// Detects the separator between the columns of a header. `None` if the line is not a header.
pub(super) fn separator(header: &str) -> Option<u8> {
    let found = [b',', b';', b'\t'].into_iter().max_by_key(|mark| count(header, *mark))?;
    let has_one_column = column(&StringRecord::from(vec![header.trim()]), &CID_COLUMNS).is_some();
    (count(header, found) > 0 || has_one_column).then_some(found)
}

fn count(text: &str, mark: u8) -> usize {
    text.bytes().filter(|byte| *byte == mark).count()
}

pub(super) fn entries(input: impl Read + Send + 'static, separator: u8) -> io::Result<Entries> {
    let mut reader =
        ReaderBuilder::new().delimiter(separator).flexible(true).trim(Trim::All).from_reader(input);
    let header = reader.headers()?.clone();
    let mut rows = reader.into_records().peekable();
    // Fallback for when the header does not identify the CID column: look for a CID in the first data row.
    let shown = || match rows.peek() {
        Some(Ok(row)) => row.iter().position(|field| parse_cid(field).is_ok()),
        _ => None,
    };
    let cid = column(&header, &CID_COLUMNS).or_else(shown);
    let cid = cid.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, ListFormatError::NoColumn))?;
    let name = column(&header, &NAME_COLUMNS).filter(|name| *name != cid);
    Ok(Box::new(rows.filter_map(move |row| match row {
        Err(error) => Some(Err(error.into())),
        Ok(row) => {
            let cid = row.get(cid).filter(|cid| !cid.is_empty())?;
            let cid = cid.strip_prefix("/ipfs/").unwrap_or(cid);
            Some(Ok(pin(cid, name.and_then(|name| row.get(name)).unwrap_or_default())))
        }
    })))
}

fn column(header: &StringRecord, names: &[&str]) -> Option<usize> {
    names.iter().find_map(|name| header.iter().position(|field| field.eq_ignore_ascii_case(name)))
}
