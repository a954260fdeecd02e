//! Two peers, of which the `subject` is made the only holder of some state.

use super::procedures::Procedure;
use cluster_core::inventory::StateKind;
use cluster_e2e::operator::{script_with_ipfs, tenant, until_ok};
use cluster_testkit::peer::{Holder, TestPeer};
use std::{io::Write, net::TcpStream};

/// A peer that is off is missed at once.
pub(super) const BRISK: [(&str, &str); 5] = [
    ("CLUSTER_MONITORPINGINTERVAL", "1s"),
    ("CLUSTER_PINRECOVERINTERVAL", "1s"),
    ("CLUSTER_CATCHUPTIMEOUT", "2s"),
    ("CLUSTER_DISK_METRICTTL", "4s"),
    ("CLUSTER_TAGS_METRICTTL", "4s"),
];
const BATCH_SIZE: &str = "CLUSTER_CRDT_BATCHING_MAXBATCHSIZE";

pub(super) struct Scene {
    pub(super) procedure: Procedure,
    pub(super) subject: TestPeer,
    /// It has a node.
    pub(super) other: TestPeer,
    /// The tenant whose removal is tried.
    pub(super) tenant: &'static str,
    running_upload: Option<TcpStream>,
}

pub(super) fn set_running(peer: &mut TestPeer, runs: bool) {
    if peer.peer.pid().is_some() != runs {
        if runs { peer.peer.start() } else { peer.peer.stop() }.unwrap();
    }
}

impl Scene {
    pub(super) fn start(holder: Holder, procedure: Procedure) -> Self {
        let size = if holder == Holder::Node || procedure == Procedure::MoveToNode { "500" } else { "0" };
        let batching = [(BATCH_SIZE, size), ("CLUSTER_CRDT_BATCHING_MAXBATCHAGE", "1h")];
        let subject = TestPeer::start(holder, &[&BRISK[..], &batching].concat()).unwrap();
        let other = subject.add_peer(Holder::Node, &BRISK).unwrap();
        // Without any pin, `health content` does not say how many peers can be lost.
        script_with_ipfs(&other, "ctl pin add --no-status bafkqaaa").ok();
        Self { procedure, subject, other, tenant: "idle", running_upload: None }
    }

    /// Makes a script about one cell, whose bytes are in the file `$F`. `kubo` talks to the subject's Kubo.
    fn cell(&self, kind: StateKind, text: &str) -> String {
        let folder = self.subject.path("");
        let name = format!("{:?}-{kind:?}", self.procedure).to_lowercase();
        let subject = self.subject.peer.id();
        let other = self.other.peer.id();
        let kubo = self.subject.ipfs.kubo.as_ref().map(|kubo| {
            let program = cluster_testkit::kubo::KuboBinary::find_or_build(None).unwrap();
            format!("kubo() {{ IPFS_PATH={:?} {:?} \"$@\"; }}", kubo.repo_path(), program.path())
        });
        format!(
            "cd {folder:?}; F={name} SUBJECT={subject} OTHER={other}\n{}\n{text}",
            kubo.unwrap_or_default()
        )
    }

    pub(super) fn plant(&mut self, kinds: &[StateKind], as_tenant: bool) {
        const ONLY_HERE: &str = "ctl add -Q --local --wait --rmin 1 --rmax 1 --allocs $SUBJECT $F >$F.cid";
        self.tenant = if as_tenant { "busy" } else { "idle" };
        let token = (self.procedure == Procedure::TenantRm).then(|| tenant(&self.subject, self.tenant, ""));
        let token = token.filter(|_| as_tenant);
        let is_adopted = self.procedure == Procedure::Adopt;
        if kinds.contains(&StateKind::UnsentChanges) || kinds.contains(&StateKind::SurplusCopies) {
            set_running(&mut self.other, true);
            self.subject.until_offers(2).unwrap();
            if kinds.contains(&StateKind::SurplusCopies) {
                // Batching keeps the other peer from hearing of it. A retry takes the same file, or it would leave a pin with two copies.
                let moved = format!(
                    "[ -e $F ] || head -c 300K /dev/urandom >$F; {ONLY_HERE}; ctl pin add --no-status --replication 2 $(<$F.cid)
                    ctl pin add --no-status --replication 1 --allocs $OTHER $(<$F.cid); ctl status --local $(<$F.cid) | grep Surplus"
                );
                until_ok(&self.subject, &self.cell(StateKind::SurplusCopies, &moved));
            }
            set_running(&mut self.other, false);
        }
        for &kind in kinds {
            let step = |text: &str| {
                let login =
                    token.as_ref().map(|token| format!("export CLUSTER_TOKEN={token}")).unwrap_or_default();
                until_ok(&self.subject, &self.cell(kind, &format!("{login}\n{text}")));
            };
            step("[ -e $F ] || head -c 300K /dev/urandom >$F");
            match kind {
                StateKind::Pins if is_adopted => step("kubo add -Q $F >$F.cid"),
                StateKind::Pins if !as_tenant => step(ONLY_HERE),
                StateKind::Pins | StateKind::UnsentChanges => step("ctl add -Q --local $F >$F.cid"),
                // Planted above, while the other peer could be allocated to.
                StateKind::SurplusCopies => {}
                StateKind::UnpinnedUploads if is_adopted => step("kubo add -Q --pin=false $F >$F.cid"),
                StateKind::UnpinnedUploads => match &token {
                    Some(token) => self.running_upload = Some(begin_upload(&self.subject, token)),
                    None => step("ctl add -Q --local --no-pin $F >$F.cid"),
                },
                // The cluster knows a root, but not the one with the file.
                StateKind::MfsRoots => {
                    step("ipfs files mkdir -p /before-$F; ipfs files stat --hash / >$F.root");
                    step("ctl files ls | grep $(<$F.root)");
                    step("ipfs files write -e /$F $F");
                }
                StateKind::GuardedTables => {
                    // A secp256k1 key in the encoding of libp2p.
                    step("(printf '\\x08\\x02\\x12\\x20'; head -c 32 $F) >$F.key");
                    step("ctl name import $F $F.key");
                }
                StateKind::KuboMfs => step("kubo files write -e /$F $F; kubo files stat --hash / >$F.root"),
                StateKind::KuboKeys => step("kubo key gen $F; kubo key export -o $F.key $F"),
            }
        }
    }

