//! Values as dag-cbor and as plain CBOR.

use super::{Dialect, Input, Node, ValueError, checked_map};
use crate::{
    Malformed,
    document::{
        BAD_LINK,
        cbor::{Item, LINK_TAG, link, take_item},
    },
};

const FALSE: u8 = 0xf4;
const TRUE: u8 = 0xf5;
const NULL: u8 = 0xf6;
const UNDEFINED: u8 = 0xf7;
const FLOAT_16: u8 = 0xf9;
const FLOAT_32: u8 = 0xfa;
const FLOAT_64: u8 = 0xfb;

pub(super) fn decode(block: &[u8], dialect: Dialect) -> Result<Node, ValueError> {
    let mut input = Input { rest: block, dialect, values: 0 };
    let node = read(&mut input, 0)?;
    if input.rest.is_empty() { Ok(node) } else { Err(Malformed("bytes follow its end").into()) }
}

fn read(input: &mut Input<'_>, depth: usize) -> Result<Node, ValueError> {
    input.count_value(depth)?;
    let start = input.rest;
    Ok(match take_item(&mut input.rest)? {
        Item::Bytes(bytes) => Node::Bytes(bytes.to_vec()),
        Item::Text(text) => Node::Text(text.to_vec()),
        Item::List(count) => {
            let mut items = Vec::new();
            for _ in 0..count {
                items.push(read(input, depth + 1)?);
            }
            Node::List(items)
        }
        Item::Map(count) => {
            let mut entries = Vec::new();
            for _ in 0..count {
                let Item::Text(key) = take_item(&mut input.rest)? else {
                    return Err(Malformed("a key is no text").into());
                };
                entries.push((key.to_vec(), read(input, depth + 1)?));
            }
            checked_map(entries)?
        }
        Item::Tag(LINK_TAG) if input.dialect == Dialect::Dag => {
            take_item(&mut input.rest)?;
            Node::Link(link(start).ok_or(BAD_LINK)?.into())
        }
        Item::Tag(_) => return Err(Malformed("it has a tag that its codec lacks").into()),
        Item::Scalar { first, number } => {
            scalar(first, number).ok_or(Malformed("it has a value that IPLD lacks"))?
        }
    })
}

fn scalar(first: u8, number: u64) -> Option<Node> {
    let float = |float: f64| float.is_finite().then_some(Node::Float(float));
    match first {
        ..0x20 => Some(Node::Integer(number.into())),
        0x20..0x40 => Some(Node::Integer((-1 - i64::try_from(number).ok()?).into())),
        FALSE | TRUE => Some(Node::Bool(first == TRUE)),
        NULL | UNDEFINED => Some(Node::Null),
        FLOAT_16 => {
            let exponent = (number >> 10) as i32 & 31;
            let fraction = (number & 1023) as f64;
            let size = match exponent {
                0 => fraction * 2f64.powi(-24),
                31 => return None,
                _ => (fraction + 1024.0) * 2f64.powi(exponent - 25),
            };
            float(if number >> 15 == 0 { size } else { -size })
        }
        FLOAT_32 => float(f32::from_bits(number as u32).into()),
        FLOAT_64 => float(f64::from_bits(number)),
        _ => None,
    }
}

pub(super) fn write(node: &Node, dialect: Dialect, out: &mut Vec<u8>) -> Result<(), ValueError> {
    match node {
        Node::Null => out.push(NULL),
        Node::Bool(is_true) => out.push(if *is_true { TRUE } else { FALSE }),
        Node::Integer(number @ 0..) => write_head(0, *number as u64, out),
        Node::Integer(negative) => write_head(1, (-1 - negative) as u64, out),
        Node::Float(float) => out.extend([FLOAT_64].into_iter().chain(float.to_be_bytes())),
        Node::Bytes(bytes) => write_string(2, bytes, out),
        Node::Text(text) => write_string(3, text, out),
        Node::List(items) => {
            write_head(4, items.len() as u64, out);
            items.iter().try_for_each(|item| write(item, dialect, out))?;
        }
        Node::Map(entries) => {
            let mut entries = Vec::from_iter(entries);
            if dialect == Dialect::Dag {
                entries.sort_unstable_by_key(|(key, _)| (key.len(), key));
            }
            write_head(5, entries.len() as u64, out);
            for (key, value) in entries {
                write_string(3, key, out);
                write(value, dialect, out)?;
            }
        }
        Node::Link(_) if dialect == Dialect::Plain => return Err(ValueError::Unfit("cbor has no links")),
        Node::Link(cid) => {
            write_head(6, LINK_TAG, out);
            write_string(2, &[vec![0], cid.to_bytes()].concat(), out);
        }
    }
    Ok(())
}

fn write_string(major_type: u8, bytes: &[u8], out: &mut Vec<u8>) {
    write_head(major_type, bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

fn write_head(major_type: u8, number: u64, out: &mut Vec<u8>) {
    let (mark, length) = match number {
        0..24 => (number as u8, 0),
        24..0x100 => (24, 1),
        0x100..0x1_0000 => (25, 2),
        0x1_0000..0x1_0000_0000 => (26, 4),
        _ => (27, 8),
    };
    out.push(major_type << 5 | mark);
    out.extend_from_slice(&number.to_be_bytes()[8 - length..]);
}
