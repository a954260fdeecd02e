//! Encodes metrics as sent by gossip (internals/wire-protocol.md#metric-messages).

use super::{
    decoder::{Number, Raw, decode},
    encoder::Encoder,
    limits::Limits,
    scanner::Scanner,
};
use cluster_core::{Metric, metric::UnixNanos};
use serde::{Deserialize, de::IgnoredAny};

/// Longest name of a metric, in bytes.
const MAX_NAME: usize = 256;

/// Prefix of metrics from Go peers before version 0.13.4.
const LEGACY_PREFIX: &[u8] = b"\x09/msgpack\n";

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a map")]
struct Fields<'a> {
    #[serde(borrow)]
    n: Raw<'a>,
    p: Raw<'a>,
    v: Raw<'a>,
    e: Number,
    d: Option<bool>,
    w: Number,
    o: Option<bool>,
    t: IgnoredAny,
}

/// Encodes a metric as a gossip message. The time of receipt is left out.
pub(crate) fn encode_metric(metric: &Metric) -> Vec<u8> {
    let mut to = Encoder::default();
    to.structure(|fields| {
        fields.text("n", &metric.name);
        fields.peer("p", Some(&metric.peer));
        fields.text("v", &metric.value);
        fields.int("e", metric.expires.0);
        fields.flag("d", metric.valid);
        fields.int("w", metric.weight);
        fields.flag("o", metric.partitionable);
    });
    to.into_bytes()
}

/// Decodes a gossip message of at most 64 KiB. Returns `None` if it is not a metric or names no peer. The time of
/// receipt is 0; the caller must set it.
pub(crate) fn decode_metric(payload: &[u8]) -> Option<Metric> {
    let payload = payload.strip_prefix(LEGACY_PREFIX).unwrap_or(payload);
    let length = Scanner::default().advance(payload, Limits::METRIC).ok()??;
    let Fields { n, p, v, e, d, w, o, t: IgnoredAny } = decode(payload.get(..length)?).ok()?;
    Some(Metric {
        name: Some(n.text()).filter(|name| name.len() <= MAX_NAME)?,
        peer: p.peer().ok()?,
        value: v.text(),
        expires: UnixNanos(e.0),
        valid: d.unwrap_or_default(),
        weight: w.0,
        partitionable: o.unwrap_or_default(),
        received_at: UnixNanos(0),
    })
}

#[cfg(test)]
mod tests;
