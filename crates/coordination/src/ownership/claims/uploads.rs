//! Pins the root of an upload, without weakening the pin that its owner has already
//! (reference/behaviour.md#if-pinned-content-is-added-again).

use super::{ClaimService, Details, RECHECKS};
use cluster_core::{
    Cid, PeerId, Pin, PinKind, PinOptions,
    access::Caller,
    placement::Occasion,
    ports::{
        ConsistencyApi,
        add_api::{AddRequest, AddedEntry},
        cluster_api::{ApiError, PinRequest},
        consensus::{Operation, OperationKind, Precondition, Rejection, SubmitError},
    },
};
use std::time::Duration;

/// The root of an upload, whichever API has taken it.
pub(crate) struct UploadedRoot {
    /// The pin that the request describes, without allocations.
    pub(crate) asked: Pin,
    pub(crate) by: Caller,
    /// The peers that have got the blocks; none if the holders are to fetch them.
    pub(crate) receivers: Vec<PeerId>,
    /// See [`Details`].
    pub(crate) size: Option<u64>,
    pub(crate) uploaded: u64,
    /// Whether another writer may have a pin of the root that this peer does not know yet.
    pub(crate) may_miss_a_pin: bool,
    /// For the audit log.
    action: &'static str,
    expires_in: Option<Duration>,
    is_sharded: bool,
    keeps_pin: bool,
    default_name: String,
}

/// What a pin that existed before an upload has kept.
pub(crate) struct Kept {
    /// Describes its options that differ from those of the upload.
    options: Vec<String>,
    /// Whether the upload would have weakened it, or was told to leave it alone.
    is_protected: bool,
}

impl Kept {
    /// Adds this to the last line of the upload's response.
    pub(crate) fn report(self, entry: &mut AddedEntry) {
        entry.is_kept |= self.is_protected || !self.options.is_empty();
        entry.kept_options.extend(self.options);
    }
}

impl UploadedRoot {
    pub(crate) fn of_add(root: Cid, request: &AddRequest) -> Self {
        Self {
            asked: Pin { options: PinOptions { pin_update: None, ..request.pin.clone() }, ..Pin::new(root) },
            by: request.by.clone(),
            receivers: Vec::new(),
            size: None,
            uploaded: 0,
            may_miss_a_pin: false,
            action: "add",
            expires_in: request.expires_in,
            is_sharded: request.is_sharded,
            keeps_pin: request.keeps_pin,
            default_name: request.default_name.clone(),
        }
    }

    /// For content that only this peer's IPFS daemon has taken.
    pub(crate) fn of_pin(request: PinRequest) -> Self {
        Self {
            asked: request.pin,
            by: request.by,
            receivers: Vec::new(),
            size: None,
            uploaded: 0,
            may_miss_a_pin: false,
            action: "pin",
            expires_in: request.expires_in,
            is_sharded: false,
            keeps_pin: false,
            default_name: String::new(),
        }
    }

    /// Returns the pin for a root that has none yet.
    pub(crate) fn new_pin(&self) -> Pin {
        let mut pin = Pin { allocations: self.receivers.clone(), ..self.asked.clone() };
        if pin.options.name.is_empty() {
            pin.options.name.clone_from(&self.default_name);
        }
        pin
    }
}

