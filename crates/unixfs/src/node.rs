//! Encodes and decodes dag-pb nodes and the UnixFS messages in their `Data` field.

mod dag_pb;
mod fields;
mod unixfs;

pub(crate) use dag_pb::{DagNode, DagWriter, NodeLink, link_len, read_cid};
pub use fields::Malformed;
pub(crate) use fields::{put_header, put_varint};
pub(crate) use unixfs::{Kind, UnixFs, folder_len};
