//! Puts logs where `cargo xtask test` keeps them after a failure. They are written as they come, since a test may be
//! killed at its time limit.

use anyhow::Result;
use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    sync::atomic::{AtomicUsize, Ordering},
};

/// Returns the path for the log of `name`, if logs are kept.
pub(crate) fn kept_log(name: &str) -> Result<Option<PathBuf>> {
    let (Some(logs), Some(test)) = (env::var_os("CLUSTER_TEST_LOGS"), env::var_os("NEXTEST_TEST_NAME"))
    else {
        return Ok(None);
    };
    let folder = std::path::absolute(logs)?.join(test);
    fs::create_dir_all(&folder)?;
    Ok(Some(folder.join(format!("{name}.log"))))
}

/// Creates the log file `path` for one start of `program`. If logs are kept, `path` is a link to one of them.
///
/// # Errors
/// If it cannot be created.
pub fn create_log(path: &Path, program: &str) -> Result<File> {
    static STARTS: AtomicUsize = AtomicUsize::new(0);
    if let Some(kept) = kept_log(&format!("{program}-{}", STARTS.fetch_add(1, Ordering::Relaxed)))? {
        // An earlier start may have left its link.
        _ = fs::remove_file(path);
        std::os::unix::fs::symlink(kept, path)?;
    }
    Ok(File::create(path)?)
}
