//! Uploads of a root that is pinned in the other form. The pin keeps its form, and the uploaded blocks become garbage
//! (reference/behaviour.md#if-pinned-content-is-added-again).

use super::{Sharding, impossible};
use crate::{
    ownership::claims::{Kept, RECHECKS, UploadedRoot},
    sync::status::Changes,
};
use cluster_core::{
    Cid, Pin, PinDepth, PinKey, PinKind,
    ports::{
        cluster_api::ApiError,
        consensus::{Etag, Operation, OperationKind, Precondition, Rejection, SubmitError},
    },
    shards::{Form, Record, Wish, read},
};
use futures_util::TryStreamExt;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// A holder that has only just received the content confirms its copy within this time.
const CONFIRM_LIMIT: Duration = Duration::from_secs(5);
const ASK_EVERY: Duration = Duration::from_millis(100);

impl Sharding {
    /// Pins the root of an upload without shards. Returns what an earlier pin has kept; `None` if there was none.
    pub(crate) async fn pin_whole_upload(
        self: &Arc<Self>,
        root: UploadedRoot,
    ) -> Result<Option<Kept>, ApiError> {
        if let Some(owner) = root.by.tenant.clone() {
            if self.is_used()
                && let Some((own, _)) = self.pinset.requested_by(owner, root.asked.key()).await?
                && own.kind == PinKind::Meta
                && let Some(record) = self.current(root.asked.key()).await?
            {
                self.check_has_shards(&record).await?;
            }
            return self.pin_tenants_upload(root).await;
        }
        if !self.is_used() {
            return self.claims.pin_upload(&root).await;
        }
        self.catch_up().await?;
        let mut rechecks = 0;
        while let Some(record) = self.operators_root(root.asked.key()).await? {
            match self.strengthen(&record, &root).await {
                Err(ApiError::Submit(SubmitError::Rejected(Rejection::PreconditionFailed)))
                    if rechecks < RECHECKS =>
                {
                    rechecks += 1
                }
                outcome => return outcome.map(Some),
            }
        }
        self.claims.pin_upload(&root).await
    }

    pub(super) async fn pin_tenants_upload(&self, mut root: UploadedRoot) -> Result<Option<Kept>, ApiError> {
        root.may_miss_a_pin = self.is_out_of_touch().await;
        self.claims.pin_upload(&root).await
    }

    /// Gives `record` what it would have kept of a pin that has arrived only after the upload. Returns whether there is one.
    pub(super) async fn inherit_from_unseen_pin(&self, record: &Record) -> Result<bool, ApiError> {
        if !self.has_missed_a_pin(record).await? {
            return Ok(false);
        }
        // The pin can arrive before the wish that it comes from, or before its removal.
        let has_synced =
            self.sync_status.catch_up(Changes::All).await.is_ok() && self.tables.sync_public_rows().await;
        if !has_synced || !self.is_unchanged(record).await? {
            return Ok(true);
        }
        if let Some((whole, etag)) = self.whole_before_upload(record).await? {
            self.return_to_whole_pin(record, whole, etag).await?;
        } else if let Some(unseen) = self.unseen_pin(record).await? {
            let local = self.roster.local;
            let now = self.roster.dating_time();
            let inherit = |newest: &Record| match newest.is_edited_before(&unseen) {
                true => newest.edited(newest.wish_after(&unseen, newest.form()), local, now),
                false => newest.inheriting_from(&unseen, newest.form()),
            };
            self.update_unchanged(record, inherit).await?;
        }
        Ok(true)
    }

    /// Returns whether a pin has arrived that `record` would weaken, or whose form it would change.
    pub(super) async fn has_missed_a_pin(&self, record: &Record) -> Result<bool, ApiError> {
        Ok(self.unseen_pin(record).await?.is_some() || self.whole_before_upload(record).await?.is_some())
    }

    async fn whole_before_upload(&self, record: &Record) -> Result<Option<(Pin, Etag)>, ApiError> {
        let own = record.clone();
        Ok(match self.pinset.view(move |view| read::whole_before_upload(view, &own)).await? {
            Some((whole, etag)) if self.stays_whole(&whole).await => Some((whole, etag)),
            _ => None,
        })
    }

