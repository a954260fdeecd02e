//! When this peer last took each token. Each peer keeps that for itself, so that using a token changes no table.

use cluster_core::{
    access::Grant,
    tables::{Rows, Tokens},
};
use cluster_runtime::{PRIVATE, blocking, make_private_folder, now, replace_file, spawn};
use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// A crash loses the uses of so long.
const SAVE_AFTER: Duration = Duration::from_secs(10);

/// Revoked tokens are forgotten only when the list reaches a multiple of this, because that reads all tokens.
const PRUNE_EVERY: usize = 64;

/// Milliseconds since 1970, by [`key`].
pub(super) type Times = BTreeMap<String, u64>;

pub(super) fn key(grant: &Grant) -> String {
    HEXLOWER.encode(&grant.hash[..8])
}

pub(crate) struct TokenUses {
    folder: PathBuf,
    /// The times, and whether the file lacks some.
    state: Mutex<(Times, bool)>,
}

/// Writes the file when it is dropped, so also when the runtime stops first.
struct Save(Arc<TokenUses>);

impl Drop for Save {
    fn drop(&mut self) {
        let TokenUses { folder, state } = &*self.0;
        state.lock().1 = false;
        let text = serde_json::to_vec(&self.0.all()).unwrap_or_default();
        let saved = make_private_folder(folder).and_then(|()| replace_file(&file_in(folder), PRIVATE, &text));
        if let Err(error) = saved {
            tracing::debug!(target: "cluster", %error, "cannot save when the tokens were last used");
        }
    }
}

fn file_in(folder: &Path) -> PathBuf {
    folder.join("token-uses.json")
}

impl TokenUses {
    pub(crate) fn open(folder: &Path) -> Arc<Self> {
        let saved = fs::read(file_in(folder)).ok().and_then(|text| serde_json::from_slice(&text).ok());
        Arc::new(Self { folder: folder.to_owned(), state: Mutex::new((saved.unwrap_or_default(), false)) })
    }

    /// `known` has all tokens that exist.
    pub(super) fn note(self: &Arc<Self>, grant: &Grant, known: &Rows) {
        let was_saved = {
            let (times, is_unsaved) = &mut *self.state.lock();
            if times.insert(key(grant), now().0).is_none() && times.len().is_multiple_of(PRUNE_EVERY) {
                let existing = BTreeSet::from_iter(known.list::<Tokens>().map(|(_, grant)| key(&grant)));
                times.retain(|key, _| existing.contains(key));
            }
            !std::mem::replace(is_unsaved, true)
        };
        if was_saved {
            let save = Save(self.clone());
            spawn(async move {
                tokio::time::sleep(SAVE_AFTER).await;
                blocking(move || drop(save)).await
            });
        }
    }

    pub(super) fn all(&self) -> Times {
        self.state.lock().0.clone()
    }
}
