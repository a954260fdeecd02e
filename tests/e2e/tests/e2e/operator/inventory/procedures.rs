//! Runs the procedures, and does the worst that their verdicts allow.

use super::scene::{Scene, set_running};
use cluster_e2e::operator::ctl;
use cluster_testkit::{
    kubo::{Kubo, KuboBinary},
    peer::TestPeer,
};
use std::fs;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Procedure {
    Health,
    Drain,
    PeersRm,
    TenantRm,
    Backup,
    Export,
    Convert,
    MoveToKubo,
    MoveToNode,
    Adopt,
}

/// Runs `cluster-service`, which must succeed, and returns all that it prints.
pub(super) fn service(peer: &TestPeer, arguments: &[&str]) -> String {
    let output = peer.peer.command(arguments).unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{said}");
    said
}

pub(super) fn give_kubo(peer: &mut TestPeer) {
    let kubo = peer.ipfs.kubo.insert(Kubo::start(&KuboBinary::find_or_build(None).unwrap()).unwrap());
    for section in ["IPFSHTTP", "IPFSPROXY"] {
        peer.peer.set_variable(&format!("CLUSTER_{section}_NODEMULTIADDRESS"), kubo.api());
    }
}

impl Scene {
    /// Repeats the procedure until it says all `texts`; without any, until it gives the all-clear.
    pub(super) fn until_verdict(&mut self, texts: &[&str]) {
        match self.procedure {
            Procedure::Health | Procedure::TenantRm if !texts.is_empty() => {}
            Procedure::Health
            | Procedure::TenantRm
            | Procedure::Drain
            | Procedure::PeersRm
            | Procedure::Backup => {
                set_running(&mut self.other, true);
                // Otherwise the subject would be taken for a dead peer.
                self.other.until_offers(2).unwrap();
            }
            Procedure::Export | Procedure::Convert | Procedure::MoveToNode | Procedure::Adopt => {
                set_running(&mut self.subject, false)
            }
            Procedure::MoveToKubo => {
                set_running(&mut self.subject, false);
                give_kubo(&mut self.subject);
            }
        }
        let mut is_clear = false;
        let mut said = String::new();
        let waited = self.subject.until("the verdict", || {
            (is_clear, said) = self.verdict();
            Ok(is_clear || (!texts.is_empty() && texts.iter().all(|text| said.contains(text))))
        });
        assert!(
            waited.is_ok() && is_clear == texts.is_empty(),
            "{:?} should say {texts:?}: {said}\n{waited:?}",
            self.procedure
        );
    }

    /// Returns whether the procedure gives the all-clear, and what it prints.
    fn verdict(&self) -> (bool, String) {
        let Self { subject, other, .. } = self;
        let id = self.subject.peer.id();
        let file = self.file();
        let online = |arguments: &[&str], all_clear: &str| {
            let ran = ctl(if other.peer.pid().is_some() { &other.peer } else { &subject.peer }, arguments);
            (ran.code == 0 && ran.out.contains(all_clear), ran.out + &ran.err)
        };
        let clear_if = |text: &str, said: String| (said.contains(text), said);
        let clear_unless = |text: &str, said: String| (!said.contains(text), said);
        match self.procedure {
            Procedure::Health => online(&["health", "content"], "survives the loss of 1 peer"),
            Procedure::Drain => online(&["peers", "drain", id], "safe to switch off"),
            Procedure::PeersRm => online(&["peers", "rm", "--forget", id], ""),
            Procedure::TenantRm => online(&["tenant", "rm", self.tenant], ""),
            Procedure::Backup => online(&["backup", &file], "Complete"),
            Procedure::Export => {
                clear_unless("leaves out", service(subject, &["state", "export", "-f", &file]))
            }
            Procedure::Convert => {
                (true, ["raft", "crdt"].map(|to| service(subject, &["state", "convert", "-f", to])).concat())
            }
            Procedure::MoveToKubo => clear_if("delete", service(subject, &["ipfs", "move", "--to", "kubo"])),
            Procedure::MoveToNode => {
                clear_if("no longer", service(subject, &["ipfs", "move", "--to", "embedded"]))
            }
            Procedure::Adopt => {
                let folder = subject.ipfs.kubo.as_ref().unwrap().repo_path();
                clear_unless("left behind", service(other, &["ipfs", "adopt", &folder.to_string_lossy()]))
            }
        }
    }

    fn file(&self) -> String {
        self.subject.path(&format!("{:?}", self.procedure)).display().to_string()
    }

    pub(super) fn act_on_verdict(&mut self) {
        let file = self.file();
        let Self { subject, other, procedure, .. } = self;
        match procedure {
            Procedure::Health | Procedure::Drain | Procedure::PeersRm => {
                subject.peer.kill().unwrap();
                subject.ipfs.kubo = None;
                return;
            }
            Procedure::Adopt => return subject.ipfs.kubo = None,
            Procedure::TenantRm | Procedure::Convert => {}
            Procedure::Backup | Procedure::Export => {
                for peer in [&mut *subject, &mut *other] {
                    set_running(peer, false);
                    fs::remove_dir_all(peer.peer.base().join("store")).unwrap();
                }
                let verb = if *procedure == Procedure::Backup { "restore" } else { "import" };
                service(subject, &["state", verb, "--force", &file]);
                set_running(subject, true);
                set_running(other, true);
            }
            Procedure::MoveToKubo => fs::remove_dir_all(subject.peer.base().join("blocks")).unwrap(),
            Procedure::MoveToNode => subject.ipfs.kubo = None,
        }
        set_running(subject, true);
    }
}
