//! Encodes and decodes dag-pb nodes and the UnixFS messages in their `Data` field.

mod dag_pb;
mod unixfs;

pub use dag_pb::{DagNode, DagWriter, NodeLink};
pub(crate) use dag_pb::{link_len, put_header, read_cid};
pub use unixfs::{Kind, UnixFs};

/// An error while decoding a DAG-PB node or its UnixFS data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("malformed node: {0}")]
pub struct Malformed(pub(crate) &'static str);
