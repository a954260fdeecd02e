//! JSON log output: one object per line, with the same keys as Go IPFS Cluster's logger.

use crate::named_peers::name_in;
use cluster_api_types::Timestamp;
use cluster_core::UnixMillis;
use serde::{Serialize, Serializer, ser::SerializeMap};
use std::fmt;
use tracing::{
    Event, Level, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{
    fmt::{FmtContext, FormatEvent, FormatFields, format::Writer},
    registry::LookupSpan,
};

/// Formats each log event as a line of JSON: `level`, `ts`, `logger` and `msg`, followed by the event's other fields.
pub(super) struct JsonLines;

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let line = Line { time: cluster_runtime::now(), event };
        writeln!(writer, "{}", serde_json::to_string(&line).map_err(|_| fmt::Error)?)
    }
}

struct Line<'a> {
    time: UnixMillis,
    event: &'a Event<'a>,
}

impl Serialize for Line<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        let metadata = self.event.metadata();
        map.serialize_entry("level", level(*metadata.level()))?;
        map.serialize_entry("ts", &time(self.time))?;
        map.serialize_entry("logger", metadata.target())?;
        let mut fields = Fields { map, failed: None };
        self.event.record(&mut fields);
        match fields.failed {
            None => fields.map.end(),
            Some(error) => Err(error),
        }
    }
}

/// Returns Go IPFS Cluster's name for a log level. Go has no `trace` level, so that maps to `debug`.
fn level(level: Level) -> &'static str {
    match level {
        Level::ERROR => "error",
        Level::WARN => "warn",
        Level::INFO => "info",
        Level::DEBUG | Level::TRACE => "debug",
    }
}

/// Formats a timestamp with exactly three fractional digits, the pattern that log collectors expect.
fn time(time: UnixMillis) -> String {
    let second = Timestamp::from(time).date_and_time().replace(' ', "T");
    format!("{second}.{:03}Z", time.0 % 1000)
}

struct Fields<M: SerializeMap> {
    map: M,
    failed: Option<M::Error>,
}

impl<M: SerializeMap> Fields<M> {
    fn write(&mut self, field: &Field, value: &impl Serialize) {
        let name = if field.name() == "message" { "msg" } else { field.name() };
        if self.failed.is_none() {
            self.failed = self.map.serialize_entry(name, value).err();
        }
    }
}

impl<M: SerializeMap> Visit for Fields<M> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.write(field, &format!("{value:?}"));
        if let Some(name) = name_in(field, value).filter(|_| self.failed.is_none()) {
            self.failed = self.map.serialize_entry(&format!("{field}_name"), &name).err();
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.write(field, &value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.write(field, &value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.write(field, &value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.write(field, &value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.write(field, &value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;
    use serde_json::{Value, json};
    use std::{
        io::{self, Write},
        sync::Arc,
    };

    #[derive(Clone, Default)]
    struct Sink(Arc<Mutex<Vec<u8>>>);

    impl Write for Sink {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn both_formats_give_a_name_beside_the_id_of_a_known_peer() {
        let sink = Sink::default();
        let known = cluster_core::PeerId::random();
        let other = cluster_core::PeerId::random();
        cluster_runtime::note_peer_name(&known, "al\npha");
        let writer = sink.clone();
        let log = || {
            tracing_subscriber::fmt().with_ansi(false).with_writer({
                let writer = writer.clone();
                move || writer.clone()
            })
        };
        let event = || tracing::info!(peer = %known, relay = %other, "gone");
        tracing::subscriber::with_default(log().event_format(JsonLines).finish(), event);
        tracing::subscriber::with_default(log().fmt_fields(crate::named_peers::NamedPeers).finish(), event);
        let text = String::from_utf8(sink.0.lock().clone()).unwrap();
        assert!(
            text.contains(&format!(r#""peer":"{known}","peer_name":"al\npha","relay":"{other}"}}"#)),
            "{text}"
        );
        assert!(
            text.ends_with(&format!("gone peer={known} peer_name=\"al\\npha\" relay={other}\n")),
            "{text}"
        );
    }

    #[test]
    fn each_line_is_an_object_with_the_keys_of_gos_logger() {
        let sink = Sink::default();
        let writer = sink.clone();
        let log = tracing_subscriber::fmt()
            .event_format(JsonLines)
            .with_max_level(Level::TRACE)
            .with_writer(move || writer.clone())
            .finish();
        tracing::subscriber::with_default(log, || {
            tracing::info!(target: "crdt", pins = 3, peer = %"me", share = 0.5, "two\nlines of {}", "\"text\"");
            tracing::warn!(target: "service", done = true, "x");
            tracing::trace!(target: "service", "y");
        });
        let text = String::from_utf8(sink.0.lock().clone()).unwrap();
        let mut lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let first = text.lines().next().unwrap();
        assert!(first.starts_with("{\"level\":\"info\",\"ts\":\"2"), "{first}");
        for line in &mut lines {
            let time = line.as_object_mut().unwrap().remove("ts").unwrap();
            let time = time.as_str().unwrap();
            assert!(time.len() == 24 && time.parse::<Timestamp>().is_ok(), "{time}");
        }
        assert_eq!(
            lines,
            [
                json!({"level": "info", "logger": "crdt", "msg": "two\nlines of \"text\"", "pins": 3, "peer": "me", "share": 0.5}),
                json!({"level": "warn", "logger": "service", "msg": "x", "done": true}),
                json!({"level": "debug", "logger": "service", "msg": "y"}),
            ]
        );
        assert_eq!(time(UnixMillis(1_700_000_000_007)), "2023-11-14T22:13:20.007Z");
    }
}
