//! Remote configurations: the local file has only the key `source`, a URL from which the settings are fetched at every
//! start (reference/configuration.md#the-file).

mod copy;
mod fetch;

pub use fetch::{FetchError, PublicFile, ReadPublicFile};

use crate::{
    Config,
    format::ConfigFormat,
    mistake::{Mistake, Origin, wrong},
    source_url::{SourceUrl, Sourced},
    syntax::Entry,
};
use cluster_core::go_duration;
use copy::KeptCopy;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use zeroize::Zeroizing;

/// The configuration key that holds the URL of a remote configuration.
const KEY: &str = "source";

/// An error while loading a remote configuration from its `source` URL. The messages contain no secrets.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The URL cannot be fetched, and there is no cached copy to fall back on.
    #[error(
        "could not fetch configuration from source: {url}: {why}; there is no cached copy at {} to fall back on. \
         Make the URL reachable, or run init with another URL",
        copy.display()
    )]
    Fetch {
        /// The URL.
        url: Box<SourceUrl>,
        /// Why the fetch failed.
        why: FetchError,
        /// Where the cached copy was looked for.
        copy: PathBuf,
    },
    /// A configuration that must contain the actual settings has only a `source` URL.
    #[error(
        "cannot use the configuration from {place}: it points to yet another URL (key \"source\") instead of \
         containing the settings"
    )]
    Nested {
        /// The URL or path that the configuration was read from.
        place: String,
    },
}

/// Whether to prefer the URL of a remote configuration or its locally cached copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lookup {
    /// Fetch the URL, and fall back to the cached copy if that fails.
    UrlFirst,
    /// Use the cached copy, and fetch the URL only if there is no copy.
    CopyFirst,
}

/// Returns the file's `source` URL, if it has one, along with a `Mistake` for every other top-level key, since those
/// have no effect.
pub(crate) fn find(entries: &[Entry]) -> Option<Result<(SourceUrl, Vec<Mistake>), Mistake>> {
    let entry = entries.iter().find(|entry| entry.path == KEY && entry.value != "")?;
    let url = match entry.value.as_str() {
        Some(text) => SourceUrl::parse_or_in_ipfs(text).map_err(|error| error.to_string()),
        None => Err("not a text".to_owned()),
    };
    let url = url.map_err(|reason| {
        let expected = "a URL such as \"https://example.org/service.json\"";
        Mistake::new(KEY, wrong(format!("no valid URL ({reason})"), expected), Origin::Line(entry.line))
    });
    let problem =
        "has no effect beside source, whose URL serves all settings: remove either this key or source";
    let others = entries.iter().filter(|entry| entry.depth == 1 && entry.path != KEY);
    let others = others.map(|entry| Mistake::new(&entry.path, problem, Origin::Line(entry.line)));
    Some(url.map(|url| (url, others.collect())))
}

/// Fetches the configuration from `url`, or reads the copy cached in `base`. `own` has the settings that a follower has
/// without it.
pub(crate) fn read(
    url: SourceUrl,
    base: &Path,
    own: Option<(&Config, ReadPublicFile)>,
    lookup: Lookup,
) -> Result<(Zeroizing<String>, Sourced), SourceError> {
    let copy = KeptCopy::in_folder(base);
    if lookup == Lookup::CopyFirst
        && let Some((text, _)) = copy.read(&url)
    {
        return Ok((text, Sourced { url, unavailable: None }));
    }
    let why = match fetch::get(&url, own, base) {
        Ok(text) => return Ok((text, Sourced { url, unavailable: None })),
        Err(why) => why,
    };
    let Some((text, age)) = copy.read(&url) else {
        return Err(SourceError::Fetch { url: Box::new(url), why, copy: copy.path().to_owned() });
    };
    let age = go_duration::print_short(Duration::from_secs(age.as_secs()));
    tracing::warn!(
        target: "config", source = %url, %age, reason = %why,
        "cannot fetch the configuration: using the cached copy {}, saved {age} ago", copy.path().display()
    );
    Ok((text, Sourced { url, unavailable: Some(why.to_string()) }))
}

/// Caches a fetched configuration; call this after validating it. A failure to write the copy does not prevent the peer
/// from starting.
pub(crate) fn keep(text: &Zeroizing<String>, sourced: &Sourced, base: &Path) {
    if sourced.unavailable.is_some() {
        return;
    }
    let copy = KeptCopy::in_folder(base);
    if let Err(error) = copy.write(&sourced.url, text) {
        tracing::warn!(
            target: "config", %error,
            "cannot cache the downloaded configuration in {}; the next start may fail if the configuration URL is \
             unreachable",
            copy.path().display()
        );
    }
}

/// Returns the content of a configuration file whose only key is `source`.
pub fn to_text(url: &SourceUrl, format: ConfigFormat) -> Zeroizing<String> {
    match format {
        ConfigFormat::Toml => Zeroizing::new(format!(
            "# This peer's settings are fetched from this URL at every start; environment variables override them.\n\
             {KEY} = {}\n",
            toml::Value::String(url.expose().to_owned())
        )),
        ConfigFormat::Json => {
            Zeroizing::new(format!("{{\n  \"{KEY}\": {}\n}}", serde_json::Value::from(url.expose())))
        }
    }
}
