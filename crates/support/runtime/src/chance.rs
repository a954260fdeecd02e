//! Random choices that a simulation can repeat.

/// Draws a random number. In a simulation the seed decides it, so it is not for secrets.
pub fn random() -> u64 {
    #[cfg(feature = "simulation")]
    if let Some(bytes) = crate::simulation::chance_bytes() {
        return u64::from_be_bytes(bytes);
    }
    rand::random()
}

/// Returns whether a simulation runs on this thread.
#[inline]
pub fn is_simulated() -> bool {
    #[cfg(feature = "simulation")]
    return crate::simulation::is_running();
    #[cfg(not(feature = "simulation"))]
    false
}

/// Like `tokio::select!`, whose random order of branches no seed decides. In a simulation, it tries them from the top.
#[macro_export]
macro_rules! select {
    ($($branches:tt)*) => {
        match $crate::is_simulated() {
            true => tokio::select! { biased; $($branches)* },
            false => tokio::select! { $($branches)* },
        }
    };
}
