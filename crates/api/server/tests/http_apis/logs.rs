//! Captures the log of each test. A test's server runs on the test's own thread.

use std::{cell::RefCell, io, sync::Once};
use tracing::Subscriber;

thread_local! {
    static LOG: RefCell<Vec<u8>> = RefCell::default();
}

struct ThreadLog;

impl io::Write for ThreadLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.with_borrow_mut(|log| log.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn subscriber(filter: &str) -> impl Subscriber + use<> {
    tracing_subscriber::fmt().with_env_filter(filter).with_writer(|| ThreadLog).with_ansi(false).finish()
}

/// Must precede every server, because `tracing` caches for the whole process which callsites are enabled.
pub(crate) fn capture() {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| tracing::subscriber::set_global_default(subscriber("info")).unwrap());
}

/// Returns and clears what this thread has logged.
pub(crate) fn take() -> String {
    String::from_utf8(LOG.take()).unwrap()
}
