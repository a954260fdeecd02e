//! The reply to `PinTracker.Confirm`, which only peers of ipfs-cluster-rs exchange.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, Decoder},
    encoder::Encoder,
};
use cluster_core::{
    PinKey,
    ports::{
        ipfs_connector::{IpfsPin, IpfsPinStatus},
        rpc::Confirmation,
    },
};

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

    fn read(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let (mut daemon, mut pins) = (None, Vec::new());
        from.structure(&["i", "r", "d"], |place, from| {
            if place == 0 {
                daemon = from.peer()?;
            } else {
                let status = if place == 1 { IpfsPinStatus::Recursive } else { IpfsPinStatus::Direct };
                pins.extend(Vec::<PinKey>::read(from)?.iter().map(|key| IpfsPin { cid: key.cid(), status }));
            }
            Ok(())
        })?;
        Ok(Self { daemon: daemon.ok_or(DecodeError::Missing { what: "peer ID" })?, pins })
    }
}
