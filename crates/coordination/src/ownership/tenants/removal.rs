//! The verdict of `tenant rm` without `--force`: whether any peer has data of the tenant
//! (reference/copies.md#what-one-peer-alone-can-hold).

use crate::{
    SyncStatus,
    membership::inventory::{LocalState, LocalStates},
};
use cluster_core::{claims::Owner, inventory::StateKind, naming, ports::cluster_api::ApiError};

/// Fails unless it is known that removing `owner` deletes nothing.
pub(super) async fn require_empty(sync_status: &SyncStatus, owner: &Owner) -> Result<(), ApiError> {
    let SyncStatus { roster, pinset, tables, .. } = sync_status;
    let (states, id) = (LocalStates::of_writers(sync_status).await, owner.as_str());
    let is_synced = tables.sync_rows().await.is_ok();
    let on_a_peer = |what: &str, has: &dyn Fn(&LocalState) -> bool| {
        let (peer, _) = states.answered.iter().find(|(_, state)| has(state))?;
        Some(format!("{what} on {}", roster.name_of(peer)))
    };
    let mut obstacles = Vec::new();
    for kind in StateKind::ALL {
        obstacles.extend(match kind {
            StateKind::Pins => match pinset.usage(owner.clone(), 0).await?.pins {
                0 => None,
                pins => Some(format!("it has {pins} {}", if pins == 1 { "pin" } else { "pins" })),
            },
            // They are kept for the sake of a pin, which counts above.
            StateKind::SurplusCopies => None,
            StateKind::UnsentChanges => match states.silent.first() {
                Some(peer) => Some(format!(
                    "it is not known whether it has pins or files on {}, which does not answer",
                    roster.name_of(peer)
                )),
                None => (!is_synced).then(|| "another peer may know of pins of it".to_owned()),
            },
            StateKind::UnpinnedUploads => {
                on_a_peer("it has a running upload", &|state| state.uploading.iter().any(|other| other == id))
            }
            StateKind::MfsRoots => on_a_peer("it has files (MFS)", &|state| {
                state.fresh_roots.iter().any(|root| root.owner == id)
            })
            .or_else(|| on_a_peer("it may have new files", &|state| state.has_unlisted_content)),
            StateKind::GuardedTables => {
                let owner = owner.clone();
                let names = pinset.view(move |view| naming::read::labels(view, &owner));
                (!names.await?.is_empty())
                    .then(|| "it has names, whose keys would be deleted for good".to_owned())
            }
            // The proxy lets no tenant reach them.
            StateKind::KuboMfs | StateKind::KuboKeys => None,
        });
    }
    if obstacles.is_empty() {
        return Ok(());
    }
    let cause = format!("{}. `tenant rm --force` unpins all that it has", obstacles.join("; "));
    Err(ApiError::Impossible { what: "remove the tenant", cause })
}
