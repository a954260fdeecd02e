//! The oracle: how many copies of each file the cluster owes.
//!
//! It owes as many as the pin has had at one time, up to the minimum replication factor. A lower factor or an unpin
//! lowers the debt, and a higher factor raises it only when the new copies exist.

use super::peers::Peers;
use anyhow::{Context as _, Result};
use cluster_testkit::{dice::Dice, peer::TestPeer};

struct File {
    cid: String,
    bytes: Vec<u8>,
    owed: usize,
}

/// All files that were ever added, oldest first.
#[derive(Default)]
pub(super) struct Ledger(Vec<File>);

impl Ledger {
    pub(super) fn enter(&mut self, cid: &str, bytes: Vec<u8>) {
        if self.0.iter().all(|file| file.cid != cid) {
            self.0.push(File { cid: cid.to_owned(), bytes, owed: 0 });
        }
    }

    fn index(&self, cid: &str) -> usize {
        self.0.iter().position(|file| file.cid == cid).unwrap()
    }

    pub(super) fn bytes(&self, cid: &str) -> &[u8] {
        &self.0[self.index(cid)].bytes
    }

    pub(super) fn owed(&self, cid: &str) -> usize {
        self.0[self.index(cid)].owed
    }

    /// Picks a file whose CID `fits`.
    pub(super) fn pick(&self, dice: &mut Dice, fits: impl Fn(&str) -> bool) -> Result<String> {
        let (before, after) = self.0.split_at(dice.index(self.0.len()));
        let file = after.iter().chain(before).find(|file| fits(&file.cid));
        Ok(file.context("there is no such file")?.cid.clone())
    }

    /// Lowers the debt. Call it before the request, because one that fails may still have been carried out.
    pub(super) fn owe_at_most(&mut self, cid: &str, copies: usize) {
        let index = self.index(cid);
        self.0[index].owed = self.0[index].owed.min(copies);
    }

    /// Raises the debt to the copies that the peers report. The status only ever raises it; the proof is in the bytes.
    pub(super) fn observe(&mut self, peers: &Peers, cid: &str) {
        // While a peer has an older version of the pin, it may still act on a lower factor.
        let Some(pin) = peers.agreed(cid) else { return };
        let index = self.index(cid);
        let min = pin.replication_factor_min;
        if self.0[index].owed < min {
            let pinned = peers.statuses(cid).iter().filter(|status| *status == "pinned").count();
            self.0[index].owed = self.0[index].owed.max(pinned.min(min));
        }
    }

    pub(super) fn observe_all(&mut self, peers: &Peers) {
        for cid in self.0.iter().map(|file| file.cid.clone()).collect::<Vec<_>>() {
            self.observe(peers, &cid);
        }
    }

    /// Reads every owed copy back. Returns how many files that were, and how many pins there are.
    pub(super) fn check(&self, peers: &Peers) -> (usize, usize) {
        let pinset = peers.until_all_agree();
        let owed: Vec<&File> = self.0.iter().filter(|file| file.owed > 0).collect();
        for File { cid, bytes, owed } in &owed {
            let pin =
                pinset.iter().find(|pin| pin.cid == *cid).unwrap_or_else(|| panic!("{cid} has lost its pin"));
            let owed = pin.replication_factor_min.min(*owed);
            let holds = |peer: &&TestPeer| peer.stored(cid).is_ok_and(|read| read == *bytes);
            let count = || peers.members.iter().filter(holds).take(owed).count();
            // A copy that moves while the peers are read one by one can be missed once.
            let found = if count() == owed { owed } else { count() };
            assert!(
                found == owed,
                "{cid} is whole on {found} peers, not {owed}: {pin:?} {:?}",
                peers.statuses(cid)
            );
        }
        (owed.len(), pinset.len())
    }
}
