//! Says what each command that copies or replaces state leaves behind (ADR 0029). The notices go to standard error, and not to
//! the log, where a level could hide them.

use crate::{BesideGo, OpenedState, StateError, running_peer};
use cluster_config::{Config, Environment, Prepared};
use cluster_consensus::{crdt::UNDELIVERED_KEY, raft::unapplied_changes};
use cluster_core::ports::content::ContentBlocks;
use cluster_core::{
    backup::Contents,
    inventory::StateKind,
    pinset::{
        TrackedState,
        counters::{Counter, Counters},
        store_origin::{self, StoreOrigin},
    },
    ports::datastore::{Datastore, Tree},
};
use cluster_kubo::Kubo;
use cluster_unixfs::LongCid;
use indicatif::HumanBytes;

/// What a store has.
#[derive(Default)]
pub(crate) struct Stored {
    pub(crate) contents: Contents,
    replaced_copies: u64,
    has_lost_state: bool,
    has_unsent_changes: bool,
    /// The changes in Raft's log that are not in the pins and tables yet.
    pub(crate) unapplied: u64,
}

impl Stored {
    pub(crate) fn read(store: &dyn Datastore) -> Result<Self, StateError> {
        let unapplied = unapplied_changes(store)?;
        let view = store.long_snapshot()?;
        let counters = Counters::load(&*view)?;
        Ok(Self {
            contents: Contents::count(&*view)?,
            replaced_copies: counters.get(Counter::State(TrackedState::Replaced)),
            has_lost_state: store_origin::read(&*view)?.0 == StoreOrigin::Lost,
            has_unsent_changes: counters.get(Counter::Pending) > 0
                || view.get(Tree::Meta, UNDELIVERED_KEY)?.is_some(),
            unapplied,
        })
    }

    /// The peer finds its other surplus copies again by their pins.
    fn untracked_copies(&self) -> Option<String> {
        let count = self.replaced_copies;
        (count > 0)
            .then(|| format!("the record of {count} surplus copies of replaced pins. They stay pinned here"))
    }

    fn lost_pins(&self) -> Option<String> {
        self.has_lost_state.then(|| "the state that this peer has lost: keep your earlier backups".into())
    }

    fn unapplied_changes(&self) -> Option<String> {
        let count = self.unapplied;
        (count > 0).then(|| {
            format!("{count} changes that are still pending in the Raft log, until the cluster has a leader")
        })
    }
}

fn say(beginning: &str, left: impl FnMut(StateKind) -> Option<String>) {
    StateKind::ALL.into_iter().filter_map(left).for_each(|what| eprintln!("warning: {beginning} {what}"));
}

pub(crate) fn after_export(stored: &Stored, has_guarded: bool) {
    say("the export leaves out", |kind| match kind {
        StateKind::Pins => stored.lost_pins(),
        StateKind::UnsentChanges => stored.unapplied_changes(),
        StateKind::GuardedTables => {
            let list = stored.contents.guarded().filter(|_| !has_guarded)?;
            Some(format!("the tables ({list}). `cluster-ctl backup` and `state backup` save them"))
        }
        // Counted among the claims.
        StateKind::MfsRoots => None,
        // Nobody expects content in a list of pins.
        StateKind::SurplusCopies | StateKind::UnpinnedUploads | StateKind::KuboMfs | StateKind::KuboKeys => {
            None
        }
    });
}

pub(crate) fn after_online_export(config: &Config, environment: &Environment) {
    let Some(preview) = running_peer::preview(config, environment) else {
        return eprintln!(
            "warning: the export leaves out tenants, tokens, claims and names, if the peer has any"
        );
    };
    after_export(&Stored { contents: preview.contents(), ..Stored::default() }, false);
    preview.lacks.iter().for_each(|what| eprintln!("warning: the export leaves out {what}"));
}

pub(crate) fn after_store_backup(stored: &Stored, config: &Config) {
    let has_node = config.embedded.is_some();
    say("the backup leaves out", |kind| match kind {
        StateKind::Pins => stored.lost_pins(),
        StateKind::SurplusCopies | StateKind::GuardedTables => None,
        // A stopped peer has none.
        StateKind::UnpinnedUploads => None,
        // A restore drops Raft's log.
        StateKind::UnsentChanges => stored.unapplied_changes(),
        StateKind::MfsRoots => {
            has_node.then(|| "the node's folder: content, and MFS changes that have no claim yet".into())
        }
        StateKind::KuboMfs => (!has_node).then(|| "Kubo's content and its own MFS".into()),
        StateKind::KuboKeys => (!has_node).then(|| "Kubo's own keys".into()),
    });
}

