//! Reads and writes a pin as an argument. It has the fields of Go's types `Pin` and `PinOptions` in one struct.

use super::Wire;
use crate::rpc::{
    decoder::{DecodeError, List, Map, Number, Raw, Time, decode},
    encoder::Encoder,
};
use cluster_core::{Pin, PinDepth, PinKind, PinMode, UnixMillis, UnixSeconds};
use serde::{Deserialize, de::IgnoredAny};

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    rn: Number,
    rx: Number,
    #[serde(borrow)]
    n: Raw<'a>,
    o: IgnoredAny,
    s: Number,
    ua: List<'a>,
    e: Time,
    m: Map<'a>,
    pu: Raw<'a>,
    g: List<'a>,
    c: Raw<'a>,
    t: Number,
    a: List<'a>,
    d: Number,
    r: Raw<'a>,
    i: Time,
}

impl Wire for Pin {
    fn write(&self, to: &mut Encoder) {
        let options = &self.options;
        let millis = |at: Option<UnixSeconds>| at.map_or(UnixMillis(0), UnixSeconds::millis);
        to.structure(|fields| {
            fields.int("rn", i64::from(options.replication.min));
            fields.int("rx", i64::from(options.replication.max));
            fields.text("n", &options.name);
            fields.int("o", i64::from(self.depth.mode() == PinMode::Direct));
            fields.uint("s", options.shard_size);
            fields.peers("ua", &options.user_allocations);
            fields.time("e", millis(options.expire_at));
            fields.texts("m", &options.metadata);
            fields.cid("pu", options.pin_update.as_ref());
            fields.addresses("g", &options.origins);
            fields.cid("c", Some(&self.cid));
            fields.uint("t", u64::from(self.kind.bit()));
            fields.peers("a", &self.allocations);
            fields.int("d", i64::from(self.depth.0));
            fields.cid("r", self.reference.as_ref());
            fields.time("i", millis(self.timestamp));
        });
    }

    /// Decodes a pin. The mode field is ignored, because the depth determines the mode. A missing type becomes
    /// [`PinKind::Bad`].
    fn read(value: &[u8]) -> Result<Self, DecodeError> {
        let Fields { rn, rx, n, o: IgnoredAny, s, ua, e, m, pu, g, c, t, a, d, r, i } = decode(value)?;
        let seconds = |Time(at)| (at.0 != 0).then(|| at.seconds());
        let mut pin = Self {
            kind: kind_of(t.unsigned()),
            allocations: a.peers()?,
            depth: PinDepth(d.clamped()),
            reference: r.optional_cid()?,
            timestamp: seconds(i),
            ..Self::new(c.cid()?)
        };
        let options = &mut pin.options;
        options.replication.min = rn.clamped();
        options.replication.max = rx.clamped();
        options.name = n.text();
        options.shard_size = s.unsigned();
        options.user_allocations = ua.peers()?;
        options.expire_at = seconds(e);
        options.metadata = m.texts();
        options.pin_update = pu.optional_cid()?;
        options.origins = g.addresses();
        Ok(pin)
    }
}

fn kind_of(bit: u64) -> PinKind {
    [PinKind::Data, PinKind::Meta, PinKind::ClusterDag, PinKind::Shard]
        .into_iter()
        .find(|kind| u64::from(kind.bit()) == bit)
        .unwrap_or(PinKind::Bad)
}
