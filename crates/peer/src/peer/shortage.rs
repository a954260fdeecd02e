//! Logs why a pin could not be allocated to enough peers. The client's error gives only the counts and refers to this
//! log.

use super::Peer;
use cluster_core::{
    Cid,
    ports::consensus::{Rejection, SubmitError},
};

impl Peer {
    /// Logs an explanation if `error` means that too few peers were available to allocate the pin.
    pub(super) fn explain(&self, cid: &Cid, error: &SubmitError) {
        if let SubmitError::Rejected(Rejection::NotEnoughPeers { needed, available, .. }) = error {
            tracing::warn!(
                target: "cluster", %cid, needed, available, senders = self.senders(),
                "refused a pin: too few peers are eligible to store it. To be eligible, a peer must report every \
                 metric listed in the setting allocate_by"
            );
        }
    }

    /// Returns diagnostic text listing how many peers broadcast each metric in `allocate_by`.
    pub(super) fn senders(&self) -> String {
        let count = |name: &String| match self.parts().metrics.metrics(name).len() {
            0 => format!("{name}: nobody"),
            senders => format!("{name}: {senders}"),
        };
        self.config().allocate_by.iter().map(count).collect::<Vec<_>>().join(", ")
    }
}