pub(crate) fn after_conversion(stored: &Stored) {
    say("the converted state lacks", |kind| match kind {
        // What was not sent is in the pins and tables. Beside unapplied changes, the command refuses.
        StateKind::Pins | StateKind::GuardedTables | StateKind::UnsentChanges => None,
        StateKind::SurplusCopies => stored.untracked_copies(),
        // Not in the store, so they stay.
        StateKind::UnpinnedUploads | StateKind::MfsRoots | StateKind::KuboMfs | StateKind::KuboKeys => None,
    });
}

/// For a peer that goes on with an empty store.
pub(crate) fn after_cleanup(stored: &Stored) {
    let pins = stored.contents.pins;
    let back = "Another peer or a backup must bring them back";
    say("this peer no longer has", |kind| match kind {
        StateKind::Pins => (pins > 0).then(|| format!("its {pins} pins. {back}")),
        StateKind::GuardedTables => Some(format!("its tables ({}). {back}", stored.contents.guarded()?)),
        StateKind::UnsentChanges => {
            stored.has_unsent_changes.then(|| "changes that no other peer is known to have".into())
        }
        StateKind::SurplusCopies => stored.untracked_copies(),
        // Not in the store, so they stay.
        StateKind::UnpinnedUploads | StateKind::MfsRoots | StateKind::KuboMfs | StateKind::KuboKeys => None,
    });
}

/// Says what `ipfs backup` has left out. It copies all blocks, but nothing that says why they are kept.
/// `stopped` is given unless the peer runs.
pub fn after_content_backup(config: &Config, environment: &Environment, stopped: Option<&Prepared>) {
    let remedy = "Back up their holders too; `cluster-ctl status --local --filter remote,queued,pinning,error` lists them";
    match stopped.map_or_else(|| running_peer::count_absent_pins(config, environment), count_absent_pins) {
        Some(0) => {}
        Some(count) => eprintln!(
            "warning: the copy leaves out the content of pins that are only on other peers: {count}. {remedy}"
        ),
        None => eprintln!(
            "warning: the copy leaves out the content of any pins that are only on other peers. {remedy}"
        ),
    }
    let preview = running_peer::preview(config, environment);
    say("the copy has only blocks. It leaves out", |kind| match kind {
        StateKind::Pins => Some("the pins: `cluster-ctl backup` saves them".into()),
        StateKind::GuardedTables => {
            let unknown = Some("tenants, tokens, claims, names with their keys".into());
            let list = preview.as_ref().map_or(unknown, |preview| preview.contents().guarded())?;
            Some(format!("the tables ({list}): `cluster-ctl backup` saves them"))
        }
        StateKind::MfsRoots => match &preview {
            Some(preview) => (!preview.lacks.is_empty()).then(|| preview.lacks.join("; ")),
            None => Some("the root of any file system (MFS) whose last change has no claim yet".into()),
        },
        // They belong to the pins and tables.
        StateKind::UnsentChanges => None,
        // Their blocks are copied, and the restored node finds surplus copies again.
        StateKind::SurplusCopies | StateKind::UnpinnedUploads => None,
        // With Kubo, the command refuses.
        StateKind::KuboMfs | StateKind::KuboKeys => None,
    });
}

fn count_absent_pins(prepared: &Prepared) -> Option<u64> {
    prepared.base.join(&prepared.config.datastore.folder).exists().then_some(())?;
    let store = OpenedState::open(prepared, BesideGo::Ignore).ok()?.store;
    let counters = Counters::load(&*store.snapshot().ok()?).ok()?;
    store.close().ok()?;
    let absent =
        TrackedState::ALL.into_iter().filter(|state| state.wants_pin() || *state == TrackedState::Remote);
    Some(absent.map(|state| counters.get(Counter::State(state))).sum())
}

/// Describes blocks that only Kubo has, given their binary CIDs. Their size is estimated from a sample.
pub(crate) async fn unpinned_blocks(kubo: &Kubo, cids: &[Vec<u8>]) -> Option<String> {
    let step = cids.len() / 512 + 1;
    let mut bytes = 0;
    for cid in cids.iter().step_by(step).filter_map(|cid| LongCid::try_from(&cid[..]).ok()) {
        bytes += step * kubo.get_block(cid).await.ok().flatten().map_or(0, |block| block.len());
    }
    let what = format!(
        "{} unpinned blocks, about {}: Kubo's cache, or the data of programs that never pin",
        cids.len(),
        HumanBytes(bytes as u64)
    );
    (!cids.is_empty()).then_some(what)
}
