//! The locally cached copy of a remote configuration.

use crate::secret_text::SecretText;
use crate::source_url::SourceUrl;
use cluster_runtime::{PRIVATE, keep_copy, replace_file};
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use zeroize::Zeroizing;

/// Name of the cache file, which is stored next to the configuration file.
const FILE: &str = "source-copy.json";

/// The file that caches the last valid configuration fetched from `source`. It has mode 0600, since it can hold the
/// cluster secret.
pub(super) struct KeptCopy(PathBuf);

/// The on-disk format of a cached remote configuration.
#[derive(Serialize, Deserialize)]
struct RawCopy {
    /// The URL that `text` was fetched from. The cached copy is ignored if the configured URL has since changed.
    source: SecretText,
    /// When the configuration was fetched, in seconds since the Unix epoch.
    fetched_at: u64,
    text: SecretText,
}

impl KeptCopy {
    pub(super) fn in_folder(base: &Path) -> Self {
        Self(base.join(FILE))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the configuration cached for `url` and its age, or `None` if there is no such copy.
    pub(super) fn read(&self, url: &SourceUrl) -> Option<(Zeroizing<String>, Duration)> {
        let bytes = match fs::read(&self.0) {
            Ok(bytes) => Zeroizing::new(bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            Err(error) => {
                let path = self.0.display();
                tracing::warn!(
                    target: "config", %error,
                    "ignoring the cached copy of the downloaded configuration: cannot read {path}"
                );
                return None;
            }
        };
        // Do not log the parse error: it may quote a secret.
        let Ok(raw) = serde_json::from_slice::<RawCopy>(&bytes) else {
            tracing::warn!(
                target: "config",
                "ignoring the cached copy of the downloaded configuration: {} is damaged", self.0.display()
            );
            return None;
        };
        let fetched = UNIX_EPOCH.checked_add(Duration::from_secs(raw.fetched_at))?;
        let age = SystemTime::now().duration_since(fetched).unwrap_or_default();
        (raw.source.expose() == url.expose()).then(|| (Zeroizing::new(raw.text.expose().to_owned()), age))
    }

    /// Atomically replaces the cached copy with `text`, which was just fetched from `url`.
    pub(super) fn write(&self, url: &SourceUrl, text: &Zeroizing<String>) -> io::Result<()> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let raw = RawCopy {
            source: SecretText::new(url.expose()),
            fetched_at: now.as_secs(),
            text: SecretText::new(text),
        };
        let bytes = Zeroizing::new(serde_json::to_vec(&raw)?);
        // The URL may no longer serve the secret under which backups were made.
        let old = Zeroizing::new(fs::read(&self.0).unwrap_or_default());
        if serde_json::from_slice::<RawCopy>(&old).is_ok_and(|old| old.text != raw.text)
            && let Some(copy) = keep_copy(&self.0, &self.0)?
        {
            tracing::info!(target: "config", "the configuration has changed; the previous one is kept in {}", copy.display());
        }
        replace_file(&self.0, PRIVATE, &bytes)
    }
}
