//! Reads and writes the information that a peer gives about itself. In Go, this is the type `ID`, which contains an
//! `IPFSID`.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, List, Raw, decode},
    encoder::Encoder,
};
use cluster_core::ports::{cluster_api::PeerInfo, ipfs_connector::IpfsId};
use serde::{Deserialize, de::IgnoredAny};

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    i: Raw<'a>,
    a: List<'a>,
    cp: List<'a>,
    cpa: List<'a>,
    v: Raw<'a>,
    c: IgnoredAny,
    rv: Raw<'a>,
    e: Raw<'a>,
    ip: Option<IpfsFields<'a>>,
    pn: Raw<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct IpfsFields<'a> {
    #[serde(borrow)]
    i: Raw<'a>,
    a: List<'a>,
    e: Raw<'a>,
}

impl Wire for PeerInfo {
    fn write(&self, to: &mut Encoder) {
        to.structure(|fields| {
            fields.peer("i", Some(&self.id));
            fields.addresses("a", &self.addresses);
            fields.peers("cp", &self.cluster_peers);
            fields.addresses("cpa", &self.cluster_peers_addresses);
            fields.text("v", &self.version);
            fields.text("rv", &self.rpc_protocol_version);
            fields.text("e", self.error.as_deref().unwrap_or_default());
            fields.value("ip").structure(|fields| match &self.ipfs {
                Ok(ipfs) => {
                    fields.peer("i", Some(&ipfs.id));
                    fields.addresses("a", &ipfs.addresses);
                }
                Err(error) => fields.text("e", error),
            });
            fields.text("pn", &self.peername);
        });
    }

    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { i, a, cp, cpa, v, c: IgnoredAny, rv, e, ip, pn } = decode(value)?;
        let ip = ip.unwrap_or_default();
        Ok(Self {
            id: i.peer()?,
            addresses: a.addresses(),
            cluster_peers: cp.peers()?,
            cluster_peers_addresses: cpa.addresses(),
            version: v.text(),
            rpc_protocol_version: rv.text(),
            peername: pn.text(),
            ipfs: match (ip.i.optional_peer()?, ip.e.text()) {
                (Some(id), error) if error.is_empty() => Ok(IpfsId { id, addresses: ip.a.addresses() }),
                (_, error) => Err(error),
            },
            error: Some(e.text()).filter(|error| !error.is_empty()),
        })
    }
}
