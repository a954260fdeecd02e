//! Reads and writes the status of a pin on one peer. It has the fields of Go's types `PinInfo` and `PinInfoShort` in
//! one struct.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, List, Map, Number, Raw, Time, decode},
    encoder::Encoder,
};
use cluster_core::{
    Pin, TrackerStatus, UnixMillis,
    ports::cluster_api::{FetchProgress, LocalPinStatus, PinActivity, PinStatusOnPeer},
};
use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    c: Raw<'a>,
    m: Raw<'a>,
    p: Raw<'a>,
    o: List<'a>,
    g: List<'a>,
    t: Time,
    md: Map<'a>,
    pn: Raw<'a>,
    i: Raw<'a>,
    ia: List<'a>,
    st: Number,
    ts: Time,
    e: Raw<'a>,
    a: Number,
    y: Option<bool>,
    su: Raw<'a>,
    sz: Number,
    vt: Time,
    ac: Option<Activity<'a>>,
}

/// The fields of a fetch are there if `ld` is.
#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Activity<'a> {
    #[serde(borrow)]
    e: Raw<'a>,
    ft: Time,
    nt: Time,
    ld: Time,
    bl: Number,
    by: Option<Number>,
    to: Option<Number>,
    ra: Option<Number>,
    so: Vec<Raw<'a>>,
}

impl Activity<'_> {
    fn write(PinActivity { fetch, last_error, failed_at, next_attempt }: &PinActivity, to: &mut Encoder) {
        to.structure(|fields| {
            fields.text("e", last_error);
            fields.time("ft", failed_at.unwrap_or_default());
            fields.time("nt", next_attempt.unwrap_or_default());
            let Some(fetch) = fetch else { return };
            fields.time("ld", fetch.last_data);
            fields.uint("bl", fetch.blocks);
            for (key, number) in [("by", fetch.bytes), ("to", fetch.total), ("ra", fetch.rate)] {
                number.inspect(|number| fields.value(key).uint(*number));
            }
            let sources = fields.value("so");
            sources.array(fetch.sources.len());
            fetch.sources.iter().for_each(|source| sources.raw(source.as_bytes()));
        });
    }

    fn read(self) -> Box<PinActivity> {
        let fetch = if_set(self.ld).map(|last_data| FetchProgress {
            blocks: self.bl.unsigned(),
            bytes: self.by.map(Number::unsigned),
            total: self.to.map(Number::unsigned),
            rate: self.ra.map(Number::unsigned),
            sources: self.so.into_iter().map(Raw::text).collect(),
            last_data,
        });
        let failed_at = if_set(self.ft);
        let next_attempt = if_set(self.nt);
        Box::new(PinActivity { fetch, last_error: self.e.text(), failed_at, next_attempt })
    }
}

fn if_set(Time(at): Time) -> Option<UnixMillis> {
    (at.0 != 0).then_some(at)
}

impl Wire for LocalPinStatus {
    /// Writes the status along with the pin's name, allocations, origins, time and metadata. A caller that merges
    /// several peers' statuses takes these fields from the last reply, so every reply must include them.
    fn write(&self, to: &mut Encoder) {
        let Self { pin, created, on_peer } = self;
        to.structure(|fields| {
            fields.cid("c", Some(&pin.cid));
            fields.text("m", &pin.options.name);
            fields.peer("p", Some(&on_peer.peer));
            fields.peers("o", &pin.allocations);
            fields.addresses("g", &pin.options.origins);
            fields.time("t", *created);
            fields.texts("md", &pin.options.metadata);
            fields.text("pn", &on_peer.peername);
            fields.peer("i", on_peer.ipfs_peer_id.as_ref());
            fields.addresses("ia", &on_peer.ipfs_peer_addresses);
            fields.int("st", i64::from(on_peer.status.bit()));
            fields.time("ts", on_peer.timestamp);
            fields.text("e", &on_peer.error);
            fields.int("a", i64::from(on_peer.attempt_count));
            fields.flag("y", on_peer.priority_pin);
            // Go peers skip these fields, which they do not know.
            fields.text("su", &on_peer.surplus);
            fields.uint("sz", on_peer.size);
            fields.time("vt", on_peer.verified.unwrap_or_default());
            if let Some(activity) = &on_peer.activity {
                Activity::write(activity, fields.value("ac"));
            }
        });
    }

    /// Reads a status. The type of the pin is not sent, so every pin becomes a data pin.
    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { c, m, p, o, g, t: Time(created), md, pn, i, ia, st, ts, e, a, y, su, sz, vt, ac } =
            decode(value)?;
        let mut pin = Pin::new(c.cid()?);
        pin.allocations = o.peers()?;
        pin.timestamp = (created.0 != 0).then(|| created.seconds());
        pin.options.name = m.text();
        pin.options.origins = g.addresses();
        pin.options.metadata = md.texts();
        let on_peer = PinStatusOnPeer {
            peer: p.peer()?,
            peername: pn.text().into(),
            ipfs_peer_id: i.optional_peer()?,
            ipfs_peer_addresses: ia.addresses().into(),
            status: status_of(st.0),
            timestamp: ts.0,
            error: e.text(),
            attempt_count: u32::try_from(a.0.max(0)).unwrap_or(u32::MAX),
            priority_pin: y.unwrap_or_default(),
            surplus: su.text(),
            size: sz.unsigned(),
            verified: if_set(vt),
            activity: ac.map(Activity::read),
        };
        Ok(Self { pin, created, on_peer })
    }
}

fn status_of(number: i64) -> TrackerStatus {
    TrackerStatus::ALL
        .into_iter()
        .find(|status| i64::from(status.bit()) == number)
        .unwrap_or(TrackerStatus::Undefined)
}
