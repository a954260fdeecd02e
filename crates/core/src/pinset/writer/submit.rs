//! Staging of operations and imported pins.

use super::{
    super::{
        backend::{Accepted, Backend},
        counters::Counter,
        mutation::Before,
        plan::{Planned, plan},
        requests::{self, RequestRow},
    },
    Writer,
};
use crate::{
    Pin, PinKey, ReplicationFactors, UnixMillis,
    claims::deciding::{Decided, WriterState, decide, meets_claims},
    clocks::expiry_time,
    ports::{
        consensus::{Applied, AppliedOn, Etag, Operation, OperationKind, Rejection, RequestId},
        datastore::StoreError,
    },
    tables::{Change, Claims, Rows, Table, stored},
};

impl<B: Backend> Writer<B> {
    /// Evaluates an operation and stages its change:
    ///
    /// 1. If its request ID was used before, the first outcome is returned and nothing changes.
    /// 2. [`plan`] applies the rules of the pinset: it rejects the operation, or says which pin results. If the CID
    ///    has claims, [`decide`] does that.
    /// 3. The backend records the change. The Merkle-CRDT, for instance, keeps it for the next delta.
    /// 4. The pin's row is staged, along with its indexes and other derived rows, and the operation's rows of tables.
    /// 5. The outcome is stored under the request ID.
    pub(super) fn submit(
        &mut self,
        operation: &Operation,
        replication: ReplicationFactors,
        now: UnixMillis,
    ) -> Result<Result<Applied, Rejection>, StoreError> {
        let applied_on = self.config.applied_on;
        let hash = operation.request_id.as_ref().map(|_| requests::hash(operation));
        if let (Some(id), Some(hash)) = (&operation.request_id, &hash)
            && let Some(row) = requests::get(&self.staged, id)?
        {
            if row.hash != *hash {
                return Ok(Err(Rejection::RequestMismatch));
            }
            return Ok(Ok(applied(Pin::decode_lossy(&row.key, &row.value), &row.value, applied_on, true)));
        }
        let key = operation.kind.key();
        let before = Before::read(&self.staged, &key)?;
        // With Raft, `now` is from the log, and corrected already.
        let date = operation.writers_time.filter(|_| applied_on == AppliedOn::Local).unwrap_or(now);
        let decided = match meets_claims(&self.staged, operation, before.as_ref())? {
            true => self.decide_on_claims(operation, &key, before.as_ref(), replication, (now, date))?,
            false => {
                let (pin, row) = before.as_ref().map(|before| (&before.pin, &before.row[..])).unzip();
                let planned = plan(operation, &key, pin, row, replication, &self.staged, date)?;
                planned.map(|planned| Decided {
                    planned: Some(planned),
                    rows: Rows::default(),
                    owners_view: None,
                })
            }
        };
        let Decided { planned, rows, owners_view: own } = match decided {
            Ok(decided) => decided,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let (mut pin, mut value) = match planned {
            Some(planned) => self.stage_pin(&key, planned, before, operation, now)?,
            None => (Pin::new(key.cid()), Vec::new()),
        };
        if let Some(own) = own {
            pin.allocations.truncate(usize::try_from(own.options.replication.max).unwrap_or(0));
            value = own.encode();
            pin = Pin { allocations: pin.allocations, ..own };
        }
        for rows in [rows, stored::after_staged(&self.staged, &operation.rows)?] {
            if !rows.is_empty() {
                let (mut mutation, backend) = self.mutation(now);
                let change = Change::from(rows);
                mutation.changes.extend(change.stage(mutation.staged)?);
                backend.accept_rows(&mut mutation, &key, &change.rows)?;
            }
        }
        let answer = applied(pin, &value, applied_on, false);
        if let (Some(id), Some(hash)) = (&operation.request_id, hash) {
            self.remember(id, RequestRow { hash, key, value }, now);
        }
        Ok(Ok(answer))
    }

    fn decide_on_claims(
        &mut self,
        operation: &Operation,
        key: &PinKey,
        before: Option<&Before>,
        defaults: ReplicationFactors,
        (now, date): (UnixMillis, UnixMillis),
    ) -> Result<Result<Decided, Rejection>, StoreError> {
        let has_versions = before.is_some() || self.backend.has_unsent_removal(&self.staged, key)?;
        let hidden = has_versions.then(|| self.backend.hidden_versions(&self.staged, key)).transpose()?;
        let hidden = hidden.unwrap_or_default();
        let author = (self.config.applied_on == AppliedOn::Local).then_some(self.config.local);
        if author.is_some() && self.after_tombstones.is_none() {
            self.after_tombstones = Some(stored::after_tombstones(self.staged.committed(), &Claims::SPEC)?);
        }

        // The members of Raft must all decide alike, so its log has a time that is corrected already.
        let expiry_time = if author.is_some() { expiry_time(self.staged.committed(), now)? } else { now };
        let staged = &self.staged;
        let not_before = self.after_tombstones.unwrap_or(0);
        decide(
            &WriterState {
                staged,
                key,
                before,
                hidden_versions: hidden,
                defaults,
                author,
                now: date,
                expiry_time,
                not_before,
            },
            operation,
        )
    }

    /// Returns the pin that was stored or removed, also encoded.
    fn stage_pin(
        &mut self,
        key: &PinKey,
        mut planned: Planned,
        before: Option<Before>,
        operation: &Operation,
        now: UnixMillis,
    ) -> Result<(Pin, Vec<u8>), StoreError> {
        if let Planned::Put { pin, value } = &mut planned {
            self.backend.mark_derived(pin, value);
            // The versions of an unsent removal stay as hidden ones, and must not strengthen this one.
            if operation.is_upload
                && !pin.is_claimed
                && !self.backend.has_unsent_removal(&self.staged, key)?
            {
                self.backend.mark_upload(&self.config.local, value);
            }
        }
        if operation.is_repair
            && let (Planned::Put { value, .. }, Some(before)) = (&mut planned, &before)
        {
            self.backend.mark_repair(&self.staged, key, before.value(), value)?;
        }
        let change = Accepted {
            key,
            value: match &planned {
                Planned::Put { value, .. } => Some(value),
                Planned::Remove => None,
            },
            previous: before.as_ref().map(Before::value),
        };
        let (mut mutation, backend) = self.mutation(now);
        backend.accept(&mut mutation, change)?;
        Ok(match (planned, before) {
            (Planned::Put { pin, value }, before) => {
                mutation.put_pin(key, &pin, &value, before.as_ref())?;
                (*pin, value)
            }
            (Planned::Remove, Some(before)) => {
                mutation.removed_at = now.max(operation.removal_time);
                mutation.remove_pin(key, &before)?;
                let value = before.value().to_vec();
                (before.pin, value)
            }
            // No removal is planned without a pin.
            (Planned::Remove, None) => (Pin::new(key.cid()), Vec::new()),
        })
    }

    /// Stages an imported pin verbatim, skipping the validation that new pins go through.
    pub(super) fn import(&mut self, pin: &Pin, now: UnixMillis) -> Result<Applied, StoreError> {
        let key = pin.key();
        let mut value = pin.encode();
        self.backend.mark_derived(pin, &mut value);
        let before = Before::read(&self.staged, &key)?;
        let applied_on = self.config.applied_on;
        let (mut mutation, backend) = self.mutation(now);
        let change =
            Accepted { key: &key, value: Some(&value), previous: before.as_ref().map(Before::value) };
        backend.accept(&mut mutation, change)?;
        match &before {
            Some(before) => mutation.put_pin(&key, pin, &value, Some(before))?,
            None => mutation.put_first_pin(&key, pin, &value),
        }
        Ok(applied(pin.clone(), &value, applied_on, false))
    }

    /// Stages a correction of a restored pin. Like a repair, it yields to whatever users do to the pin on other peers.
    pub(super) fn amend(&mut self, pin: Box<Pin>, now: UnixMillis) -> Result<Applied, StoreError> {
        let key = pin.key();
        let before = Before::read(&self.staged, &key)?;
        let planned = Planned::Put { value: pin.encode(), pin: pin.clone() };
        let repair = Operation { is_repair: true, ..Operation::new(OperationKind::Pin(pin)) };
        let (pin, value) = self.stage_pin(&key, planned, before, &repair, now)?;
        Ok(applied(pin, &value, self.config.applied_on, false))
    }

    /// Records a request's outcome under its idempotency key, so that a retry gets the same response.
    fn remember(&mut self, id: &RequestId, row: RequestRow, now: UnixMillis) {
        requests::put(&mut self.staged, id, &row, now);
        self.counters.add(Counter::Requests, 1);
    }
}

fn applied(pin: Pin, value: &[u8], durability: AppliedOn, repeated: bool) -> Applied {
    Applied { pin, etag: Etag::of(value), durability, repeated }
}