    /// Strengthens the `whole` pin as the upload would have, and lets the shards of `record` go once that pin has its copies.
    async fn return_to_whole_pin(&self, record: &Record, whole: Pin, etag: Etag) -> Result<(), ApiError> {
        let uploaded = record.to_pin().ok_or(ApiError::NotPinned)?;
        let mut stronger = whole.strengthened_by(&uploaded);
        if stronger.options != whole.options {
            stronger.fill_allocations(
                self.roster.candidates_for_claim(stronger.options.policy(), &stronger.allocations),
            );
            let edit = Operation::new(OperationKind::Pin(stronger.into()));
            let edit = Operation { precondition: Precondition::IfMatch(etag), ..edit };
            self.claims.pin_service.submit(edit).await?;
        }
        self.update_unchanged(record, |newest| newest.inheriting_from(&whole, Form::Whole)).await.map(drop)
    }

    async fn unseen_pin(&self, record: &Record) -> Result<Option<Pin>, ApiError> {
        let own = record.clone();
        self.pinset.view(move |view| read::weakened_unawares(view, &own)).await
    }

    /// Returns whether `root` has its shards, and no whole pin that would take the blocks of an upload.
    pub(crate) async fn is_only_in_shards(&self, root: &Cid) -> Result<bool, ApiError> {
        let key = PinKey::from_cid(root);
        let has_shards = self.current(key.clone()).await?.is_some_and(|record| record.layout.is_some());
        Ok(has_shards && self.pinset.pin_of(key).await?.is_none_or(|(pin, _)| pin.depth == PinDepth::DIRECT))
    }

    /// With Raft, the precondition of a change is checked against the newest pinset.
    async fn is_out_of_touch(&self) -> bool {
        let has_caught_up = *self.sync_status.in_touch().borrow();
        !self.roster.is_raft && (!has_caught_up || !self.has_every_writer().await)
    }

    async fn strengthen(self: &Arc<Self>, record: &Record, root: &UploadedRoot) -> Result<Kept, ApiError> {
        let before = record.to_pin().ok_or(ApiError::NotPinned)?;
        let (pin, kept) = self.claims.after_upload(&before, root)?;
        self.roster.takedowns.check(&pin.cid)?;
        self.check_change(&root.by, Some(&before), &pin)?;
        self.check_has_shards(record).await?;
        let is_changed = pin.options != before.options;
        let options =
            if is_changed { self.check_options(pin.options.clone(), None)? } else { before.options };
        // Also if no option changes: the upload then wins over a concurrent removal.
        let wish = Wish { is_upload: true, ..record.wish_for(record.unchanged_form(), options) };
        self.replace_wish(record, wish).await?;
        self.claims.pin_service.audit.record_pin(&root.by, "add", &pin);
        Ok(kept)
    }

    /// A successful upload promises that the content is stored.
    async fn check_has_shards(self: &Arc<Self>, record: &Record) -> Result<(), ApiError> {
        if !self.lacks_a_shard(record).await? {
            return Ok(());
        }
        let root = record.root.unwrap_or_default();
        let cause = format!(
            "{root} is pinned in shards, and no running peer has some of them: add it with shard, which replaces those"
        );
        impossible("add the content", cause)
    }

    /// A root that is still being split lacks none: its job finds the uploaded blocks.
    async fn lacks_a_shard(self: &Arc<Self>, record: &Record) -> Result<bool, ApiError> {
        if record.layout.is_none() {
            return Ok(false);
        }
        let mut pages = self.survey(self.parts(record).await?);
        while let Some(page) = pages.try_next().await? {
            for surveyed in page.iter().filter(|it| it.to_copies().pinned.is_empty()) {
                match &surveyed.pin {
                    Some(pin) if self.has_copy_soon(pin).await => {}
                    _ => return Ok(true),
                }
            }
        }
        Ok(false)
    }

    /// Returns whether the operator's pin `before` stays whole after an upload in shards. Without any complete copy, such as
    /// of content that fits on no peer, the shards are all there is.
    pub(super) async fn stays_whole(&self, before: &Pin) -> bool {
        before.kind == PinKind::Data && before.depth != PinDepth::DIRECT && self.has_copy_soon(before).await
    }

    async fn has_copy_soon(&self, pin: &Pin) -> bool {
        let began = Instant::now();
        while self.confirmed(pin).await.is_empty() {
            if began.elapsed() >= CONFIRM_LIMIT {
                return false;
            }
            sleep(ASK_EVERY).await;
        }
        true
    }
}
