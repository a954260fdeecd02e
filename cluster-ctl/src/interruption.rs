//! Lets a download clean up before a signal ends the program.

use futures_util::future::select_all;
use signal_hook::low_level::emulate_default_handler;
use tokio::signal::unix::{SignalKind, signal};

/// Runs `work`. At a signal, it is dropped, and then the program ends as it would have.
pub(crate) async fn guard<T>(work: impl Future<Output = T>) -> T {
    let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup(), SignalKind::quit()];
    let listen = |kind: SignalKind| Some((kind.as_raw_value(), signal(kind).ok()?));
    let mut signals = Vec::from_iter(kinds.into_iter().filter(|kind| !is_ignored(*kind)).filter_map(listen));
    if signals.is_empty() {
        return work.await;
    }
    let next = signals
        .iter_mut()
        .map(|(number, signal)| Box::pin(async { signal.recv().await.map_or(0, |()| *number) }));
    let number = tokio::select! {
        done = Box::pin(work) => return done,
        (number, ..) = select_all(next) => number,
    };
    _ = emulate_default_handler(number);
    std::process::exit(128 + number)
}

/// Returns whether the program was started to outlive this signal, as by `nohup`. A handler would undo that.
fn is_ignored(kind: SignalKind) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| (mask >> (kind.as_raw_value() - 1)) & 1 == 1)
}
