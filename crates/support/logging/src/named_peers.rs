//! Gives a peer's name beside its ID: `peer=12D3KooW… peer_name="alpha"`.

use std::fmt;
use tracing::field::{Field, Visit};
use tracing_subscriber::{
    field::{RecordFields, VisitOutput},
    fmt::{
        FormatFields,
        format::{DefaultVisitor, Writer},
    },
};

/// Returns the name of the peer whose ID is the value of a field.
pub(super) fn name_in(field: &Field, value: &dyn fmt::Debug) -> Option<String> {
    // These are long or frequent, and not worth formatting twice.
    if matches!(field.name(), "message" | "error" | "cid") {
        return None;
    }
    cluster_runtime::peer_name(&format!("{value:?}"))
}

/// Formats the fields of a line of text.
pub(super) struct NamedPeers;

impl<'writer> FormatFields<'writer> for NamedPeers {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut visitor = Naming(DefaultVisitor::new(writer, true));
        fields.record(&mut visitor);
        visitor.0.finish()
    }
}

struct Naming<'writer>(DefaultVisitor<'writer>);

impl Visit for Naming<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        match name_in(field, value) {
            Some(name) => self.0.record_debug(field, &format_args!("{value:?} {field}_name={name:?}")),
            None => self.0.record_debug(field, value),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.record_str(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        self.0.record_error(field, value);
    }
}
