//! The fuzz targets. They parse random bytes as requests, and panic only if there is a bug.

use crate::{gateway, pinsvc, proxy, rest};

/// A fuzz target: its name and the function that reads the bytes.
pub type Target = (&'static str, fn(&[u8]));

/// All targets.
pub const TARGETS: [Target; 6] = [
    ("query", rest::fuzzing::query),
    ("bulk", rest::fuzzing::changes),
    ("multipart", rest::fuzzing::form),
    ("proxy", proxy::fuzzing::call),
    ("gateway", gateway::fuzz_request),
    ("pinning", pinsvc::fuzzing::request),
];
