//! Every kind of state against every procedure that gives a verdict, copies state or deletes it
//! (reference/copies.md#what-one-peer-alone-can-hold).

mod lone_holders;
mod procedures;
mod scene;

use Outcome::{Absent, Kept, Named};
use cluster_core::inventory::StateKind::{self, *};
use cluster_testkit::peer::Holder::{self, Kubo, Node};
use procedures::Procedure::{self, *};
use scene::Scene;

#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    /// It can be read after the operator has done all that the verdict allows.
    Kept,
    /// The procedure names it with these words, and gives no all-clear.
    Named(&'static str),
    /// What the procedure works on cannot have it.
    Absent,
}

fn expected(kind: StateKind, procedure: Procedure) -> Outcome {
    match (procedure, kind) {
        (Health, Pins | SurplusCopies) => Named("a single copy is all there is"),
        (Health, UnsentChanges) => Named("has not sent yet"),
        (Health, MfsRoots) => Named("the latest files of the operator"),
        (Health, GuardedTables) => Named("are on only 1 of the running peers"),
        (Health | Drain | PeersRm, UnpinnedUploads) => Named("an upload whose pin is yet to come"),
        (Health | Drain | PeersRm, KuboMfs) => Named("has its own files (MFS)"),
        (Health | Drain | PeersRm, KuboKeys) => Named("has its own IPNS keys"),
        (Drain | PeersRm, Pins | SurplusCopies | UnsentChanges | MfsRoots | GuardedTables) => Kept,

        (TenantRm, Pins) => Named(" pins; "),
        (TenantRm, UnsentChanges) => Named("which does not answer"),
        (TenantRm, UnpinnedUploads) => Named("a running upload"),
        (TenantRm, MfsRoots) => Named("it has files (MFS)"),
        (TenantRm, GuardedTables) => Named("keys would be deleted"),
        (TenantRm, SurplusCopies) => Kept,

        (
            Backup | Export | Convert | MoveToKubo,
            Pins | SurplusCopies | UnsentChanges | UnpinnedUploads | MfsRoots,
        ) => Kept,
        (Backup | Convert | MoveToKubo, GuardedTables) => Kept,
        (Export, GuardedTables) => Named("leaves out the tables"),
        (Backup, KuboMfs) => Named("(MFS) of the Kubo"),
        (Backup, KuboKeys) => Named("`ipfs key export` saves them"),
        (TenantRm | Export | Convert, KuboMfs | KuboKeys) => Kept,
        (MoveToKubo, KuboMfs | KuboKeys) => Absent,

        (MoveToNode, Pins | SurplusCopies | UnsentChanges | UnpinnedUploads | GuardedTables) => Kept,
        (MoveToNode, KuboMfs) => Named("Kubo's files (MFS)"),
        (MoveToNode, KuboKeys) => Named("Kubo's IPNS keys"),
        (MoveToNode, MfsRoots) => Absent,

        (Adopt, Pins | KuboMfs | KuboKeys) => Kept,
        (Adopt, UnpinnedUploads) => Named("To keep them, add --keep-unpinned"),
        (Adopt, SurplusCopies | UnsentChanges | MfsRoots | GuardedTables) => Absent,
    }
}

/// The columns that share a cluster. Only the last of each may destroy the peer.
const SCENES: [(Holder, &[Procedure]); 11] = [
    (Node, &[Health]),
    (Node, &[TenantRm, Drain]),
    (Node, &[PeersRm]),
    (Node, &[Convert, Backup, Export]),
    (Node, &[MoveToKubo]),
    (Kubo, &[Health]),
    (Kubo, &[Drain]),
    (Kubo, &[PeersRm]),
    (Kubo, &[Export, TenantRm, Convert, Backup]),
    (Kubo, &[MoveToNode]),
    (Kubo, &[Adopt]),
];

fn holder_for(kind: StateKind, procedure: Procedure) -> Holder {
    if matches!(kind, KuboMfs | KuboKeys) || matches!(procedure, MoveToNode | Adopt) { Kubo } else { Node }
}

fn check_column(scene: &mut Scene, holder: Holder) {
    let procedure = scene.procedure;
    let mut kept = Vec::new();
    let mut named = Vec::new();
    let mut texts = Vec::new();
    for kind in StateKind::ALL {
        let tried_on = holder_for(kind, procedure);
        match expected(kind, procedure) {
            Absent => {}
            _ if tried_on != holder => {
                assert!(SCENES.iter().any(|(on, all)| *on == tried_on && all.contains(&procedure)))
            }
            Kept => kept.push(kind),
            Named(text) => {
                named.push(kind);
                texts.push(text);
            }
        }
    }
    let all = [&named[..], &kept].concat();
    match procedure {
        // These give the all-clear only later. The rest is planted just before that, so that it has no time to spread.
        Health | Drain | PeersRm | TenantRm => {
            if !named.is_empty() {
                scene.plant(&named, procedure == TenantRm);
                scene.until_verdict(&texts);
                scene.follow_advice(&named);
            }
            scene.plant(&kept, false);
            scene.until_verdict(&[]);
        }
        Backup | Export | Convert | MoveToKubo | MoveToNode | Adopt => {
            scene.plant(&all, false);
            scene.until_verdict(&texts);
            scene.follow_advice(&named);
        }
    }
    scene.act_on_verdict();
    // The operator was told, and has given up what these leave behind.
    scene.read_back(if matches!(procedure, Export | Adopt | TenantRm) { &kept } else { &all });
}

fn check_scenes(holder: Holder) {
    std::thread::scope(|scope| {
        for (_, procedures) in SCENES.into_iter().filter(|(on, _)| *on == holder) {
            let check = move || {
                let mut scene = Scene::start(holder, procedures[0]);
                for procedure in procedures {
                    scene.procedure = *procedure;
                    check_column(&mut scene, holder);
                }
            };
            std::thread::Builder::new()
                .name(format!("{holder:?} {procedures:?}"))
                .spawn_scoped(scope, check)
                .unwrap();
        }
    });
}

#[test]
fn each_procedure_keeps_or_names_what_only_a_node_has() {
    check_scenes(Node);
}

#[test]
fn each_procedure_keeps_or_names_what_only_a_kubo_has() {
    check_scenes(Kubo);
}
