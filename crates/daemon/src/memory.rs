//! Process-wide memory settings.

/// Disables transparent huge pages. They double the memory use of a process that needs only a few MiB, with no
/// measurable benefit.
pub fn keep_pages_small() {
    #[cfg(target_os = "linux")]
    if rustix::thread::disable_transparent_huge_pages(true).is_err() {
        // Ignore the error from older kernels; the only consequence is higher memory use.
    }
}
