//! The reply to `PinTracker.Confirm`, which only peers of ipfs-cluster-rs exchange.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, List, Raw, decode},
    encoder::Encoder,
};
use cluster_core::{
    PinKey,
    ports::{
        ipfs_connector::{IpfsPin, IpfsPinStatus},
        rpc::Confirmation,
    },
};
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    i: Raw<'a>,
    r: List<'a>,
    d: List<'a>,
}

impl Wire for Confirmation {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            fields.peer("i", Some(&self.daemon));
            for (name, status) in [("r", IpfsPinStatus::Recursive), ("d", IpfsPinStatus::Direct)] {
                let pins = self.pins.iter().filter(|pin| pin.status == status);
                Vec::from_iter(pins.map(|pin| PinKey::from_cid(&pin.cid))).write(fields.value(name));
            }
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { i, r, d } = decode(value)?;
        let mut pins = Vec::new();
        for (list, status) in [(r, IpfsPinStatus::Recursive), (d, IpfsPinStatus::Direct)] {
            pins.extend(list.cids()?.into_iter().map(|cid| IpfsPin { cid, status }));
        }
        Ok(Self { daemon: i.peer()?, pins })
    }
}
