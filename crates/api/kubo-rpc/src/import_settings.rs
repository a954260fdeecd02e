//! The IPFS daemon's settings `Import.…`, which are the defaults of `add` (reference/ipfs-proxy.md#options).

use crate::{error::ProxyError, upstream::Upstream};
use axum::body::to_bytes;
use cluster_core::ports::add_api::ShardingChoices;
use http::{HeaderMap, header::AUTHORIZATION, uri::PathAndQuery};
use parking_lot::Mutex;
use serde_json::Value;
use std::time::Duration;

/// How long an add waits for the settings.
const LIMIT: Duration = Duration::from_secs(10);

/// Longest response that is accepted from the daemon, in bytes.
const ANSWER_LIMIT: usize = 64 << 10;

/// Each setting that is the default of an option, and that option.
const OPTIONS: [(&str, &str); 7] = [
    ("CidVersion", "cid-version"),
    ("HashFunction", "hash"),
    ("UnixFSRawLeaves", "raw-leaves"),
    ("UnixFSChunker", "chunker"),
    ("UnixFSFileMaxLinks", "max-file-links"),
    ("UnixFSDirectoryMaxLinks", "max-directory-links"),
    ("UnixFSHAMTDirectoryMaxFanout", "max-hamt-fanout"),
];

#[derive(Debug, Clone, Default)]
pub(crate) struct ImportSettings(pub(crate) Value);

/// The settings that the daemon told last. Adding goes on with them while the daemon is away.
#[derive(Debug, Default)]
pub(crate) struct KnownSettings(Mutex<ImportSettings>);

impl KnownSettings {
    /// Asks the daemon each time, because it applies a change of these settings at once.
    pub(crate) async fn read(&self, daemon: &Upstream, client: &HeaderMap) -> ImportSettings {
        let client = client.get(AUTHORIZATION).map(|value| (AUTHORIZATION, value.clone()));
        let ask = async {
            let path = PathAndQuery::from_static("/api/v0/config?arg=Import");
            let reply = daemon.call(path, client.into_iter().collect()).await.ok()?;
            let body = to_bytes(reply.into_body(), ANSWER_LIMIT).await.ok()?;
            serde_json::from_slice::<Value>(&body).ok()?.get_mut("Value").map(Value::take)
        };
        let told = tokio::time::timeout(LIMIT, ask).await;
        let mut known = self.0.lock();
        if let Ok(Some(settings)) = told {
            *known = ImportSettings(settings);
        }
        known.clone()
    }
}

impl ImportSettings {
    pub(crate) fn from_texts(texts: impl IntoIterator<Item = (String, String)>) -> Self {
        let unset = OPTIONS.map(|(setting, _)| (setting.to_owned(), Value::Null));
        let typed = texts
            .into_iter()
            .map(|(key, text)| (key, serde_json::from_str(&text).unwrap_or(Value::String(text))));
        Self(unset.into_iter().chain(typed).collect())
    }

    /// Returns the options of `add` for which the daemon has a default, with that default.
    pub(crate) fn defaults(&self) -> impl Iterator<Item = (&'static str, String)> {
        let trickle =
            self.get("UnixFSDAGLayout").map(|layout| ("trickle", (layout == "trickle").to_string()));
        OPTIONS.into_iter().filter_map(|(setting, option)| Some((option, self.get(setting)?))).chain(trickle)
    }

    pub(crate) fn sharding(&self) -> Result<ShardingChoices, ProxyError> {
        let threshold = self.get("UnixFSHAMTDirectorySizeThreshold");
        Ok(ShardingChoices {
            threshold: threshold.map(|text| bytes(&text).ok_or(ProxyError::Threshold(text))).transpose()?,
            estimation: self.get("UnixFSHAMTDirectorySizeEstimation"),
        })
    }

    pub(crate) fn get(&self, setting: &str) -> Option<String> {
        match &self.0[setting] {
            Value::Null => None,
            Value::String(text) => Some(text.clone()).filter(|text| !text.is_empty() && text != "default"),
            other => Some(other.to_string()),
        }
    }
}

/// Reads a size as Kubo does: `1000`, `256KiB`, `1.5 MB`, `2k`.
fn bytes(text: &str) -> Option<usize> {
    let text = text.replace([',', ' '], "").to_ascii_lowercase();
    let text = text.strip_suffix('b').unwrap_or(&text);
    let (text, step) = text.strip_suffix('i').map_or((text, 1000_f64), |text| (text, 1024.0));
    let mut units = "kmgtpe".chars().zip(1..);
    let (number, power) =
        units.find_map(|(unit, power)| Some((text.strip_suffix(unit)?, power))).unwrap_or((text, 0));
    Some((number.parse::<f64>().ok()? * step.powi(power)) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_by_kubo() {
        let sizes = ["0", "1,000B", "256KiB", "1.5 MB", "2k", "1Mi", "many"].map(bytes);
        assert_eq!(
            sizes,
            [Some(0), Some(1000), Some(262_144), Some(1_500_000), Some(2000), Some(1 << 20), None]
        );
    }
}
