//! Reads lists in JSON: a state export, the output of `cluster-ctl pin ls --enc json`, or the pins of an IPFS daemon.

use super::entry::{Entries, pin};
use cluster_client::{PinMode, api_types::BulkChange};
use serde::Deserialize;
use std::{collections::BTreeMap, io::Read};

/// A JSON value in the list. The variant is inferred from the value's keys.
#[derive(Deserialize)]
#[serde(untagged)]
enum Object {
    /// Kubo's `pin/ls` response: all pins in one object.
    Keys {
        #[serde(rename = "Keys")]
        keys: BTreeMap<String, Kind>,
    },
    /// Kubo's `pin/ls` response with `stream=true`: one object per pin.
    Streamed {
        #[serde(rename = "Cid")]
        cid: String,
        #[serde(flatten)]
        kind: Kind,
    },
    /// A pin in IPFS Cluster's own JSON format.
    Pin(Box<BulkChange>),
    /// An array of any of the other variants.
    Array(Vec<Object>),
}

#[derive(Deserialize)]
struct Kind {
    #[serde(rename = "Type", default)]
    kind: String,
    #[serde(rename = "Name", default)]
    name: String,
}

impl Object {
    fn pins(self) -> Vec<BulkChange> {
        match self {
            Self::Keys { keys } => keys.into_iter().filter_map(|(cid, kind)| kind.pin(&cid)).collect(),
            Self::Streamed { cid, kind } => kind.pin(&cid).into_iter().collect(),
            Self::Pin(change) => vec![*change],
            Self::Array(objects) => objects.into_iter().flat_map(Self::pins).collect(),
        }
    }
}

impl Kind {
    fn pin(self, cid: &str) -> Option<BulkChange> {
        let mut change = pin(cid, &self.name);
        match self.kind.as_str() {
            "indirect" => return None,
            "direct" => change.options.mode = PinMode::Direct,
            _ => {}
        }
        Some(change)
    }
}

pub(super) fn entries(input: impl Read + Send + 'static) -> Entries {
    let objects = serde_json::Deserializer::from_reader(input).into_iter::<Object>();
    Box::new(objects.flat_map(|object| match object {
        Ok(object) => object.pins().into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error.into())],
    }))
}
