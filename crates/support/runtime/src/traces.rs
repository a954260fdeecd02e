//! Whether this process collects traces (reference/observability.md#traces). Asking first is worth it, because
//! OpenTelemetry takes locks and allocates even for a span that nobody collects.

use std::sync::atomic::{AtomicBool, Ordering};

static COLLECTED: AtomicBool = AtomicBool::new(false);

/// Records that traces are collected from now on.
pub fn begin_traces() {
    COLLECTED.store(true, Ordering::Relaxed);
}

/// Returns whether traces are collected.
pub fn collects_traces() -> bool {
    COLLECTED.load(Ordering::Relaxed)
}
