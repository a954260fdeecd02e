//! Tells the inventory what the file systems on this peer hold.

use super::LocalFiles;
use crate::inventory::FreshRoot;
use cluster_core::{claims::Owner, ports::cluster_api::ApiError};
use cluster_files::is_empty_root;

impl LocalFiles {
    /// Lists the owners with a running change.
    pub(crate) async fn changing(&self) -> Result<Vec<Owner>, ApiError> {
        let systems = self.by_owner().await?.lock();
        let changing = systems.iter().filter(|(_, system)| system.state.lock().is_changing());
        Ok(changing.map(|(owner, _)| owner.clone()).collect())
    }

    /// Lists the roots that are not empty, each with whether it has got its copies.
    pub(crate) async fn roots(&self) -> Result<Vec<(FreshRoot, bool)>, ApiError> {
        let systems = self.by_owner().await?.lock();
        let mut roots = Vec::from_iter(systems.iter().filter_map(|(owner, system)| {
            let state = system.state.lock();
            let cid = state.root.as_ref().filter(|root| !is_empty_root(&root.cid))?.cid.to_string();
            let root =
                FreshRoot { owner: owner.as_str().to_owned(), cid, problem: state.progress.problem.clone() };
            Some((root, state.is_settled()))
        }));
        roots.sort_by(|(one, _), (other, _)| one.owner.cmp(&other.owner));
        Ok(roots)
    }
}