    /// Does what the procedure has said about the `kinds` that it has named.
    pub(super) fn follow_advice(&mut self, kinds: &[StateKind]) {
        if kinds.is_empty() || matches!(self.procedure, Procedure::Export | Procedure::Adopt) {
            return;
        }
        set_running(&mut self.subject, true);
        set_running(&mut self.other, self.procedure != Procedure::MoveToNode);
        if self.procedure == Procedure::TenantRm {
            self.running_upload = None;
            return until_ok(&self.subject, "ctl tenant rm --force busy");
        }
        if self.procedure == Procedure::Drain {
            self.other.ctl(&["peers", "undrain", self.subject.peer.id()]).unwrap();
        }
        for &kind in kinds {
            let remedy = match kind {
                StateKind::Pins | StateKind::SurplusCopies | StateKind::UnpinnedUploads => {
                    "ctl pin add --no-status --replication -1 $(<$F.cid)"
                }
                StateKind::UnsentChanges => {
                    self.subject.peer.set_variable(BATCH_SIZE, "0");
                    self.subject.peer.stop().and_then(|()| self.subject.peer.start()).unwrap();
                    continue;
                }
                // Starting the other peer is enough.
                StateKind::MfsRoots | StateKind::GuardedTables => continue,
                StateKind::KuboMfs if self.procedure == Procedure::MoveToNode => {
                    "ctl files take --root $(<$F.root)"
                }
                StateKind::KuboMfs => "ctl pin add --no-status $(<$F.root)",
                StateKind::KuboKeys => "ctl name import $F $F.key",
            };
            until_ok(&self.subject, &self.cell(kind, remedy));
        }
    }

    /// Collects garbage, and compares the bytes: on the subject if it still runs, and otherwise on the other peer.
    pub(super) fn read_back(&self, kinds: &[StateKind]) {
        let is_gone = self.subject.peer.pid().is_none();
        let reader = if is_gone { &self.other } else { &self.subject };
        let kubo = self.subject.ipfs.kubo.as_ref();
        until_ok(reader, "said=$(ctl ipfs gc --local); [[ $said != *'no garbage'* ]]");
        for &kind in kinds {
            let read = match kind {
                StateKind::Pins | StateKind::SurplusCopies | StateKind::UnsentChanges => {
                    "ctl pin ls $(<$F.cid); ipfs --timeout 5s cat $(<$F.cid) | cmp - $F"
                }
                StateKind::UnpinnedUploads => "ipfs --timeout 5s cat $(<$F.cid) | cmp - $F",
                StateKind::MfsRoots if is_gone => "ctl files take $SUBJECT; ipfs files read /$F | cmp - $F",
                StateKind::KuboMfs if kubo.is_some() => "kubo repo gc; kubo files read /$F | cmp - $F",
                StateKind::KuboMfs if is_gone && self.procedure != Procedure::Adopt => {
                    "ipfs cat $(<$F.root)/$F | cmp - $F"
                }
                StateKind::MfsRoots | StateKind::KuboMfs => "ipfs files read /$F | cmp - $F",
                StateKind::KuboKeys if kubo.is_some() => {
                    "kubo key export -o $F.again $F; cmp $F.again $F.key"
                }
                StateKind::GuardedTables | StateKind::KuboKeys => "ctl name export $F -o - | cmp - $F.key",
            };
            until_ok(reader, &self.cell(kind, read));
        }
    }
}

/// Sends the beginning of a file, and keeps the request open.
fn begin_upload(peer: &TestPeer, token: &str) -> TcpStream {
    let mut upload = TcpStream::connect(peer.peer.socket().unwrap()).unwrap();
    let request = format!(
        "POST /add HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\nContent-Length: 100000\r\n\
         Content-Type: multipart/form-data; boundary=b\r\n\r\n\
         --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"slow\"\r\n\r\nthe beginning"
    );
    upload.write_all(request.as_bytes()).unwrap();
    upload
}
