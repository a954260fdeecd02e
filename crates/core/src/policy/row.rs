//! Policies and tags as rows of tables.

use super::{Policy, Tags};
use crate::{
    ReplicationFactors,
    pinset::{RowReader, RowWriter},
    tables::Row,
};
use std::str::FromStr;

const VERSION: u8 = 1;

fn write_list(row: RowWriter, items: &[impl ToString]) -> RowWriter {
    items.iter().fold(row.int(items.len() as u64), |row, item| row.bytes(item.to_string().as_bytes()))
}

fn read_text<T: FromStr>(row: &mut RowReader<'_>) -> Option<T> {
    str::from_utf8(row.bytes()?).ok()?.parse().ok()
}

fn read_list<T: FromStr>(row: &mut RowReader<'_>) -> Option<Vec<T>> {
    (0..row.int()?).map(|_| read_text(row)).collect()
}

impl Row for Policy {
    fn encode(&self) -> Vec<u8> {
        let row =
            RowWriter::new(VERSION).bytes(&self.replication.as_ref().map(Row::encode).unwrap_or_default());
        let row = write_list(row, &self.only);
        let row = write_list(row, &self.not);
        write_list(row, &self.spread).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, VERSION)?;
        let replication = ReplicationFactors::decode(row.bytes()?);
        Some(Self {
            replication,
            only: read_list(&mut row)?,
            not: read_list(&mut row)?,
            spread: read_list(&mut row)?,
        })
    }
}

impl Row for Tags {
    fn encode(&self) -> Vec<u8> {
        let texts = self.iter().flat_map(|(key, value)| [key, value]);
        texts.fold(RowWriter::new(VERSION), |row, text| row.bytes(text.as_bytes())).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut row = RowReader::new(bytes, VERSION)?;
        let mut tags = Self::new();
        while !row.is_empty() {
            tags.insert(read_text(&mut row)?, read_text(&mut row)?);
        }
        Some(tags)
    }
}

impl Row for String {
    fn encode(&self) -> Vec<u8> {
        RowWriter::new(VERSION).bytes(self.as_bytes()).finish()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        read_text(&mut RowReader::new(bytes, VERSION)?)
    }
}