impl ClaimService {
    /// Pins `root` whole, or in the shards that a tenant has uploaded. Returns what the owner's earlier pin has kept; `None` if there was none.
    pub(crate) async fn pin_upload(&self, root: &UploadedRoot) -> Result<Option<Kept>, ApiError> {
        let mut rechecks = 0;
        loop {
            match self.try_pin_upload(root).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed)))
                    if rechecks < RECHECKS =>
                {
                    rechecks += 1
                }
                outcome => return outcome,
            }
            // With Raft, this peer may not have applied the pin that the upload has met.
            if self.roster.is_raft {
                self.pinset.read_barrier().await?;
            }
        }
    }

    async fn try_pin_upload(&self, root: &UploadedRoot) -> Result<Option<Kept>, ApiError> {
        let (pin, precondition, kept) =
            match self.pinset.requested_by(root.by.owner(), root.asked.key()).await? {
                None => (root.new_pin(), Precondition::IfAbsent, None),
                Some((before, etag)) => {
                    let (mut pin, kept) = self.after_upload(&before, root)?;
                    self.place_upload(&mut pin, root, &kept);
                    if root.asked.kind == PinKind::Meta {
                        pin.kind = PinKind::Meta;
                    }
                    (pin, Precondition::IfMatch(etag), Some(kept))
                }
            };
        let expires_in = root.expires_in.filter(|_| pin.options.expire_at == root.asked.options.expire_at);
        // Also if no option changes: the holders then check their copies, and the upload wins over a concurrent unpin.
        let operation = Operation::new(OperationKind::Pin(Box::new(pin)));
        let operation = Operation { precondition, expires_in, is_upload: true, ..operation };
        // The later of two concurrent versions of a tenant's claim wins, but claims with different numbers both stay.
        let request = (kept.is_none() && root.may_miss_a_pin).then(|| cluster_runtime::random().max(1));
        let details = Details {
            request,
            size: root.size,
            uploaded: root.uploaded,
            receivers: root.receivers.clone(),
            ..Details::default()
        };
        self.request(&root.by, root.action, operation, details).await?;
        Ok(kept)
    }

    /// Returns what the owner's pin `before`, in either form, becomes by an upload of its content.
    pub(crate) fn after_upload(&self, before: &Pin, root: &UploadedRoot) -> Result<(Pin, Kept), ApiError> {
        let owner = root.by.owner();
        if !owner.is_operator() {
            self.check_options(&owner, &root.asked.options)?;
        }
        let mut asked = root.asked.clone();
        asked.options.replication = self.factors(&owner, asked.options.replication);
        asked.options.replication.policy().map_err(|error| SubmitError::Rejected(error.into()))?;
        let was_sharded = before.kind == PinKind::Meta;
        // Shards are for content that fits on no peer, so a mere default must not put all of it on each.
        if was_sharded && root.asked.options.replication.max == 0 && asked.is_everywhere() {
            asked.options.replication = before.options.replication;
        }

        let has_other_policy =
            !before.options.policy().is_empty() && before.options.policy() != asked.options.policy();
        let has_other_form = was_sharded != root.is_sharded;
        let is_protected =
            root.keeps_pin || has_other_form || before.is_weakened_by(&asked) || has_other_policy;
        if has_other_policy {
            asked.options.replication = before.options.replication;
        }
        let mut pin = if root.keeps_pin { before.clone() } else { before.strengthened_by(&asked) };
        pin.depth = before.strengthened_by(&asked).depth;
        if !is_protected {
            pin.take_labels(&asked);
        }
        // A pin from before its tenant's limit was lowered can keep its factors, but not get others above the limit.
        if self.factors(&owner, pin.options.replication) != pin.options.replication {
            pin.options.replication = before.options.replication;
        }
        let mut options = pin.kept_despite(&asked);
        if has_other_form {
            options.push(if was_sharded { "its shards" } else { "its whole copies" }.to_owned());
        }
        Ok((pin, Kept { options, is_protected }))
    }

    /// Chooses the holders of a pin that existed. It moves to the receivers only if the upload replaces it anyway.
    fn place_upload(&self, pin: &mut Pin, root: &UploadedRoot, kept: &Kept) {
        let names_peers = !root.asked.options.user_allocations.is_empty();
        let policy = &pin.options.policy().to_owned();
        let are_allowed = root.receivers.iter().all(|peer| self.roster.is_allowed(peer, policy));
        let may_move = !kept.is_protected && are_allowed && (pin.named.is_empty() || names_peers);
        if may_move {
            pin.allocations.clone_from(&root.receivers);
            pin.options.user_allocations.clone_from(&root.asked.options.user_allocations);
        } else {
            let beside_holders = Occasion { staying: &pin.allocations, ..Occasion::default() };
            pin.fill_allocations(self.roster.order(root.receivers.clone(), policy, beside_holders));
            pin.fill_allocations(self.roster.candidates_for_claim(policy, &pin.allocations));
        }
    }
}
